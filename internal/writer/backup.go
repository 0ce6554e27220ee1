//go:build linux

package writer

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/internal/recovery/history/lineage"
	"github.com/countinghouse/countinghouse/internal/recovery/lakehead"
	"github.com/countinghouse/countinghouse/internal/recovery/succession"
	"github.com/countinghouse/countinghouse/internal/writer/engine"
)

// Backup has the fields of countinghouse.Backup, which explains them.
type Backup struct {
	Exported   uint64
	LagRecords uint64
	Problem    string
}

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
	return Backup{Exported: b.Exported, LagRecords: b.LagRecords, Problem: b.Problem}, nil
}

// heedLake makes the start fail beside a lake that holds more than storage. A lake that cannot be read stops only a
// writer without records.
func (o *Options) heedLake(ctx context.Context, config *exchange.Config) {
	var lake lakehead.Head
	var unknown error
	switch {
	case o.Exporter != "":
		lake, unknown = lakehead.Ask(ctx, o.Exporter, config.Client)
		config.MayContinue = lake.MayContinue
	case o.Shards == "":
		lake, unknown = lakehead.Read(engine.LakeIn(o.Dir))
		config.MayContinue = func(history string, end uint64) error { return o.checkOwnLake(lake, lineage.Name(history), end) }
	default:
		return
	}
	if unknown != nil && o.Log != nil {
		o.Log.Warn("this start cannot compare its records with the lake", "error", unknown)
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
}

// checkOwnLake is MayContinue for the lake in Dir. There, a longer lake of another history counts too: it is a backup that
// was put beside a new store.
func (o *Options) checkOwnLake(lake lakehead.Head, history lineage.Name, end uint64) error {
	isLongerStranger := lake.History.Root() != history.Root() && lake.End > end
	if !isLongerStranger && !lake.IsAhead(history, end) {
		return nil
	}
	target, err := filepath.Abs(o.Dir)
	if err != nil {
		return err
	}
	if end > 0 {
		target += "-restored"
	}
	return fmt.Errorf("the lake has %d records, and the store beside it only %d. Get them back with this command, and go on in its --data-dir: "+
		"countinghouse restore --from %q --data-dir %q", lake.End, end, engine.LakeIn(o.Dir), target)
}
