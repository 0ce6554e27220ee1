package backup

import (
	"errors"
	"maps"
	"os"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/internal/custody"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/readback"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

var ours, theirs = lineage.New(0xa, 0), lineage.New(0xb, 0)

func name(t *testing.T, s *laketest.Shards, was, history lineage.Name) {
	t.Helper()
	for _, shard := range s.Map().Shards {
		must(t, s.Client.NameShard(t.Context(), shard.Name, &storagepb.NameRequest{Was: string(was), History: string(history)}))
	}
}

func head(t *testing.T, dir string) warehouse.State {
	t.Helper()
	state, err := open(t, dir).Head(t.Context())
	must(t, err)
	return state
}

// Both sites have the same records, so only the names tell them apart.
func TestALakeOfAnotherHistoryIsRefused(t *testing.T) {
	long.Scenario(t)
	s, other := newSite(t), newSite(t)
	name(t, s.shards, "", ours)
	name(t, other.shards, "", theirs)
	must(t, s.export(t, s.dir), other.export(t, other.dir), other.trim(t, other.dir))
	if got := head(t, s.dir).History; got != ours {
		t.Fatalf("the lake has history %q", got)
	}
	refused := func(dir string, ids ...lineage.Name) {
		t.Helper()
		before := readTree(t, dir)
		_, adopted := run(t, "adopt", dir, s.shardsFlag)
		for _, err := range []error{adopted, s.export(t, dir), s.trim(t, dir)} {
			if wantError(t, err, lineage.ErrForeign); !strings.Contains(err.Error(), ids[0].ID()) || !strings.Contains(err.Error(), ids[1].ID()) {
				t.Errorf("an id is missing: %v", err)
			}
		}
		if !maps.Equal(before, readTree(t, dir)) {
			t.Error("the foreign lake has changed")
		}
	}
	refused(other.dir, ours, theirs)
	_, err := run(t, "verify", readTree(t, s.dir).with("checkpoints/", readTree(t, other.dir)).write(t))
	wantError(t, err, lineage.ErrForeign)

	atEnd := ours + "/" + lineage.New(1, uint64(len(s.records)))
	name(t, s.shards, ours, atEnd)
	must(t, s.export(t, s.dir))
	within := atEnd + "/" + lineage.New(2, uint64(s.lateEnd))
	name(t, s.shards, atEnd, within)
	refused(s.dir, ours, within)
}

func TestAnExporterKeepsItsHistoryWhileTheShardsAreForeign(t *testing.T) {
	long.Scenario(t)
	s := newSite(t)
	name(t, s.shards, "", ours)
	running := export.New(export.Config{Client: s.shards.Client, Lake: open(t, s.dir)})
	_, err := running.Once(t.Context())
	must(t, err)
	name(t, s.shards, ours, theirs)
	for range 4 {
		_, err := running.Once(t.Context())
		if e, is := errors.AsType[*lineage.ForeignError](err); !is || e.Own != ours || e.Found != theirs {
			t.Fatalf("got %v", err)
		}
	}
}

func TestOneLakeCopiedOverAnotherIsFound(t *testing.T) {
	long.Scenario(t)
	s, short := newSite(t), t.TempDir()
	must(t, s.export(t, short))
	adopted := s.late.write(t)
	_, err := run(t, "adopt", adopted)
	must(t, err)
	running := export.New(export.Config{Client: s.shards.Client, Lake: open(t, s.dir)})
	_, err = running.Once(t.Context())
	must(t, err)
	for _, dir := range []string{readTree(t, short).writeTo(t, s.dir), s.late.writeTo(t, short), s.late.writeTo(t, adopted)} {
		_, err := run(t, "adopt", dir, "--allow-torn")
		wantError(t, err, warehouse.ErrMixed)
		_, err = readback.Load(t.Context(), open(t, dir))
		wantError(t, err, warehouse.ErrMixed)
	}
	_, err = running.Once(t.Context())
	wantError(t, err, warehouse.ErrMixed)
}

func TestAnAdoptionTransfersTheRightToTrim(t *testing.T) {
	long.Scenario(t)
	s := newSite(t)
	name(t, s.shards, "", ours)
	must(t, s.trim(t, s.dir), s.export(t, s.dir))
	second := readTree(t, s.dir).write(t)
	_, err := run(t, "adopt", second)
	must(t, err)
	wantError(t, s.trim(t, second), custody.ErrNotBackup)
	if r, err := run(t, "adopt", second, s.shardsFlag); !r.Backup || r.History != ours || r.ID == head(t, s.dir).ID {
		t.Fatalf("%+v, %v", r, err)
	}
	wantError(t, s.trim(t, s.dir), custody.ErrNotBackup)
	must(t, s.trim(t, second))
}

func TestAnAdoptionInPlaceKeepsTheID(t *testing.T) {
	s := newSite(t)
	id := head(t, s.dir).ID
	must(t, os.RemoveAll(s.dir))
	if r, err := run(t, "adopt", s.late.with("/"+tables.TermsTable.Name+"/", s.early).writeTo(t, s.dir)); !r.Adopted || r.ID != id {
		t.Fatalf("%+v, %v; want lake %s", r, err, id)
	}
}
