package importer

import (
	"cmp"
	"context"
	"fmt"
	"hash/fnv"
	"time"

	"github.com/countinghouse/countinghouse/up/tradefile"
)

// A recorder that reconnects is sent the last trades again, and may write them with a later time. Some venues begin their
// ids again each day, so only the user knows whether such a row is a further trade. A second sort finds all of them.

const (
	// repeatsMax bounds job.repeats.
	repeatsMax = 1 << 20
	// earlyMax bounds job.earlyTrades, and earlyRows what one series adds to it.
	earlyMax, earlyRows = 1 << 17, 1 << 10
)

// repeat names rows that are left out.
type repeat struct {
	market               int32
	time                 int64
	id                   string
	isStored, isOfEngine bool
}

func repeatOf(r row) repeat {
	return repeat{r.market, r.Time, r.ID, r.series == inStore, r.isOfEngine()}
}

// byIdentity puts together the trades with one repeatDigest, which is in place of their file. Stored ones come first, then the earliest.
func byIdentity(a, b *row) int {
	if a.file != b.file {
		return cmp.Compare(a.file, b.file)
	}
	return cmp.Or(cmp.Compare(a.market, b.market), cmp.Compare(min(a.series, 0), min(b.series, 0)), cmp.Compare(a.Time, b.Time))
}

// noteIdentities takes each instant once. Ids that have only risen cannot repeat.
func (j *job) noteIdentities(in *instant) error {
	if j.equalRows == equalAreDistinct || in.market.idsOnlyRise || !in.market.isOfNoDump {
		return nil
	}
	for _, r := range in.trades {
		if r.ID == "" || r.series != inStore && j.series[r.series].sharesIDs {
			continue
		}
		r.file, r.Details = repeatDigest(r.Trade), ""
		if err := j.identities.add(r); err != nil {
			return err
		}
	}
	return nil
}

// findRepeats notes the repeats among those trades, or refuses them.
func (j *job) findRepeats(ctx context.Context) error {
	defer j.identities.close()
	var first row
	return j.identities.each(func(r row) error {
		t := r.Trade
		t.Time = first.Time
		switch {
		case r.market != first.market || !agree(t, first.Trade):
			first = r
		case len(j.repeats) >= repeatsMax:
			return fmt.Errorf("over %d rows repeat a trade at another time: check --time-zone, or import fewer files at once", repeatsMax)
		case r.isOfEngine():
			j.repeats[repeatOf(r)] = true
		case first.isOfEngine(): // without both, the file does not seem to lack the engine's trade
			j.repeats[repeatOf(first)], j.repeats[repeatOf(r)] = true, r.series != inStore
		case r.series == inStore:
		case j.equalRows != equalAreSame:
			return j.errRepeat(r, first)
		default:
			j.repeats[repeatOf(r)] = true
		}
		return ctx.Err()
	})
}

func (j *job) errRepeat(r, first row) error {
	advice := "If a recorder has got it twice, give --equal-rows same. If it is a further trade, give --equal-rows distinct"
	if isZoneShift(r.Time-first.Time) && r.series != first.series {
		advice = "Check --time-zone. " + j.undoAdvice(first, "had the wrong zone") + advice
	}
	return fmt.Errorf("%s has the id %s and the amounts of a trade %v away, in %s. %s", j.placeOf(r), r.ID, time.Duration(r.Time-first.Time).Abs(), j.placeOf(first), advice)
}

// repeatDigest stands for a trade's id and amounts. It must never change, because it is stored.
func repeatDigest(t tradefile.Trade) uint64 {
	h := fnv.New64a()
	h.Write([]byte(t.ID))
	return h.Sum64() + amountsDigest(t)
}
