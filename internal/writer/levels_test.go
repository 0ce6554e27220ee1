//go:build linux

package writer_test

import (
	"context"
	"sync/atomic"
	"testing"

	. "github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/internal/recovery/feature"
	"github.com/countinghouse/countinghouse/internal/shards/census"
	"github.com/countinghouse/countinghouse/internal/writer"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// statedLevel lets all members state one level.
type statedLevel struct {
	*client.Client
	level, asked atomic.Uint32
}

func (s *statedLevel) MemberLevel(context.Context, string, string) (feature.Level, string, error) {
	s.asked.Add(1)
	return feature.Level(s.level.Load()), "c0d6e99", nil
}

func TestWideEntriesWaitForEveryMember(t *testing.T) {
	t.Parallel()
	w := openWriter(t, writerOptions(t, ""))
	members := &statedLevel{Client: writer.Inside(w).Recorder().Client()}
	levels := census.NewLevels(members)
	writer.Inside(w).SetLevels(levels)
	members.level.Store(uint32(feature.Named))
	const amount, refusal = "12.345678901234567891", "runs release c0d6e99: upgrade it"
	wide, fee := Balance{Account: 1, Asset: "ETH", WideTotal: amount}, tradeOf(9)
	fee.MakerFeeAsset, fee.WideMakerFee = "ETH", amount
	for _, entry := range []Entry{wide, fee, Balance{Account: 1, WideLocked: amount}, Deposit{Account: 1, Asset: "以太", Amount: dec("1")}} {
		wantError(t, w.Publish(1, tradeOf(8), entry), ErrInvalid, refusal)
	}
	noError(t, w.Publish(1, tradeOf(1), Balance{Account: 1, Asset: "ETH", WideTotal: "1.5"}))

	members.level.Store(uint32(feature.Wide))
	for _, entry := range lifeOf("ABC") {
		wantError(t, w.Publish(2, entry), ErrInvalid, "newer than v0.5")
	}
	noError(t, w.Publish(2, wide))
	members.asked.Store(0)
	noError(t, w.Publish(3, wide))
	if members.asked.Load() > 0 {
		t.Error("the second wide entry has waited for storage")
	}

	members.level.Store(uint32(feature.Named))
	levels.Ask(t.Context())
	wantError(t, w.Publish(4, wide), ErrInvalid, refusal)
	noError(t, w.Publish(3, wide)) // it is stored already
	wantTrades(t, w, 1)
}
