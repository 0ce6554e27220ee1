package sidecar

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/record"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
)

// send publishes the next transaction. Its events are in the sidecar's JSON, and have the instrument X if they need one.
func (r *rig) send(events ...string) error {
	req := &pb.PublishRequest{}
	text := fmt.Sprintf(`{"durable": true, "transactions": [{"sequence": %d, "events": [{"instrument": "X", %s}]}]}`, r.writer.Sequence()+1, strings.Join(events, `}, {"instrument": "X", `))
	must(0, new(decoder).read(inJSON, []byte(text), req))
	_, err := Publisher(r.writer).Publish(r.t.Context(), req)
	return err
}

func (r *rig) mustRefuse(event, cause string) {
	r.t.Helper()
	if err := r.send(event); status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), cause) {
		r.t.Errorf("%s: got %v, want %s", event, err, cause)
	}
}

func (r *rig) events(as identity.Identity, req *feedpb.FollowRequest) (all []*feedpb.Event) {
	for _, t := range r.stored(as, req) {
		for _, e := range t.Events {
			if e.Type != "listing" {
				all = append(all, e)
			}
		}
	}
	return all
}

func typesOf(events []*feedpb.Event) string {
	var types []string
	for _, e := range events {
		types = append(types, e.Type)
	}
	return strings.Join(types, " ")
}

func (r *rig) get(path string) string {
	config := r.certificate(engine).ClientConfig(engine)
	config.NextProtos = nil
	answer, err := (&http.Client{Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}).Get("https://" + r.httpOn.Addr().String() + path)
	must(0, err)
	defer answer.Body.Close()
	return string(must(io.ReadAll(answer.Body)))
}

const tenAtOne = `"price": "1", "quantity": "10"`

func TestJSONTellsAZeroFromNothing(t *testing.T) {
	r := newRig(t)
	must(0, r.send(`"trade": {"tradeId": 1, `+tenAtOne+`}`, `"accountUpdate": {"account": 7, "long": 0}`, `"delisting": {}`))
	text := r.get("/v1/feed?untilNow=true&types=trade,account_update,trading_state")
	for part, isWanted := range map[string]bool{`"long":"0"`: true, `"type":"delisting"`: true, `"short"`: false, `"longToday"`: false, `"volume"`: false, "USD": false, "XXX": false, "0.00": false} {
		if strings.Contains(text, part) != isWanted {
			t.Errorf("%s: want %t in %s", part, isWanted, text)
		}
	}
}

func TestASideIsNeverGuessed(t *testing.T) {
	r := newRig(t)
	const both = `"trade": {"tradeId": 1, "takerAccount": 7, "makerAccountText": "bob", ` + tenAtOne
	r.mustRefuse(both+`}`, "taker_side is missing")
	r.mustRefuse(both+`, "takerSide": "buy", "noTaker": true}`, "more than one of taker_side")
	must(0, r.send(both+`, "noTaker": true}`, both+`, "takerSideUnknown": true}`, `"trade": {"tradeId": 1, "takerAccount": 7, `+tenAtOne+`}`))
	var sides []feedpb.Side
	for _, f := range must(feedpb.NewLookupsClient(r.dial(engine)).Fills(t.Context(), &feedpb.FillsRequest{Account: 7})).Found {
		sides = append(sides, f.Side)
	}
	if got := fmt.Sprint(sides); got != "[SIDE_UNSPECIFIED SIDE_UNSPECIFIED SIDE_SELL]" {
		t.Error(got)
	}
}

