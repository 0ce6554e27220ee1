package feed

import (
	"bytes"
	"net/http/httptest"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/internal/calls/httpapi"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/catalog"
)

// tradesFor returns a run of another engine's trades, and a delivery that knows their units.
func tradesFor(t testing.TB, to consumer, n int) (*delivery, []step) {
	sel, err := Source{}.selection(t.Context(), Viewer{All: true}, new(feedpb.FollowRequest))
	if err != nil {
		t.Fatal(err)
	}
	instrument, u := record.MustSymbol("BTCUSD"), sel.units
	u.scales[instrument], u.currency, u.foreign = &scale{tick: 1, decimals: 2}, catalog.NewAsset("USD", 2), newForeign(Source{}, 1)
	u.foreign.terms[instrument] = catalog.Terms{Lot: "0.001"}
	var run []step
	for i := range uint64(n) {
		r := &record.Record{Header: record.Header{Type: record.TypeTradeExecuted, Instrument: instrument, Seq: i + 2, GlobalSeq: i + 2}}
		b := r.TradeExecuted()
		b.TradeID, b.Price, b.Volume, b.TakerFee = i, 6_500_025, 3, 12
		run = append(run, step{[]*record.Record{r}, positionAfter(r, false)})
	}
	return &delivery{selection: sel, to: to, hasBegun: true}, run
}

type countingResponse struct {
	*httptest.ResponseRecorder
	writes int
}

func (*countingResponse) SetWriteDeadline(time.Time) error { return nil }
func (c *countingResponse) Flush()                         { c.writes++ }

func TestWhatHasGatheredIsSentTogether(t *testing.T) {
	const trades = 3000
	response := &countingResponse{ResponseRecorder: httptest.NewRecorder()}
	var messages [][]byte
	for _, to := range []consumer{
		&eventStream{Events: httpapi.NewEvents(response, writeWait)},
		&batches{send: func(m *feedpb.Transaction) error {
			encoded, err := proto.Marshal(m)
			messages = append(messages, encoded)
			return err
		}},
	} {
		d, run := tradesFor(t, to, trades/2)
		allocations := testing.AllocsPerRun(1, func() { // it runs twice
			d.sendRun(t.Context(), run)
			to.flush()
		})
		if each := allocations / float64(len(run)); each > 1 {
			t.Errorf("%T: %v allocations for each record", to, each)
		}
	}
	if n := bytes.Count(response.Body.Bytes(), []byte(`"quantity":"0.003"`)); n != trades || response.writes > trades/200 {
		t.Errorf("%d trades in %d writes", n, response.writes)
	}
	received := 0
	for _, encoded := range messages {
		var m feedpb.Transaction
		proto.Unmarshal(encoded, &m)
		received += len(m.GetBatch().GetTransactions())
	}
	if received != trades || len(messages) > trades/200 {
		t.Errorf("%d trades in %d messages", received, len(messages))
	}
}

func BenchmarkEventStream(b *testing.B) {
	d, run := tradesFor(b, &eventStream{Events: httpapi.NewEvents(&countingResponse{ResponseRecorder: new(httptest.ResponseRecorder)}, writeWait)}, 1000)
	b.ReportAllocs()
	for b.Loop() {
		d.sendRun(b.Context(), run)
	}
}
