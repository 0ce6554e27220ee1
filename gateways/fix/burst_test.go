package fix

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fix/session"
	"github.com/countinghouse/countinghouse/gateways/fix/tags"
	"github.com/countinghouse/countinghouse/gateways/fix/wire"
	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/record/clientid"
)

// hasty is a client that sends several messages with one write.
type hasty struct {
	net.Conn
	t    *testing.T
	in   *wire.Reader
	sent int
}

func logOnHastily(t *testing.T, address string) *hasty { return logOnWith(t, address, "553=several|") }

func logOnWith(t *testing.T, address, fields string) *hasty {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(time.Minute))
	h := &hasty{Conn: conn, t: t, in: wire.NewReader(conn, 1<<16)}
	h.Write(h.frames("35=A|98=0|108=60|141=Y|554=secret|" + fields))
	h.next()
	return h
}

func (h *hasty) frames(messages ...string) (all []byte) {
	for _, m := range messages {
		h.sent++
		m = strings.Replace(m, "|", fmt.Sprintf("|34=%d|49=HASTY|52=%s|56=%s|", h.sent, session.Time(time.Now()), CompID), 1)
		all = append(all, wire.Frame(nil, wire.Body(strings.ReplaceAll(m, "|", "\x01")))...)
	}
	return all
}

func (h *hasty) next() wire.Message {
	h.t.Helper()
	m, err := h.in.Read()
	if err != nil {
		h.t.Fatal(err)
	}
	return m
}

// expect reads reports, by ClOrdID. Rejections do not wait for the journal, so they have an order of their own.
func (h *hasty) expect(executed, rejected string) {
	h.t.Helper()
	got := map[bool][]string{}
	for range strings.Fields(executed + " " + rejected) {
		m := h.next()
		no := m.Get(tags.ExecType) == "8"
		got[no] = append(got[no], m.Get(tags.ClOrdID))
	}
	if !slices.Equal(got[false], strings.Fields(executed)) || !slices.Equal(got[true], strings.Fields(rejected)) {
		h.t.Fatalf("executed %q and rejected %q, want %q and %q", got[false], got[true], executed, rejected)
	}
}

const buy = "35=D|1=1|55=IF2501|54=1|40=2|77=O|"

func bids(ids string) (all []string) {
	for id := range strings.FieldsSeq(ids) {
		all = append(all, buy+"38=1|44=3900|11="+id+"|")
	}
	return all
}

// brittle is an exchange whose sessions can break: they then execute three orders, and answer one.
type brittle struct {
	grpc.ClientConnInterface
	breaks         atomic.Bool
	bursts, single atomic.Int64
}

func (x *brittle) Invoke(ctx context.Context, method string, in, out any, options ...grpc.CallOption) error {
	if method == pb.OrderEntry_Submit_FullMethodName {
		x.single.Add(1)
	}
	return x.ClientConnInterface.Invoke(ctx, method, in, out, options...)
}

func (x *brittle) NewStream(ctx context.Context, d *grpc.StreamDesc, method string, options ...grpc.CallOption) (grpc.ClientStream, error) {
	stream, err := x.ClientConnInterface.NewStream(ctx, d, method, options...)
	if md, _ := metadata.FromOutgoingContext(ctx); len(md[pb.InOrderKey]) > 0 {
		if x.bursts.Add(1); x.breaks.Load() {
			stream = &brokenSession{ClientStream: stream}
		}
	}
	return stream, err
}

type brokenSession struct {
	grpc.ClientStream
	hasAnswered bool
}

func (s *brokenSession) SendMsg(m any) error {
	return s.ClientStream.SendMsg(&pb.SessionBatch{Requests: m.(*pb.SessionBatch).Requests[:3]})
}

func (s *brokenSession) RecvMsg(m any) error {
	if s.hasAnswered {
		return status.Error(codes.Unavailable, "error reading from server: EOF")
	}
	err, got := s.ClientStream.RecvMsg(m), m.(*pb.SessionAnswers)
	s.hasAnswered, got.Answers = true, got.Answers[:min(len(got.Answers), 1)]
	return err
}

func TestOrdersThatArriveTogetherAreExecutedOnceAndInOrder(t *testing.T) {
	f := start(t)
	x := &brittle{ClientConnInterface: f.options.Exchange}
	f.options.Exchange = x
	g, _ := f.serve(ports.For(t))
	h := logOnHastily(t, g.Addr().String())
	h.Write(h.frames(bids("alone")...))
	h.expect("alone", "")

	// The orders do not wait for the rest of a message.
	text := h.frames(bids("a b c torn")...)
	h.Write(text[:len(text)-20])
	h.expect("a b c", "")
	if bursts, single := x.bursts.Load(), x.single.Load(); bursts != 1 || single != 1 {
		t.Errorf("%d bursts and %d single orders, want one of each", bursts, single)
	}
	h.Write(text[len(text)-20:])
	h.expect("torn", "")

	h.Write(h.frames(slices.Concat(
		bids("d"), []string{buy + "38=1|44=3900.01|11=off-tick|"}, bids("e d"), []string{buy + "38=0.5|11=malformed|"},
		bids("f g"), []string{"35=F|1=1|55=IF2501|54=1|41=g|11=cancel|"}, bids("h"),
	)...))
	h.expect("d e f g cancel h", "off-tick d malformed")

	x.breaks.Store(true)
	h.Write(h.frames(bids("i j k l m")...))
	h.expect("i j k l m", "")
	x.breaks.Store(false)

	h.Write(h.frames(append(bids("n o"), "35=5|")...))
	for h.next().Get(tags.MsgType) != "5" {
	}
	live, err := f.entry.LiveOrders(t.Context(), &pb.LiveOrdersRequest{Account: 1})
	if !slices.EqualFunc(live.GetOrders(), strings.Fields("alone a b c torn d e f h i j k l m n o"), func(o *pb.LiveOrder, name string) bool {
		number, _ := clientid.Of(name)
		return o.ClientOrderId == number
	}) {
		t.Errorf("after the Logout, these rest: %v, %v", live, err)
	}
}
