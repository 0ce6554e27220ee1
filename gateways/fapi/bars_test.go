package fapi

import (
	"context"
	"strings"
	"testing"
	"time"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/tape"
)

// The bars are a tenth of a second long, so that the test need not wait for a quiet minute.
func TestAQuietMarketHasBars(t *testing.T) {
	f := start(t)
	f.submit(2, pb.Side_SIDE_SELL, "3900", 1, "a")
	f.submit(1, pb.Side_SIDE_BUY, "3900", 1, "b")
	s := f.server()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	in, err := s.now(ctx, "IF2501")
	if err != nil {
		t.Fatal(err)
	}
	const length = 100 * time.Millisecond
	var flat []tape.Bar
	s.followBars(ctx, in, length, func(b *tape.Bar, closed bool) {
		if closed && b.Trades == 0 {
			flat = append(flat, *b)
		}
		if len(flat) >= 3 {
			cancel()
		}
	})
	if n := len(flat); n < 3 || flat[n-1] != tape.Flat(flat[n-2].Time+int64(length), 19500) {
		t.Errorf("closed bars without trades: %+v", flat)
	}

	q := tape.Periods{Length: int64(time.Minute), To: 1 << 62, Limit: 2, Newest: true}
	later := time.Now().Add(time.Hour)
	_, found, err := s.series(t.Context(), in.Name, q, later)
	if got := found.Bars; len(got) != 2 || got[1] != tape.Flat(later.Truncate(time.Minute).UnixNano(), 19500) {
		t.Errorf("an hour later: %+v, %v", got, err)
	}
	for query, want := range map[string]string{
		"pair=IF2501&contractType=PERPETUAL&startTime=0&limit=1": `"3900.0","1"`, "pair=IF2501&contractType=SOON": "only a PERPETUAL", "contractType=PERPETUAL": "pair: is required",
	} {
		if got := get(t, s, byPair((*Server).klines), "interval=1m&"+query); !strings.Contains(got, want) {
			t.Errorf("%s: %s has no %s", query, got, want)
		}
	}
}
