package queries

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/bench/child"
	"github.com/countinghouse/countinghouse/bench/spot"
)

const (
	instruments = 100
	// flyingMax bounds the trades that are not durable, so that they fit into the outbox.
	flyingMax = 50_000
)

var firstDay = time.Date(2020, 9, 14, 0, 0, 0, 0, time.UTC)

// venue is the lakes of a spot venue.
type venue struct {
	dir    string
	perDay int
	first  countinghouse.Trade
}

func (v *venue) lake() string { return filepath.Join(v.dir, "lake") }

// shortLake has the first tenth of the days.
func (v *venue) shortLake() string { return filepath.Join(v.dir, "short") }

// oneFile has the rows of the whole lake. It lies in the lake's directory, because the server reads no other.
func (v *venue) oneFile() string { return filepath.Join(v.lake(), "one.parquet") }

// open returns the venue's writer, with all instruments listed. The caller closes it.
func (v *venue) open(ctx context.Context) (*countinghouse.Writer, error) {
	w, err := countinghouse.OpenWriter(ctx, countinghouse.WriterOptions{Dir: filepath.Join(v.dir, "writer"), Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		return nil, err
	}
	pairs := make([]countinghouse.Pair, instruments)
	for i := range pairs {
		pairs[i] = countinghouse.Pair{
			Instrument: instrument(i), Base: "AAA", Quote: "USD", Tick: countinghouse.MustDecimal("0.01"), Lot: countinghouse.MustDecimal("0.0001"),
		}
	}
	if err := w.ListPairs(ctx, pairs...); err != nil {
		return nil, errors.Join(err, w.Close())
	}
	return w, nil
}

func newRandom() *rand.Rand { return rand.New(rand.NewPCG(1, 1)) }

// fill writes both lakes and the file.
func (v *venue) fill(ctx context.Context) error {
	w, err := v.open(ctx)
	if err != nil {
		return err
	}
	defer w.Close()
	random, day := newRandom(), 0
	for _, stage := range []struct {
		days int
		lake string
	}{{days / 10, v.shortLake()}, {days, v.lake()}} {
		for ; day < stage.days; day++ {
			if err := v.publishDay(ctx, w, random, day); err != nil {
				return err
			}
		}
		if err := runToEnd(ctx, child.Exporter, "--shards", w.Shards(), "--lake", stage.lake, "--once"); err != nil {
			return err
		}
	}
	return runToEnd(ctx, child.SQL, "--lake", v.lake(), "-o", "parquet", "--out", v.oneFile(), "-c", "select time, "+wholeTrade+" from trades order by time")
}

func instrument(i int) string { return fmt.Sprintf("C%02d-USD", i) }

func (v *venue) publishDay(ctx context.Context, w *countinghouse.Writer, random *rand.Rand, day int) error {
	for i := range v.perDay {
		trade, sequence := spot.Trade(random, instrument(random.IntN(instruments))), uint64(day*v.perDay+i+1)
		if sequence == 1 {
			v.first = trade
		}
		at := firstDay.AddDate(0, 0, day).Add(24 * time.Hour / time.Duration(v.perDay) * time.Duration(i))
		if err := w.PublishAt(sequence, at, trade); err != nil {
			return err
		}
		if sequence%flyingMax != 0 {
			continue
		}
		if err := w.WaitDurable(ctx); err != nil {
			return err
		}
	}
	return w.WaitDurable(ctx)
}

func runToEnd(ctx context.Context, program func(...string) ([]string, error), args ...string) error {
	command, err := program(args...)
	if err != nil {
		return err
	}
	out, err := exec.CommandContext(ctx, command[0], command[1:]...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s: %w: %s", filepath.Base(command[0]), err, out)
	}
	return nil
}
