package child

import (
	"debug/buildinfo"
	"strings"
	"testing"
)

func TestMain(m *testing.M) {
	defer Cleanup()
	m.Run()
}

// Packages of the peers would add their start-up time and their timers to the figures of our processes.
func TestTheProgramLinksNoPeers(t *testing.T) {
	command, err := Command()
	if err != nil {
		t.Fatal(err)
	}
	info, err := buildinfo.ReadFile(command[0])
	if err != nil {
		t.Fatal(err)
	}
	if want := module + "/cmd/countinghouse"; info.Path != want {
		t.Errorf("children run %s, expected %s", info.Path, want)
	}
	for _, m := range info.Deps {
		if strings.Contains(m.Path, "nats-io/") {
			t.Errorf("the program links %s", m.Path)
		}
	}
}
