package datadir

import (
	"bytes"
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/durable"
)

// A new data directory survives a power failure. Otherwise the member would restart
// empty under the same id.
func TestDataDirSurvivesAPowerFailure(t *testing.T) {
	for _, dir := range []string{"data", "a/b/data", "/x/data"} {
		fs := vfs.NewCrashableMem()
		lock, err := Lock(fs, dir)
		if err != nil {
			t.Fatal(err)
		}
		want := Identity{Cluster: "c", Shard: "s", ID: "m"}
		if _, err := Assign(fs, dir, want); err != nil {
			t.Fatal(err)
		}
		after := fs.CrashClone(vfs.CrashCloneCfg{})
		lock.Close()
		got, err := ReadIdentity(after, dir)
		if err != nil || got.ID != "m" {
			t.Errorf("%s: after a power failure: %+v, %v", dir, got, err)
		}
	}
}

// Lock makes the name of an existing directory durable, because the power may have
// failed before its creator did.
func TestExistingDataDirIsMadeDurable(t *testing.T) {
	fs := vfs.NewCrashableMem()
	if err := fs.MkdirAll("a/data", durable.DirMode); err != nil {
		t.Fatal(err)
	}
	if err := durable.SyncDir(fs, "/"); err != nil {
		t.Fatal(err)
	}
	lock, err := Lock(fs, "a/data")
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	if _, err := fs.CrashClone(vfs.CrashCloneCfg{}).Stat("a/data"); err != nil {
		t.Error(err)
	}
}

// ReadIdentity detects every flipped bit. A changed name would assign the directory to
// another member.
func TestIdentityIsSealed(t *testing.T) {
	fs := vfs.NewMem()
	want := Identity{Cluster: "c", Shard: "s", ID: "m", Peers: []Peer{{"m", "h:1"}}}
	if err := writeIdentity(fs, "", want); err != nil {
		t.Fatal(err)
	}
	good, err := durable.ReadFile(fs, IdentityFile, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := ReadIdentity(fs, ""); err != nil || got.ID != "m" || got.Peers[0] != want.Peers[0] {
		t.Fatalf("%+v, %v", got, err)
	}
	for bit := range len(good) * 8 {
		b := bytes.Clone(good)
		b[bit/8] ^= 1 << (bit % 8)
		if err := durable.WriteFile(fs, IdentityFile, b); err != nil {
			t.Fatal(err)
		}
		if _, err := ReadIdentity(fs, ""); !errors.Is(err, record.ErrCorrupt) {
			t.Fatalf("bit %d: %v", bit, err)
		}
	}
}
