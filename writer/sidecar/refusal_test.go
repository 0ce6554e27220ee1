package sidecar

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/feedpb"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
)

// refusalIn returns nil if the error has none.
func refusalIn(err error) *pb.Refusal {
	for _, detail := range status.Convert(err).Details() {
		if refusal, is := detail.(*pb.Refusal); is {
			return refusal
		}
	}
	return nil
}

// verdict describes an answer in the terms of its Refusal.
func verdict(_ *pb.Status, err error) string {
	r := refusalIn(err)
	switch {
	case r == nil:
		return status.Code(err).String()
	case r.Index == nil:
		return fmt.Sprintf("%s, taken %d, last %d", status.Code(err), r.Taken, r.Last)
	}
	return fmt.Sprintf("%s at %d, taken %d, last %d", status.Code(err), *r.Index, r.Taken, r.Last)
}

func TestARefusalNamesItsTransaction(t *testing.T) {
	p := must(publisherWith(t, "", "ABC=1"))
	priced := func(req *pb.PublishRequest, index int, price string) *pb.PublishRequest {
		req.Transactions[index].Events[0].GetTrade().Price = price
		return req
	}
	for _, c := range []struct {
		request *pb.PublishRequest
		want    string
	}{
		{priced(requestAfter(0, false, 1, 2, 3), 2, "x"), "InvalidArgument at 2, taken 0, last 0"},
		{priced(requestAfter(0, false, 1, 2, 3), 2, "0.5"), "InvalidArgument at 2, taken 2, last 2"},
		{priced(requestAfter(0, false, 1, 2, 3), 1, "7"), "AlreadyExists at 1, taken 1, last 2"},
		{requestAfter(0, false, 1, 3), "FailedPrecondition, taken 1, last 2"},
		{requestAfter(8, false, 9), "FailedPrecondition, taken 0, last 2"},
		{requestAfter(2, false, 4, 3), "InvalidArgument, taken 0, last 2"},
	} {
		if got := verdict(p.Publish(t.Context(), c.request)); got != c.want {
			t.Errorf("%v: %s, want %s", c.request, got, c.want)
		}
	}
	_, err := p.Publish(t.Context(), priced(requestAfter(2, false, 3), 0, "x"))
	if r := refusalIn(err); !strings.HasPrefix(r.GetCause(), "event 0: price") || r.GetRun() != p.run {
		t.Errorf("%v: %v", err, r)
	}
}

func TestARefusalNamesATransactionThatCannotBeDecoded(t *testing.T) {
	request := requestAfter(0, false, 1, 2, 3)
	request.Engine, request.Transactions[1].Events[0].Instrument = "spot", "text"
	spoiled := func(text string) []byte {
		return bytes.Replace(must(proto.Marshal(request)), []byte(text), []byte("\xff\xff\xff\xff"), 1)
	}
	d := new(decoder)
	for _, c := range []struct {
		arrival
		want string
	}{
		{arrival{format: inProtobuf, bytes: spoiled("text")}, "InvalidArgument at 1, taken 0, last 0"},
		{arrival{format: inProtobuf, bytes: spoiled("spot")}, "InvalidArgument"},
		{arrival{format: inJSON, bytes: []byte(`{"transactions": [{}, {"sequence": -1}, {}]}`)}, "InvalidArgument at 1, taken 0, last 0"},
		{arrival{format: inJSON, bytes: []byte(`{"durabel": true}`)}, "InvalidArgument"},
		{arrival{format: inJSON, bytes: []byte(`{"transactions": [{}], "durabel": true}`)}, "InvalidArgument"},
	} {
		if got := verdict(nil, d.take(c.arrival, new(pb.PublishRequest))); got != c.want {
			t.Errorf("%q: %s, want %s", c.bytes, got, c.want)
		}
	}
}

func TestARequestForAnotherRunIsRefused(t *testing.T) {
	first := must(publisherWith(t, "", "ABC=1"))
	request := requestAfter(1, false, 2)
	request.Run = must(first.Publish(t.Context(), requestAfter(0, true, 1))).Run
	next := must(publisherWith(t, first.writer.Shards()))
	const want = "FailedPrecondition, taken 0, last 1"
	if got := verdict(next.List(t.Context(), &pb.ListRequest{Run: request.Run})); got != want {
		t.Errorf("List: %s", got)
	}
	_, err := next.Publish(t.Context(), request)
	if got := verdict(nil, err); got != want {
		t.Fatalf("Publish: %s", got)
	}
	request.Run = refusalIn(err).Run
	must(next.Publish(t.Context(), request))
}

func TestAnEqualTransactionOfAnotherAuthorIsAConflict(t *testing.T) {
	p := must(publisherWith(t, "", "ABC=1"))
	for _, c := range []struct {
		author uint64
		number int
		want   codes.Code
	}{
		{7, 1, codes.OK}, {8, 1, codes.AlreadyExists}, {8, 2, codes.OK}, {0, 3, codes.OK},
		{7, 1, codes.OK}, {7, 2, codes.AlreadyExists}, {7, 3, codes.AlreadyExists}, {0, 2, codes.OK},
	} {
		request := requestAfter(uint64(c.number-1), false, c.number)
		request.Author = c.author
		if _, err := p.Publish(t.Context(), request); status.Code(err) != c.want {
			t.Errorf("number %d of %d: %v, want %s", c.number, c.author, err, c.want)
		}
	}
}

func TestOldAuthorsAreForgotten(t *testing.T) {
	var a authors
	const last = 2 * spansMax
	for n := uint64(1); n <= last; n++ {
		a.add(n, n)
	}
	if len(a.spans) > spansMax || a.isOthers(1, 2) || !a.isOthers(last-1, last) {
		t.Errorf("%d spans, from %v on", len(a.spans), a.spans[0])
	}
}

func TestTheTimeOfACallIsStoredAndNotCompared(t *testing.T) {
	r := newRig(t)
	const past = 1_700_000_000_000_000_001
	for _, c := range []struct {
		number int
		at     int64
	}{{1, past}, {1, past + 1}, {2, time.Now().Add(time.Hour).UnixNano()}} {
		request := requestAfter(uint64(c.number-1), true, c.number)
		request.Transactions[0].CallTime = c.at
		must(pb.NewSidecarClient(r.dial(engine)).Publish(t.Context(), request))
	}
	stream := must(feedpb.NewFeedClient(r.dial(engine)).Follow(t.Context(), &feedpb.FollowRequest{Types: []string{"trade"}, UntilNow: true}))
	var times []int64
	for len(times) < 2 {
		for _, e := range must(stream.Recv()).Events {
			times = append(times, e.Time)
		}
	}
	if times[0] != past || times[1] > time.Now().UnixNano() {
		t.Errorf("the times are %d", times)
	}
}