func TestEitherFormOfAnIDFindsItsEvents(t *testing.T) {
	r := newRig(t)
	lookups := feedpb.NewLookupsClient(r.dial(engine))
	fills := func() int {
		return len(must(lookups.Fills(t.Context(), &feedpb.FillsRequest{AccountText: "alice"})).Found)
	}
	for i, account := range []string{`"takerAccountText": "alice"`, `"takerAccount": 7, "takerAccountText": "alice"`, `"takerAccountText": "alice"`, `"takerAccount": 7`} {
		must(0, r.send(fmt.Sprintf(`"trade": {"tradeId": %d, "tradeText": "t%[1]d", %s, %s}`, i+1, account, tenAtOne)))
		if got := fills(); got != i+1 {
			t.Errorf("alice has %d fills of %d", got, i+1)
		}
	}
	for _, req := range []*feedpb.FollowRequest{{AccountTexts: []string{"alice"}}, {Accounts: []uint64{7}}} {
		if got := r.events(engine, req); len(got) != 4 {
			t.Errorf("%v has %d trades of 4", req, len(got))
		}
	}
	if page := must(lookups.Trades(t.Context(), &feedpb.TradesRequest{TradeText: "t2"})); len(page.Found) != 1 || page.Omission != "" {
		t.Error(page)
	}
	r.mustRefuse(`"bust": {"tradeText": "t2", `+tenAtOne+`}`, "with the number 2")

	must(0, r.send(`"order": {"orderText": "plain", "side": "buy"}`, `"order": {"orderId": 5, "orderText": "o", "clientOrderId": 6, "clientOrderText": "c", "side": "buy"}`))
	r.mustRefuse(`"cancel": {"orderText": "o"}`, "with the number 5")
	r.mustRefuse(`"cancel": {"orderId": 5, "clientOrderText": "c"}`, "with the number 6")
	must(0, r.send(`"cancel": {"orderText": "plain"}`, `"accountOpened": {"accountText": "bob", "participant": "desk"}`))
	r.mustRefuse(`"deposit": {"account": 8, "accountText": "bob", "amount": "1"}`, "opened without a number")

	must(0, r.send(`"deposit": {"account": 9, "accountText": "alice", "amount": "1"}`))
	r.mustRefuse(`"deposit": {"accountText": "alice", "amount": "1"}`, "several numbers")
	if _, err := lookups.Fills(t.Context(), &feedpb.FillsRequest{AccountText: "alice"}); status.Code(err) != codes.FailedPrecondition {
		t.Error(err)
	}
	if got := r.events(engine, &feedpb.FollowRequest{Accounts: []uint64{record.TextID("alice")}, Types: []string{"deposit"}}); len(got) != 1 {
		t.Errorf("alice has the deposits %v", got)
	}
}

func TestATextAloneJoinsTheNumberThatItGetsLater(t *testing.T) {
	r := newRig(t)
	must(0, r.send(`"accountOpened": {"account": 7, "participant": "desk"}`, `"accountOpened": {"account": 8, "participant": "other"}`,
		`"order": {"orderText": "o", "side": "buy", "accountText": "alice"}`, `"trade": {"tradeText": "t", "takerAccountText": "alice", `+tenAtOne+`}`))
	must(0, r.send(`"deposit": {"account": 7, "accountText": "alice", "amount": "1"}`))
	must(0, r.send(`"cancel": {"orderId": 5, "orderText": "o"}`, `"bust": {"tradeId": 1, "tradeText": "t", `+tenAtOne+`}`))
	desk, other := identity.Identity{Role: identity.Trader, Participant: "desk"}, identity.Identity{Role: identity.Trader, Participant: "other"}
	for _, as := range []identity.Identity{engine, desk} {
		got := r.events(as, &feedpb.FollowRequest{Accounts: []uint64{7}})
		if typesOf(got) != "account_opened order trade deposit cancel bust" || got[5].Undoes != got[2].GlobalSeq {
			t.Errorf("%s gets %v", as.Role, got)
		}
		lookups := feedpb.NewLookupsClient(r.dial(as))
		if page := must(lookups.Fills(t.Context(), &feedpb.FillsRequest{Account: 7})); len(page.Found) != 1 || page.Found[0].Bust == nil || page.Omission != "" {
			t.Errorf("%s finds the fills %v", as.Role, page)
		}
		if page := must(lookups.OrderEvents(t.Context(), &feedpb.OrderEventsRequest{OrderId: 5})); len(page.Found) != 2 || page.Omission != "" {
			t.Errorf("%s finds the events %v", as.Role, page)
		}
	}
	if got := r.events(other, new(feedpb.FollowRequest)); typesOf(got) != "account_opened" {
		t.Errorf("a stranger gets %v", got)
	}
}

func TestABustSaysWhatItUndoes(t *testing.T) {
	r := newRig(t)
	const deal, part = `{"tradeId": 1, ` + tenAtOne + `}`, `{"tradeId": 1, "price": "1", "quantity": "4"}`
	must(0, r.send(`"trade": `+deal, `"trade": `+deal, `"bust": `+part, `"bust": `+deal, `"bust": `+deal, `"bust": `+deal, `"bust": {"tradeId": 2, `+tenAtOne+`}`))
	followed := r.events(engine, new(feedpb.FollowRequest))
	want := map[uint64]uint64{followed[3].GlobalSeq: followed[1].GlobalSeq, followed[4].GlobalSeq: followed[0].GlobalSeq}
	for _, f := range must(feedpb.NewLookupsClient(r.dial(engine)).Trades(t.Context(), &feedpb.TradesRequest{TradeId: 1})).Found {
		followed = append(followed, f.Event)
	}
	for _, e := range followed {
		trade := want[e.GlobalSeq]
		if e.Type == "bust" && (e.Undoes != trade || e.UndoesNothing != (trade == 0)) {
			t.Errorf("%v must undo %d", e, trade)
		}
	}
}

