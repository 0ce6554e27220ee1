// Package history reads the records of all shards, with the scales that convert them to
// decimals.
package history

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/countinghouse/countinghouse/exchange/streams"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// answerTimeout bounds how long shards may take to find a record.
const answerTimeout = 15 * time.Second

// Follower reads all records after a global sequence number. It is not goroutine-safe.
type Follower struct {
	*streams.Follower
	client *client.Client
	scales map[record.Symbol]tables.Scale
	money  int // decimals of the currency, -1 while unknown
}

// Follow returns a follower that begins after the global sequence number through, which
// must be the last of a transaction, or 0.
func Follow(c *client.Client, through uint64) *Follower {
	return &Follower{Follower: streams.Follow(c, through), client: c, scales: make(map[record.Symbol]tables.Scale), money: -1}
}

// Scale returns how to convert an instrument's ticks to prices. It comes from the first record of its stream.
func (f *Follower) Scale(ctx context.Context, sym record.Symbol) (tables.Scale, error) {
	if s, ok := f.scales[sym]; ok || sym.String() == record.AccountStream {
		return s, nil
	}
	var listed bool
	err := f.client.Scan(ctx, sym, client.Range{FromSeq: 1, ToSeq: 1}, client.Replica{}, func(rs []record.Record) error {
		if listed = rs[0].Type == record.TypeInstrumentListed; listed {
			f.scales[sym] = tables.ScaleOf(rs[0].InstrumentListed())
		}
		return nil
	})
	if err == nil && !listed {
		err = fmt.Errorf("the stream of %s does not begin with its terms: %w", sym, record.ErrCorrupt)
	}
	return f.scales[sym], err
}

// MoneyDecimals returns how many digits the currency has after the point. The first
// record of the account stream says so. Without an account there is no money, and the
// result is 0.
func (f *Follower) MoneyDecimals(ctx context.Context) (int, error) {
	if f.money >= 0 {
		return f.money, nil
	}
	err := f.client.Scan(ctx, record.MustSymbol(record.AccountStream), client.Range{FromSeq: 1, ToSeq: 1}, client.Replica{}, func(rs []record.Record) error {
		if rs[0].Type != record.TypeAccountOpened {
			return fmt.Errorf("the account stream begins with a %s: %w", rs[0].Type, record.ErrCorrupt)
		}
		f.money = int(rs[0].AccountOpened().Decimals)
		return nil
	})
	return max(f.money, 0), err
}

// ErrOtherExchange means that the shards do not hold the record that was read last.
var ErrOtherExchange = errors.New("the shards hold the records of another exchange")

// NameOf returns a text that identifies a record across exchanges: its instrument, its
// seq and the CRC32C of its bytes.
func NameOf(r *record.Record) string {
	return fmt.Sprintf("%s %d %08x", r.Instrument, r.Seq, crc32.Checksum(r.Bytes(), record.Castagnoli))
}

// Check returns ErrOtherExchange unless the shards hold the record that name identifies; see NameOf. It accepts an
// empty name.
func (f *Follower) Check(ctx context.Context, name string) error {
	if name == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	var instrument string
	var seq uint64
	var sum uint32
	if _, err := fmt.Sscanf(name, "%s %d %x", &instrument, &seq, &sum); err != nil {
		return fmt.Errorf("%q names no record: %w", name, err)
	}
	sym, err := record.MakeSymbol(instrument)
	if err != nil {
		return err
	}
	found := ""
	if f.client.ShardOf(instrument) != nil {
		err = f.client.Scan(ctx, sym, client.Range{FromSeq: seq, ToSeq: seq}, client.Replica{}, func(rs []record.Record) error {
			found = NameOf(&rs[0])
			return nil
		})
	}
	if err == nil && found != name {
		err = fmt.Errorf("%w: name their lake, or an empty place for a new one unless they were trimmed; instead of record %q they have %q", ErrOtherExchange, name, found)
	}
	return err
}
