//go:build linux

package writer

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func TestTheVolumeBoundsTheBacklog(t *testing.T) {
	dir := t.TempDir()
	shards := filepath.Join(dir, "shards.yaml")
	const text = "cluster: c\nshards: [{name: s, instruments: [__ACCOUNT__], members: [{id: m, address: '127.0.0.1:1'}]}]"
	if err := os.WriteFile(shards, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	var disk unix.Statfs_t
	if err := unix.Statfs(dir, &disk); err != nil {
		t.Fatal(err)
	}
	const small = 40 << 20
	volume := int64(disk.Blocks) * disk.Frsize
	for wanted, most := range map[int64]int64{small: small, 8 * volume: volume / 10 * 9} {
		o := Options{Dir: filepath.Join(dir, "new"), BacklogBytes: wanted}
		config, err := o.exchangeConfig(shards)
		if err != nil || config.QuotaBytes < small || config.QuotaBytes > most {
			t.Errorf("a backlog of %d bytes gets %d of %d: %v", wanted, config.QuotaBytes, volume, err)
		}
	}
}