func TestAnEventWithoutAnAccountReachesItsOwner(t *testing.T) {
	r := newRig(t)
	must(0, r.send(`"accountOpened": {"account": 7, "participant": "desk"}`, `"accountOpened": {"account": 9, "participant": "other"}`,
		`"trade": {"tradeId": 1, "takerSide": "buy", "takerAccount": 7, "makerAccount": 8, `+tenAtOne+`}`, `"order": {"orderId": 5, "side": "buy", "account": 7}`,
		`"rejection": {"orderId": 5, "account": 9}`, `"order": {"orderId": 6, "side": "buy", "account": 8}`))
	begin := fmt.Sprint(r.writer.Stats().Published)
	must(0, r.send(`"bust": {"tradeId": 1, "takerFee": "1", "makerFee": "2", `+tenAtOne+`}`, `"trigger": {"orderId": 5}`, `"cancel": {"orderId": 6}`, `"cancel": {"orderId": 5}`,
		`"order": {"orderId": 5, "side": "buy"}`, `"cancel": {"orderId": 5}`, `"order": {"orderId": 6, "side": "buy", "account": 7}`, `"amend": {"orderId": 6}`))
	desk, other := identity.Identity{Role: identity.Trader, Participant: "desk"}, identity.Identity{Role: identity.Trader, Participant: "other"}
	own := r.events(desk, &feedpb.FollowRequest{After: begin})
	const want = "bust trigger cancel order amend"
	if got := typesOf(own); got != want || own[0].GetBust().TakerFee != "1.00" || own[0].GetBust().MakerFee != "" {
		t.Errorf("the trader gets %v", own)
	}
	if got := typesOf(r.events(engine, &feedpb.FollowRequest{After: begin, Accounts: []uint64{7}})); got != want {
		t.Errorf("the account's follower gets %s", got)
	}
	if got := r.events(other, &feedpb.FollowRequest{After: begin}); len(got) > 0 {
		t.Errorf("a stranger gets %v", got)
	}
	if page := must(feedpb.NewLookupsClient(r.dial(desk)).OrderEvents(t.Context(), &feedpb.OrderEventsRequest{OrderId: 5})); len(page.Found) != 3 {
		t.Errorf("the trader finds %v", page)
	}
}

func TestAFilterFindsANameWithAComma(t *testing.T) {
	r := newRig(t)
	r.publish(engine, `{"transactions": [{"sequence": 1, "events": [
		{"instrument": "Rain in Oslo, May 3", "trade": {"tradeId": 1, "takerAccountText": "Doe,J", `+tenAtOne+`}},
		{"instrument": "X", "trade": {"tradeId": 2, "takerAccountText": "Doe", `+tenAtOne+`}}]}]}`, codes.OK)
	for query, want := range map[string]int{
		"instruments=Rain%20in%20Oslo%2C%20May%203": 1, "instruments=X,Rain+in+Oslo,+May+3": 2, "instrument=Rain+in+Oslo,+May+3": 1, "accountText=Doe,J": 1, "accountTexts=Doe,J": 2,
	} {
		if text := r.get("/v1/feed?untilNow=true&" + query); strings.Count(text, `"type":"trade"`) != want {
			t.Errorf("%s: %s", query, text)
		}
	}
}

func TestARequestWithoutTheNameIsRefused(t *testing.T) {
	r := newRig(t)
	r.publish(engine, `{"engine": "spot", "transactions": [`+numbered(1)+`]}`, codes.OK)
	calls := Publisher(r.writer)
	_, ofList := calls.List(t.Context(), &pb.ListRequest{Listings: []*pb.Listing{{Instrument: "Y"}}})
	for _, err := range []error{r.send(`"other": {"kind": "k"}`), ofList} {
		if status.Code(err) != codes.PermissionDenied || !strings.Contains(err.Error(), `"spot"`) {
			t.Error(err)
		}
	}
	if got := must(calls.GetStatus(t.Context(), new(pb.StatusRequest))); got.Engine != "spot" || got.Sequence != 1 {
		t.Error(got)
	}
}
