package web

import (
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/server"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/identity/author"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
	"github.com/countinghouse/countinghouse/lab/testkit/identitytest"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/recorderpb"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

var credentialNumber = regexp.MustCompile(` [0-9a-f]{16,}`)

// notesIn returns a line for each stored transaction of a stream that has notes.
func notesIn(t *testing.T, w *gatewaytest.World, stream string) (lines []string) {
	t.Helper()
	w.Drain(t)
	var transaction []*record.Record
	err := w.Storage.Scan(t.Context(), record.MustSymbol(stream), client.Range{FromSeq: 1}, client.Replica{}, func(rs []record.Record) error {
		for _, r := range rs {
			if transaction = append(transaction, &r); r.Flags&record.FlagLast == 0 {
				continue
			}
			n, what := record.ReadNotes(transaction), r.Type.String()
			switch transaction = nil; {
			case n == record.Notes{}:
				continue
			case n.Rejection != nil:
				what = strings.Join(strings.Fields(n.Rejection.String()), " ")
			case r.Type == record.TypeOrderCancel:
				what = "cancel by " + r.OrderCancel().Reason.String()
			}
			lines = append(lines, credentialNumber.ReplaceAllString(strings.Join([]string{what, n.Act.Author, n.Act.Credential, n.Act.Via, n.Act.Reason}, "|"), " N"))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return lines
}

func TestAuthorsAndRejectionsAreStored(t *testing.T) {
	w, s, ctx := gatewaytest.Start(t, 1), &secured{t: t, ca: identitytest.Authority(t, "test")}, t.Context()
	ok := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	as := func(id identity.Identity, address string, peer identity.Identity) *grpc.ClientConn {
		return dial(t, address, identitytest.Source(t, s.ca, id).Client(peer))
	}
	active := w.Serve(t, server.Options{TLS: identitytest.Source(t, s.ca, exchangeID), Pair: recorderpb.UnimplementedPairServer{}})
	partner, err := server.New(server.Options{TLS: identitytest.Source(t, s.ca, exchangeID), Partner: as(exchangeID, active, exchangeID)})
	ok(nil, err)
	l := listen(t)
	go partner.Serve(l)
	t.Cleanup(func() { partner.Stop(0) })
	s.exchange = l.Addr().String() // it forwards every call

	g, _, keys := s.keyed(operator, "operator")
	rest := func(verb, path, body string) {
		t.Helper()
		if code, text := g.call(verb, path, body, "Authorization: Bearer "+keys[0]); code != http.StatusOK {
			t.Fatal(code, text)
		}
	}
	forged := author.Attach(ctx, record.Act{Author: "the\nboss", Credential: "key 1", Via: "nobody"})
	rest("POST", "/v1/accounts", `{"account":3,"participant":"alice","reason":"新客户"}`)
	ok(pb.NewAccountsClient(as(operator, s.exchange, exchangeID)).Deposit(ctx, &pb.CashRequest{Account: 3, Amount: 9}))
	ok(pb.NewAccountsClient(as(operator, g.address, operator)).Withdraw(forged, &pb.CashRequest{Account: 3, Amount: 1}))
	ok(pb.NewAccountsClient(as(operator, active, exchangeID)).Withdraw(forged, &pb.CashRequest{Account: 3, Amount: 1}))
	ok(pb.NewParticipantsClient(as(alice, s.exchange, exchangeID)).SetTrading(ctx, &pb.SetTradingRequest{Account: 3, Trading: pb.Trading_TRADING_STOPPED}))
	ok(pb.NewParticipantsClient(as(operator, active, exchangeID)).SetLimits(ctx, &pb.SetLimitsRequest{Participant: "alice", OrderLots: new(int64(5))}))
	recorderpb.NewPairClient(as(operator, active, exchangeID)).Handover(ctx, &recorderpb.HandoverRequest{Reason: "new disk"})

	owner := pb.NewOrderEntryClient(as(nobody, s.exchange, exchangeID))
	ok(owner.Submit(ctx, &pb.SubmitRequest{Instrument: "no such", Account: 1, Side: 99, Price: "1 2", ClientOrderId: 6}))
	ok(pb.NewOrderEntryClient(as(alice, s.exchange, exchangeID)).Submit(ctx, buy(1)))
	ok(owner.Submit(ctx, buy(1)))
	ok(owner.CancelAll(ctx, &pb.CancelAllRequest{Account: 1, Reason: "not an operator's"}))
	ok(owner.Submit(ctx, buy(1)))
	rest("DELETE", "/v1/accounts/1/orders?reason=phoned", "")
	placed, err := owner.Submit(ctx, buy(1))
	ok(nil, err)
	ok(pb.NewOrderEntryClient(as(operator, s.exchange, exchangeID)).Cancel(ctx, &pb.CancelRequest{Instrument: "IF2501", Account: 1, OrderId: placed.OrderId}))
	ok(owner.Submit(ctx, buy(1)))
	s.exchange = active // a starting exchange serves no streams
	bot, _ := s.bot(operator, "operator", false)
	bot.ask("DELETE", "/fapi/v1/allOpenOrders", "symbol=IF2501")
	rest("POST", "/v1/instruments/IF2501/halt", `{"halt":true}`)
	ok(owner.Submit(ctx, buy(2)))

	for stream, want := range map[string][]string{
		record.AccountStream: {
			"AccountOpened|somebody|key N|operator, certificate N|新客户",
			"Deposit|operator|certificate N||",
			"Withdraw|operator|certificate N|operator, certificate N|",
			"Withdraw|the?boss|key 1|operator, certificate N|",
			"ParticipantState|trader|certificate N||",
			"ParticipantState|operator|certificate N||",
			"OrderNamed|operator|certificate N||asked for a handover: new disk",
			"submit malformed 1 6||||",
		},
		"IF2501": {
			"submit not-your-account IF2501 1 buy open 1 3921.4|trader/alice|||",
			"cancel by operator|somebody|key N|operator, certificate N|phoned",
			"cancel by operator|operator|certificate N||",
			"cancel by operator|bot|key N|operator, certificate N|",
			"TradingState|somebody|key N|operator, certificate N|",
			"submit trading-halted IF2501 1 buy open 2 3921.4||||",
		},
	} {
		if got := notesIn(t, w, stream); !slices.Equal(got, want) {
			t.Errorf("%s:\n%s", stream, strings.Join(got, "\n"))
		}
	}
}
