// Package custody tells the shards which lake is the backup. Only that lake holds or releases trims. The journal's shard
// decides, and the others follow it.
package custody

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// ErrNotBackup means that another lake is registered, or none.
var ErrNotBackup = errors.New(storagepb.OtherLake + `, so it neither holds nor releases trims: "countinghouse lake adopt --shards FILE --lake LAKE" makes it the backup` +
	` (on Kubernetes, see "The lake is lost" in docs/repair/README.md)`)

// Lake is a lake whose records the caller has found to be those of the shards.
type Lake struct {
	Client *client.Client
	ID     string
}

// Check fails with ErrNotBackup unless the lake is registered.
func (l Lake) Check(ctx context.Context) error {
	state, err := l.Client.Journal(ctx)
	if err != nil {
		return err
	}
	return l.is(state.GetIdentity())
}

func (l Lake) is(id *storagepb.Identity) error {
	if id.GetLake() != l.ID {
		return fmt.Errorf("%w; it is lake %s, and the backup is %s", ErrNotBackup, l.ID, cmp.Or(id.GetLake(), "not registered"))
	}
	return nil
}

// Claim is Check, but registers the lake if none is. Shards without a name register nothing, and take any lake.
func (l Lake) Claim(ctx context.Context) error {
	state, err := l.Client.Journal(ctx)
	switch {
	case err != nil || state.GetIdentity() == nil:
		return err
	case state.GetIdentity().Lake == "":
		return l.Client.RegisterLake(ctx, l.Client.JournalShard().Name, "", l.ID)
	}
	return l.is(state.GetIdentity())
}

// Spread registers the backup with all named shards.
func (l Lake) Spread(ctx context.Context) error {
	for _, s := range l.Client.Map().Shards {
		at, err := l.Client.Position(ctx, s.Name)
		if id := at.GetIdentity(); id != nil && id.Lake != l.ID {
			if err = l.Check(ctx); err == nil { // after the shard has answered, so that this never undoes a Transfer
				err = l.Client.RegisterLake(ctx, s.Name, id.Lake, l.ID)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Note tells the journal how far the backup is complete, its problem if it has one, and how many rows are not finished.
func (l Lake) Note(ctx context.Context, through uint64, problem string, unfinished uint64) error {
	return l.Client.NoteBackup(client.AsLake(ctx, l.ID), &storagepb.JournalNote{Position: through, Problem: problem, UnfinishedRows: unfinished})
}

const reportTimeout = 2 * time.Second

// ReportFailure tells the journal why an exporter cannot advance the backup, so that every status shows it. If the
// report is lost, they show that no exporter reports.
func ReportFailure(ctx context.Context, c *client.Client, failure error) {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	state, err := c.Journal(ctx)
	if err != nil {
		return
	}
	// A failure leaves the position as it is.
	_ = c.NoteBackup(ctx, &storagepb.JournalNote{Position: state.Exported, Failed: true, Problem: strings.ToValidUTF8(failure.Error(), "?")})
}

// Transfer makes the lake the backup in place of any other. It reports false if the shards have no name yet.
func (l Lake) Transfer(ctx context.Context, through uint64) (bool, error) {
	state, err := l.Client.Journal(ctx)
	if err != nil || state.GetIdentity() == nil {
		return false, err
	}
	if state.Exported > through { // first, so that the journal never counts on records that the backup lacks
		err = Lake{l.Client, state.GetIdentity().Lake}.Note(ctx, through, "", 0)
	}
	if err == nil {
		err = l.Client.RegisterLake(ctx, l.Client.JournalShard().Name, state.GetIdentity().Lake, l.ID)
	}
	if err != nil {
		return false, err
	}
	return true, errors.Join(l.Note(ctx, through, "", 0), l.Spread(ctx))
}
