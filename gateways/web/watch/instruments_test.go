package watch

import (
	"context"
	"fmt"
	"log/slog"
	"testing"

	"google.golang.org/grpc"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
)

// longList is an exchange that lists C0 to C999. Only C900 has traded.
type longList struct{ grpc.ClientConnInterface }

func (longList) Invoke(_ context.Context, _ string, _, reply any, _ ...grpc.CallOption) error {
	out := reply.(*pb.InstrumentsResponse)
	for i := range 1000 {
		out.Instruments = append(out.Instruments, &pb.Instrument{Name: fmt.Sprint("C", i), Tick: "1"})
	}
	out.Instruments[900].Volume = 1
	return nil
}

func TestAPageGetsTheMostTradedAndItsOwn(t *testing.T) {
	h := New(Config{Exchange: longList{}, Log: slog.New(slog.DiscardHandler)})
	h.lookAtInstruments(t.Context())
	b := h.board.Load()
	views := b.viewsWith("C500")
	if len(views) != shownMax+1 || views[0].Name != "C500" || views[1].Name != "C0" || views[shownMax].Name != "C900" || b.count.Listed != 1000 || !h.Knows("C999") {
		t.Errorf("%v of %+v", views, b.count)
	}
}

func TestABriefStatusNamesNoInstruments(t *testing.T) {
	w := gatewaytest.Start(t, 1)
	m := w.Cluster.Members()[0]
	if st, err := w.Storage.BriefStatus(t.Context(), m.Shard, m.ID); err != nil || st.Id != m.ID || len(st.Instruments) > 0 {
		t.Error(st, err)
	}
}
