// Package loss reports the records lost in a takeover.
package loss

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// Loss describes the records that an exchange lost in a takeover: the ones that reached no
// shard, and the later ones that its successor voided.
type Loss struct {
	Records uint64
	Orders  uint64 // accepted orders among the records
	// Sample has the client order ids of up to 100 of these orders.
	Sample []uint64
	// Money describes up to 100 of the deposits and withdrawals among them.
	Money []string
	Kept  string // where the outbox with the records is; "" if there are none
}

const (
	sampleMax = 100
	// kept is how many outboxes with lost records are kept. Each may be as large as the
	// quota.
	kept = 2
)

// Add counts a record.
func (l *Loss) Add(r *record.Record) {
	l.Records++
	switch r.Type {
	case record.TypeDeposit, record.TypeWithdraw:
		if b := r.CashMove(); len(l.Money) < sampleMax {
			what := fmt.Sprint(b.Amount)
			if b.Asset != (record.Symbol{}) {
				what = fmt.Sprintf("%d minor units of %s", b.Volume, b.Asset)
			}
			l.Money = append(l.Money, fmt.Sprintf("%s of %s, account %d, reference %d", r.Type, what, b.Account, b.Reference))
		}
	case record.TypeOrderInsert:
		l.Orders++
		if id := r.OrderInsert().ClientOrderID; id != 0 && len(l.Sample) < sampleMax {
			l.Sample = append(l.Sample, id)
		}
	}
}

// Prune removes the oldest outboxes with lost records.
func Prune(dir string) error {
	all, err := os.ReadDir(filepath.Dir(dir)) // sorted, and so by time
	all = slices.DeleteFunc(all, func(e os.DirEntry) bool { return !strings.HasPrefix(e.Name(), filepath.Base(dir)+".lost-") })
	for ; err == nil && len(all) > kept; all = all[1:] {
		err = os.RemoveAll(filepath.Join(filepath.Dir(dir), all[0].Name()))
	}
	return err
}

// FirstMissing returns the global sequence number of the first of a stream's consecutive
// records that its shard lacks, or 0. Trimmed records count as missing unless the shard still
// has a later one.
func FirstMissing(ctx context.Context, c *client.Client, rs []record.Record) (uint64, error) {
	if len(rs) == 0 {
		return 0, nil
	}
	stored, first := make([]bool, len(rs)), rs[0].Seq
	err := c.Scan(ctx, rs[0].Instrument, client.Range{FromSeq: first, ToSeq: rs[len(rs)-1].Seq}, client.Replica{}, func(got []record.Record) error {
		for i := range got {
			stored[got[i].Seq-first] = got[i] == rs[got[i].Seq-first]
		}
		return nil
	})
	if errors.Is(err, rpcerr.ErrTrimmed) {
		return firstMissingAfter(ctx, c, rs, rpcerr.FromError(err).FirstSeq)
	}
	if at := slices.Index(stored, false); err == nil && at >= 0 {
		return rs[at].GlobalSeq, nil
	}
	return 0, err
}

// firstMissingAfter is FirstMissing for a trimmed stream. kept is the first seq that the shard still has.
func firstMissingAfter(ctx context.Context, c *client.Client, rs []record.Record, kept uint64) (uint64, error) {
	rest := rs[min(uint64(len(rs)), kept-rs[0].Seq):]
	missing, err := FirstMissing(ctx, c, rest)
	if err == nil && (len(rest) == 0 || missing == rest[0].GlobalSeq) {
		return rs[0].GlobalSeq, nil
	}
	return missing, err
}
