package up

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

func TestOnlyInsecureOpensUpWithoutKeys(t *testing.T) {
	for args, want := range map[string]string{
		"":                                       "",
		"--host ::1":                             "",
		"--host 0.0.0.0":                         "0.0.0.0:7070 0.0.0.0:7071 0.0.0.0:7072",
		"--host :: --pg-listen 127.0.0.1:1":      "[::]:7070 [::]:7071",
		"--pg-listen :1":                         ":1",
		"--metrics-listen :1":                    ":1",
		"--http-listen store:1 --listen [::1]:2": "store:1",
	} {
		for _, permission := range []string{"", " --insecure"} {
			u, fs := new(up), new(pflag.FlagSet)
			u.bindAddresses(fs)
			must(0, fs.Parse(strings.Fields(args+permission)))
			u.Dir = t.TempDir()
			must(0, u.checkAddresses(fs))
			must(0, u.guard())
			if got := strings.Join(u.openAddresses(), " "); got != want {
				t.Errorf("%s%s opens %s", args, permission, got)
			}
			for _, e := range u.endpoints() {
				needsKey := slices.Contains(strings.Fields(want), *e.address) && permission == ""
				if u.isGuarded(*e.address) != needsKey {
					t.Errorf("%s%s: --%s needs a key: %v", args, permission, e.flag, !needsKey)
				}
			}
		}
	}
}

func TestProbesNameThePartsThatAreDown(t *testing.T) {
	dir := t.TempDir()
	startUp(t, dir, "--engine spot --engine futures").endsWith(noError)
	must(0, os.RemoveAll(filepath.Join(dir, "futures")))
	u := startUp(t, dir, "--metrics-listen 127.0.0.1:0")
	u.HTTP = u.Metrics
	for path, wants := range map[string][]string{
		"/healthz": {"200 OK"},
		"/readyz":  {"503", "futures-writer:", "spot-exporter:", "sql:"},
		"/metrics": {
			`up{container="writer",countinghouse_io_cluster="futures",pod="futures-writer"} 0`,
			`up{container="exporter",countinghouse_io_cluster="spot",pod="spot-exporter"} 0`,
			`countinghouse_writer_ready{container="writer",countinghouse_io_cluster="spot",pod="spot-writer"} 1`,
			"countinghouse_writer_ready 1",
		},
	} {
		got := u.call("GET", path, "")
		for _, want := range wants {
			if !strings.Contains(got, want) {
				t.Errorf("%s lacks %s:\n%s", path, want, got)
			}
		}
	}
}
