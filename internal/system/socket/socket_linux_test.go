package socket

import (
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestASocketIsItsOwnersAtAnyDepth(t *testing.T) {
	dir := filepath.Join(t.TempDir(), strings.Repeat("deep", 50))
	check(t, os.Mkdir(dir, 0o777))
	path := Path(filepath.Join(dir, "a.sock"))
	l, err := path.Listen()
	check(t, err)
	info, err := os.Stat(string(path))
	check(t, err)
	if info.Mode() != fs.ModeSocket|0o600 {
		t.Errorf("its mode is %v", info.Mode())
	}
	conn, err := path.Dial(t.Context())
	check(t, err)
	conn.Close()
	check(t, l.Close())
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Errorf("a closed listener leaves %v", left)
	}
	if _, err := path.Dial(t.Context()); err == nil || !strings.Contains(err.Error(), string(path)) {
		t.Errorf("without a listener: %v", err)
	}
}

func TestListenReplacesOnlyASocket(t *testing.T) {
	t.Chdir(t.TempDir())
	killed, err := net.ListenUnix("unix", &net.UnixAddr{Name: "left"})
	check(t, err)
	killed.SetUnlinkOnClose(false)
	check(t, killed.Close())
	l, err := Path("left").Listen()
	check(t, err)
	check(t, l.Close())

	check(t, os.WriteFile("notes", nil, 0o600))
	if _, err := Path("notes").Listen(); err == nil || !strings.Contains(err.Error(), "is no socket") {
		t.Errorf("in place of a file: %v", err)
	}
}

func TestAHostMayBeCalledUnix(t *testing.T) {
	for address, want := range map[string]bool{"unix:a.sock": true, "unix:/run/1": true, "unix:7000": false, "unix:": false, "host:7000": false} {
		if _, got := PathOf(address); got != want {
			t.Errorf("%s is a socket: %v", address, got)
		}
	}
}
