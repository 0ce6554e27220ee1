package torture

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/countinghouse/countinghouse/lab/diskfault"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

func TestBadMembersHeal(t *testing.T) {
	long.Scenario(t)
	c := config(t, 6)
	stop := make(chan struct{})
	c.Duration, c.Stop = time.Hour, stop
	all := kindsOfFaults
	defer func() { kindsOfFaults = all }()
	kindsOfFaults = []fault{{"each", 1, func(in *incident, ctx context.Context) bool {
		if in.number > 1 {
			return false
		}
		defer close(stop)
		for _, f := range badMembers {
			brief, cancel := context.WithTimeout(ctx, time.Second)
			if in.kind = f.kind; !f.inflict(in, brief) {
				t.Errorf("%s did not happen", f.kind)
			}
			cancel()
		}
		return true
	}}}
	if r, err := Run(t.Context(), c); err != nil || !r.OK || r.RecordsCompared != 3*r.Stored {
		t.Errorf("%v: %+v", err, r)
	}
	showEvents(t, c.Dir)
}

func TestFlipsReachEachFileInUse(t *testing.T) {
	dir, files := t.TempDir(), fstest.MapFS{}
	for _, name := range []string{"CURRENT", "stable.db", "wal/1.wal", "snapshots/1/META", "store-1/A/1.sst", "aside/1.sst"} {
		files[name] = &fstest.MapFile{Data: []byte("store-1")}
	}
	if err := os.CopyFS(dir, files); err != nil {
		t.Fatal(err)
	}
	in, _, _ := (&torture{shards: []*shard{{}}}).plan(0)
	hit := map[string]bool{}
	for range 40 {
		if err := in.flip(dir); err != nil {
			t.Fatal(err)
		}
		for name, f := range files {
			if b, _ := os.ReadFile(filepath.Join(dir, name)); string(b) != string(f.Data) {
				hit[name] = true
				os.WriteFile(filepath.Join(dir, name), f.Data, 0o644)
			}
		}
	}
	if len(hit) != len(files)-1 || hit["aside/1.sst"] {
		t.Errorf("flipped in %v", hit)
	}
}

func TestOnlySyncsAreSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		delay, err := os.Create(filepath.Join(t.TempDir(), "delay"))
		if err != nil {
			t.Fatal(err)
		}
		defer delay.Close()
		delay.Truncate(6000)
		for kind, want := range map[diskfault.Kind]time.Duration{diskfault.Sync: 6 * time.Second, diskfault.Write: 0} {
			began := time.Now()
			if slowSyncs(delay)(diskfault.Op{Kind: kind}); time.Since(began) != want {
				t.Errorf("%s took %s", kind, time.Since(began))
			}
		}
	})
}
