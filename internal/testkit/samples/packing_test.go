package samples

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/countinghouse/countinghouse"
	stored "github.com/countinghouse/countinghouse/exchange/streams"
	"github.com/countinghouse/countinghouse/internal/testkit/long"
	"github.com/countinghouse/countinghouse/internal/testkit/testcluster"
	"github.com/countinghouse/countinghouse/lab/localcluster"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

func tradeWithTexts(n uint64) countinghouse.Trade {
	return countinghouse.Trade{
		Instrument: "ABC", Price: countinghouse.MustDecimal("7"), Volume: 1, TakerSide: countinghouse.Buy,
		IDText: fmt.Sprintf("3F2B8C1E-9A47-4D6B-B1C5-%012X", n), MakerAccountText: fmt.Sprint("user-", n),
	}
}

// A member of v0.6 would stop at packed texts.
func TestTextsArePackedOnceNoMemberOfV06IsLeft(t *testing.T) {
	long.Needs(t, "an earlier release")
	if testing.Short() {
		t.Skip("it builds an earlier release")
	}
	ctx := t.Context()
	r := &rollout{t: t, ctx: ctx, links: t.TempDir()}
	r.Venue = testcluster.StartWith(t, localcluster.Options{
		Cluster: "packing", Dir: t.TempDir(), Command: []string{r.link("storagenode", buildRelease(t, "cf6c0aeb"))},
		Shards: []localcluster.Shard{{Name: "s1", Replicas: 3, Instruments: []string{record.AccountStream, "ABC"}}},
	})
	r.shards = must(client.New(r.Map(), client.Options{}))(t)
	t.Cleanup(func() { _ = r.shards.Close() })
	options := countinghouse.WriterOptions{
		Dir: t.TempDir(), Shards: r.MapPath, Instruments: []countinghouse.Listing{{Instrument: "ABC", Tick: countinghouse.MustDecimal("1")}},
	}
	var w *countinghouse.Writer
	isNextPacked := func(ctx context.Context) (isPacked bool) {
		next := w.Sequence() + 1
		check(t, errors.Join(w.Publish(next, tradeWithTexts(next)), w.WaitDurable(ctx)))
		must(stored.Follow(r.shards, 0).Read(ctx, func(got stored.Transactions) error {
			for _, one := range got.Records {
				isPacked = isPacked || one.Type == record.TypePackedTexts
			}
			return nil
		}))(t)
		return isPacked
	}

	r.link("storagenode", today)
	for i, m := range r.Members() {
		check(t, r.StopNode(m.ID))
		if w != nil {
			check(t, w.Close())
		}
		w = must(countinghouse.OpenWriter(ctx, options))(t) // it asks the members at once
		if isNextPacked(ctx) {
			t.Fatalf("texts are packed while member %d is down, and was of v0.6", i)
		}
		check(t, r.StartNode(ctx, m.ID))
	}
	t.Cleanup(func() { _ = w.Close() })
	r.await("the running writer packs", func(ctx context.Context) error {
		if !isNextPacked(ctx) {
			return errors.New("it writes notes")
		}
		return nil
	})

	check(t, w.Publish(1, tradeWithTexts(1))) // it is stored in notes
	n := uint64(0)
	for tx, err := range countinghouse.Follow(ctx, countinghouse.FollowOptions{Shards: r.MapPath, Types: []string{"trade"}, UntilNow: true}) {
		check(t, err)
		n++
		if got, want := tx.Events[0].Trade, tradeWithTexts(n); got.IDText != want.IDText || got.MakerAccountText != want.MakerAccountText {
			t.Fatalf("trade %d is %+v", n, got)
		}
	}
	if n != w.Sequence() {
		t.Errorf("%d trades of %d", n, w.Sequence())
	}
}
