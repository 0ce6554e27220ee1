package samples

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/countinghouse/countinghouse"
	stored "github.com/countinghouse/countinghouse/internal/recovery/history"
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

// startForEngine starts one shard of a release, and returns the options of its writer.
func startForEngine(t *testing.T, release string) (*rollout, countinghouse.WriterOptions) {
	r := &rollout{t: t, ctx: t.Context(), links: t.TempDir()}
	r.Venue = testcluster.StartWith(t, localcluster.Options{
		Cluster: "packing", Dir: t.TempDir(), Command: []string{r.link("storagenode", release)},
		Shards: []localcluster.Shard{{Name: "s1", Replicas: 3, Instruments: []string{record.AccountStream, "ABC"}}},
	})
	r.shards = must(client.New(r.Map(), client.Options{}))(t)
	t.Cleanup(func() { _ = r.shards.Close() })
	return r, countinghouse.WriterOptions{
		Dir: t.TempDir(), Shards: r.MapPath, Instruments: []countinghouse.Listing{{Instrument: "ABC", Tick: countinghouse.MustDecimal("1")}},
	}
}

// publishNext publishes a trade with texts, and reports whether the shard has packed texts.
func (r *rollout) publishNext(ctx context.Context, w *countinghouse.Writer) (isPacked bool) {
	next := w.Sequence() + 1
	check(r.t, errors.Join(w.Publish(next, tradeWithTexts(next)), w.WaitDurable(ctx)))
	must(stored.Of(r.shards).Follow(0).Read(ctx, func(got stored.Transactions) error {
		for _, one := range got.Records {
			isPacked = isPacked || one.Type == record.TypePackedTexts
		}
		return nil
	}))(r.t)
	return isPacked
}

func (r *rollout) awaitPacking(w *countinghouse.Writer) {
	r.await("the running writer packs", func(ctx context.Context) error {
		if !r.publishNext(ctx, w) {
			return errors.New("it writes notes")
		}
		return nil
	})
}

// expectTrades checks that the feed has all trades of publishNext, with their texts.
func (r *rollout) expectTrades(count uint64) {
	n := uint64(0)
	for tx, err := range countinghouse.Follow(r.ctx, countinghouse.FollowOptions{Shards: r.MapPath, Types: []string{"trade"}, UntilNow: true}) {
		check(r.t, err)
		n++
		if got, want := tx.Events[0].Trade, tradeWithTexts(n); got.IDText != want.IDText || got.MakerAccountText != want.MakerAccountText {
			r.t.Fatalf("trade %d is %+v", n, got)
		}
	}
	if n != count {
		r.t.Errorf("%d trades of %d", n, count)
	}
}

// A member of v0.6 would stop at packed texts.
func TestTextsArePackedOnceNoMemberOfV06IsLeft(t *testing.T) {
	long.Needs(t, "an earlier release")
	if testing.Short() {
		t.Skip("it builds an earlier release")
	}
	ctx := t.Context()
	r, options := startForEngine(t, buildRelease(t, "cf6c0aeb"))
	var w *countinghouse.Writer
	r.link("storagenode", today)
	for i, m := range r.Members() {
		check(t, r.StopNode(m.ID))
		if w != nil {
			check(t, w.Close())
		}
		w = must(countinghouse.OpenWriter(ctx, options))(t) // it asks the members at once
		if r.publishNext(ctx, w) {
			t.Fatalf("texts are packed while member %d is down, and was of v0.6", i)
		}
		check(t, r.StartNode(ctx, m.ID))
	}
	t.Cleanup(func() { _ = w.Close() })
	r.awaitPacking(w)
	check(t, w.Publish(1, tradeWithTexts(1))) // it is stored in notes
	r.expectTrades(w.Sequence())
}
