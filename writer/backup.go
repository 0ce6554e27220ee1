//go:build linux

package writer

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"time"

	"github.com/countinghouse/countinghouse/internal/cli/shell"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/lakehead"
	"github.com/countinghouse/countinghouse/recorder/succession"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/writer/engine"
)

// Backup asks storage how far the lake is. It waits for the journal's shard until ctx ends.
func (w *Writer) Backup(ctx context.Context) (Backup, error) {
	state, err := w.recorder.Client().Journal(ctx)
	if err != nil {
		return Backup{}, err
	}
	b := state.Backup()
	if b == nil {
		return Backup{}, errors.New("the journal is not open")
	}
	return Backup{Exported: b.Exported, LagRecords: b.LagRecords, Problem: b.Problem, UnfinishedRows: b.UnfinishedRows}, nil
}

// heedLake makes the start fail beside a lake that holds more than storage. A start that may follow a restore waits
// for a silent exporter. An unreadable lake in Dir stops only a writer without records. It returns the head of that lake.
func (o *Options) heedLake(ctx context.Context, config *recorder.Config) (lake lakehead.Head) {
	var unknown error
	switch {
	case o.Exporter != "":
		exporter := &lakehead.Exporter{Address: o.Exporter, Options: config.Client}
		config.AskLake, config.MayContinue = exporter.Ask, exporter.MayContinue
		unknown = exporter.Ask(ctx)
	case o.Shards == "":
		lake, unknown = lakehead.Read(engine.LakeIn(o.Dir))
		config.MayContinue = func(history string, end uint64) error { return o.checkOwnLake(lake, lineage.Name(history), end) }
	default:
		return lake
	}
	if unknown != nil && o.Log != nil {
		o.Log.Warn("the lake's end is not known yet", "error", unknown)
	}
	mayContinue := config.MayContinue
	config.MayBegin = func(context.Context) error {
		if unknown != nil {
			return fmt.Errorf("%w until the lake is known to have no records: %w", succession.ErrUnbegun, unknown)
		}
		if err := mayContinue("", 0); err != nil {
			return fmt.Errorf("%w, because %w", succession.ErrUnbegun, err)
		}
		return nil
	}
	return lake
}

// checkOwnLake is MayContinue for the lake in Dir. There, records of another history or branch count too: only a person
// knows whether the store or the backup beside it is the right one.
func (o *Options) checkOwnLake(lake lakehead.Head, history lineage.Name, end uint64) error {
	if lake.End > end {
		return o.refuseLake(fmt.Errorf("the lake has %d records, and the store beside it only %d", lake.End, end), end)
	}
	if end == 0 {
		return lakehead.CheckMisplaced(engine.LakeIn(o.Dir))
	}
	if err := history.Check("the lake", lake.History, lake.End); err != nil {
		return o.refuseLake(err, end)
	}
	return nil
}

// compareWait bounds how long a start looks for the lake's last record.
const compareWait = 3 * time.Second

// hasDiverged reports whether storage is known to have another record in place of the lake's last one. That happens when
// two copies of a directory both go on, for they keep the history's name. Errors prove nothing, so it ignores them.
func hasDiverged(ctx context.Context, c *client.Client, lake lakehead.Head) bool {
	var stream string
	var seq uint64
	var sum uint32
	if _, err := fmt.Sscanf(lake.Last, "%s %d %x", &stream, &seq, &sum); err != nil {
		return false
	}
	sym, err := record.MakeSymbol(stream)
	if err != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, compareWait)
	defer cancel()
	var isFound, differs bool
	compare := func(rs []record.Record) error {
		if len(rs) == 0 {
			return nil
		}
		r := &rs[0]
		hasSameSeq := r.Instrument == sym && r.Seq == seq
		isFound = hasSameSeq || r.GlobalSeq == lake.End
		differs = crc32.Checksum(r.Bytes(), record.Castagnoli) != sum
		return errEnoughRead
	}
	_, _ = c.ReadJournal(ctx, client.JournalRange{After: lake.End - 1}, compare)
	if !isFound {
		_ = c.Scan(ctx, sym, client.Range{FromSeq: seq, ToSeq: seq}, client.Replica{}, compare)
	}
	return isFound && differs
}

var errEnoughRead = errors.New("one record is enough")

// refuseLake adds the remedies to the reason why the lake in Dir does not fit a store that ends with record end.
func (o *Options) refuseLake(reason error, end uint64) error {
	dir, err := filepath.Abs(o.Dir)
	if err != nil {
		return errors.Join(reason, err)
	}
	lake := shell.Quote(engine.LakeIn(dir))
	const restore = "Get the lake's records back with this command, and go on in its --data-dir: countinghouse restore --from %s --data-dir %s"
	if end == 0 {
		return fmt.Errorf("%w. "+restore, reason, lake, shell.Quote(dir))
	}
	return fmt.Errorf("%w. "+restore+"\nTo go on with the store instead, set this lake aside: mv %s %s\n"+
		"Then put the store's own lake back. Or start without one, and after the first export run: countinghouse lake adopt --shards %s --lake %s",
		reason, lake, shell.Quote(unusedPath(dir+"-restored")), lake, shell.Quote(unusedPath(filepath.Join(dir, "other-lake"))),
		shell.Quote(filepath.Join(dir, "shards.yaml")), lake)
}

// unusedPath returns base, with a number added if base exists.
func unusedPath(base string) string {
	path := base
	for n := 2; ; n++ {
		if _, err := os.Lstat(path); err != nil {
			return path
		}
		path = fmt.Sprintf("%s-%d", base, n)
	}
}
