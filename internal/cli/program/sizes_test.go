package program

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

func TestSizeFlags(t *testing.T) {
	var n int64
	fs := pflag.NewFlagSet("test", pflag.ContinueOnError)
	Sizes{fs}.BytesVar(&n, "cache-bytes", 64<<20, "")
	if shown := fs.Lookup("cache-bytes").DefValue; n != 64<<20 || shown != "64MiB" {
		t.Errorf("the default is %d, shown as %s", n, shown)
	}
	for text, want := range map[string]int64{"4096": 4096, "64KiB": 64 << 10, "3 MiB": 3 << 20, "2GiB": 2 << 30, "1TiB": 1 << 40, "0": 0, "-1": -1} {
		if err := fs.Set("cache-bytes", text); err != nil || n != want {
			t.Errorf("%s: %d, %v", text, n, err)
		}
	}
	for _, text := range []string{"", "-1KiB", "1.5GiB", "GiB", "2GB", "1e6", "99999999TiB"} {
		if err := fs.Set("cache-bytes", text); err == nil || !strings.Contains(err.Error(), "--cache-bytes") || !strings.Contains(err.Error(), "GiB") {
			t.Errorf("%q: %v", text, err)
		}
	}
}
