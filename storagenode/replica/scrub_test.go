package replica

import (
	"math"
	"testing"

	"github.com/countinghouse/countinghouse/storagenode/store"
)

func TestAScrubResumesAndALoneMemberKeepsItsDamage(t *testing.T) {
	r, _, _ := single(t, func(c *Config) { c.ScrubInterval = -1 })
	awaitOwner(t, r)
	fill(t, r, 1, 5)
	if _, err := r.Snapshot(t.Context()); err != nil {
		t.Fatal(err)
	}
	shard := r.machine.Shard()
	damageTables(t, shard.Dir())
	(&scrubPass{r: r, shard: shard, cursor: store.ScrubCursor{Stream: shard.Owned()[0], Seq: math.MaxUint64}}).save()
	for pass, finds := range []bool{false, true} {
		if err := r.scrubOnce(); err != nil || (r.damage() != nil) != finds {
			t.Fatalf("pass %d: %v, damage: %v", pass, err, r.damage())
		}
	}
	if err := r.repairFiles(); err == nil || r.reseed(err) {
		t.Fatalf("without another copy: %v", err)
	}
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	r, err := Open(r.cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if r.Status().Damage == "" {
		t.Error("a restart hides the damage")
	}
	await(t, "the status shows the last pass", func() bool { return r.Status().ScrubbedUnixNanos != 0 })
}
