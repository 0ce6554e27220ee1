//go:build linux

package countinghouse_test

import (
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/feed"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
	"github.com/countinghouse/countinghouse/lab/testkit/identitytest"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

type following = countinghouse.FollowOptions

var onlyTrades = []string{"trade"}

// expectEvents matches each event, as tail prints it, against a regular expression.
func expectEvents(t *testing.T, events []countinghouse.Event, patterns ...string) {
	t.Helper()
	var lines []string
	for _, e := range events {
		lines = append(lines, e.Type+feed.Fields(e.Detail))
	}
	if !slices.EqualFunc(lines, patterns, func(line, p string) bool { return regexp.MustCompile(p).MatchString(line) }) {
		t.Errorf("got:\n%s\nwant:\n%s", strings.Join(lines, "\n"), strings.Join(patterns, "\n"))
	}
}

func (v *venue) get(address, query, lastEventID string) (int, string) {
	v.t.Helper()
	r, err := http.NewRequestWithContext(v.t.Context(), http.MethodGet, "http://"+address+"/v1/feed?untilNow=true&"+query, nil)
	succeed(v.t, err)
	r.Header.Set("Last-Event-ID", lastEventID)
	answer, err := http.DefaultClient.Do(r)
	succeed(v.t, err)
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	succeed(v.t, err)
	return answer.StatusCode, string(body)
}

// trim drops all records so far from the shard and the journal, and returns the last one's number.
func (v *venue) trim() (through uint64) {
	v.t.Helper()
	held, err := v.Storage.Instruments(v.t.Context(), "s1", client.Replica{})
	succeed(v.t, err)
	var trims []*storagepb.StreamTrim
	for _, st := range held.Instruments {
		trims = append(trims, &storagepb.StreamTrim{Instrument: st.Instrument, ThroughSeq: st.LastSeq, Chain: st.Chain, Where: "s3://lake"})
		through = max(through, st.LastGlobalSeq)
	}
	succeed(v.t, v.Storage.Trim(v.t.Context(), "s1", trims))
	_, err = v.Storage.TrimJournal(v.t.Context(), &storagepb.JournalTrimRequest{Through: through})
	succeed(v.t, err)
	return through
}

func TestFollowSelectsAndResumes(t *testing.T) {
	v := venueOf(t, gatewaytest.Start(t, 1))
	gateway, _ := v.gateway(nil)
	v.open(3, "")
	v.trade("IF2501", 1, 2, "3921.4")
	middle := v.position()
	v.trade("IH2501", 1, 3, "2600")
	number, _, _ := strings.Cut(middle, "-")
	for _, servers := range [][]string{nil, {gateway}} {
		for i, e := range v.events(following{Servers: servers}) {
			if e.GlobalSeq != uint64(i+1) {
				t.Fatalf("event %d is %v", i+1, e.Detail)
			}
		}
		for _, after := range []string{middle, number} {
			expectEvents(t, v.events(following{Servers: servers, After: after}),
				"^order .* side=sell", "^order .* side=buy", "^trade .* price=2600.0 ", "^account_update account=1 .* short=1", "^account_update account=3 .* long=1")
		}
		expectEvents(t, v.events(following{Servers: servers, Types: onlyTrades, Instruments: []string{"IF2501"}}), "price=3921.4 .* taker_fee=27.06 .* currency=CNY")
		expectEvents(t, v.events(following{Servers: servers, Accounts: []uint64{3}}), "^account_opened", "^deposit .* amount=10000000.00", "^order", "^trade", "^account_update")
		expectEvents(t, v.events(following{Servers: servers, After: countinghouse.Now}))
		for _, after := range []string{number + "-00000000", "99999"} {
			if events, _, err := v.read(following{Servers: servers, After: after}); !errors.Is(err, countinghouse.ErrRewritten) || events != nil {
				t.Errorf("after %s: %d events, %v", after, len(events), err)
			}
		}
	}
	code, body := v.get(gateway, "after=0&types=trade", middle)
	if code != http.StatusOK || strings.Contains(body, "3921.4") || !regexp.MustCompile(`\nid: \d+-\w{8}-\w{16}\ndata: .*"price":"2600.0"`).MatchString(body) {
		t.Errorf("with Last-Event-ID: %d %s", code, body)
	}
	if code, body := v.get(gateway, "types=trade", v.position()); code != http.StatusNoContent {
		t.Errorf("an EventSource that reconnects at the end: %d %s", code, body)
	}
	for query, want := range map[string]int{
		"after=now": 200, "after=x": 400, "after=-1": 400, "after=1-2": 400, "types=trades": 400, "types=": 400, "acount=1": 400, "accounts=0": 400, "accounts=a": 400,
		"instruments=%ff": 400, "instruments=IF2510": 404, "after=99999": 409,
	} {
		if code, body := v.get(gateway, query, ""); code != want {
			t.Errorf("%s: %d %s", query, code, body)
		}
	}
}

func TestFollowHasTheEventsOfATradingDay(t *testing.T) {
	v := venueOf(t, gatewaytest.Start(t, 1))
	start, control := v.position(), pb.NewControlClient(v.Exchange)
	_, err := pb.NewOrderEntryClient(v.Exchange).Submit(t.Context(), &pb.SubmitRequest{
		Instrument: "IF2501", Account: 1, Side: pb.Side_SIDE_BUY, Offset: pb.Offset_OFFSET_OPEN, Price: "3800", TriggerPrice: "3950.2", Volume: 1, ClientOrderText: "a rather long name",
	})
	succeed(t, err)
	v.trade("IF2501", 1, 2, "3951")
	_, err = control.Settle(t.Context(), &pb.SettleRequest{Day: 20250102, Prices: map[string]string{"IF2501": "3950.4", "IC2501": "5800", "IH2501": "2660"}})
	succeed(t, err)
	_, err = control.Halt(t.Context(), &pb.HaltRequest{Instrument: "IF2501", Halt: true})
	succeed(t, err)
	_, err = pb.NewAccountsClient(v.Exchange).Withdraw(t.Context(), &pb.CashRequest{Account: 1, Money: "0.5", Durable: true})
	succeed(t, err)
	expectEvents(t, v.events(following{After: start, Instruments: []string{"IF2501", "__ACCOUNT__"}, Types: []string{"trigger", "cancel", "settlement", "trading_state", "withdrawal"}}),
		`^trigger .*"a rather long name" .* trigger=rise trigger_price=3950.2`, "^cancel .* reason=end_of_day", "^settlement day=20250102 price=3950.4 ",
		"^trading_state halted=true phase=continuous", "^withdrawal account=1 asset=CNY amount=0.50 ")
}

func TestFollowOutlivesItsGatewayAndShards(t *testing.T) {
	long.Scenario(t)
	v := venueOf(t, gatewaytest.StartApart(t))
	first, stopFirst := v.gateway(nil)
	second, _ := v.gateway(nil)
	next, stop := iter.Pull2(countinghouse.Follow(t.Context(), following{Servers: []string{first, second}, Types: onlyTrades, Log: quiet}))
	defer stop()
	for i, fail := range []func(){
		func() {},
		func() {
			v.Kill(t, "s1-0")
			succeed(t, v.Cluster.StartNode(t.Context(), "s1-0"))
		},
		func() { v.Kill(t, "s2-0") },
		stopFirst, // the second gateway cannot read the listing
	} {
		fail()
		price := fmt.Sprintf("390%d.0", i)
		v.trade("IF2501", 1, 2, price)
		tx, err, _ := next()
		if err != nil || len(tx.Events) != 1 || tx.Events[0].Trade.Price.String() != price {
			t.Fatalf("trade at %s: %+v, %v", price, tx, err)
		}
	}
}

func TestFollowAfterATrim(t *testing.T) {
	long.Scenario(t)
	v := venueOf(t, gatewaytest.StartWith(t, "BTCUSD"))
	set, err := order.ParseSet([]byte(`{currency: CNY, minor_unit: "0.01", assets: {BTC: "0.0001"}, instruments: [{name: BTCUSD, tick: "10", multiplier: "0.001",
 base: BTC, quote: USD, fees: {per: turnover, maker: "0.001", taker: "0.001"}, reference_price: "40000", price_limit: "0.5", max_order_volume: 1000}]}`))
	succeed(t, err)
	v.ListNew(t, set.Instruments[0])
	gateway, _ := v.gateway(nil)
	tradePair := func(o following) {
		t.Helper()
		v.deposit(1, "0.001", "BTC")
		v.deposit(2, "40.04", "USD")
		v.trade("BTCUSD", 1, 2, "40000")
		o.Types = []string{"deposit", "trade", "account_update"}
		expectEvents(t, v.events(o), "asset=BTC amount=0.0010 ", "asset=USD amount=40.04 ", "price=40000 .* taker_fee=0.04 .* currency=USD quantity=0.0010",
			"asset=BTC balance=0.0000 ", "asset=USD balance=0.00 ")
	}
	old := v.position()
	tradePair(following{After: old})
	last := v.position()
	oldest := strconv.FormatUint(v.trim(), 10)
	tradePair(following{After: last, Servers: []string{gateway}})
	v.trade("IF2501", 1, 2, "3921.4")
	for _, servers := range [][]string{nil, {gateway}} {
		for _, after := range []string{last, oldest, countinghouse.Oldest} {
			expectEvents(t, v.events(following{Servers: servers, After: after, Types: onlyTrades, Instruments: []string{"IF2501"}}), "price=3921.4 .* taker_fee=27.06")
		}
		for _, after := range []string{"", old, "2001-01-01"} {
			_, _, err := v.read(following{Servers: servers, After: after})
			if e, is := errors.AsType[*countinghouse.PositionError](err); !is || !errors.Is(e, countinghouse.ErrTrimmed) || e.Resume != oldest || e.Lake != "s3://lake" {
				t.Errorf("after %q: %v", after, err)
			}
		}
	}
	if code, body := v.get(gateway, "", old); code != http.StatusGone || !strings.Contains(body, "s3://lake") {
		t.Errorf("%d %s", code, body)
	}
	if _, _, err := v.read(following{After: last}); status.Code(err) != codes.FailedPrecondition {
		t.Errorf("assets that only the exchange knows: %v", err)
	}
	expectTrades(t, following{Clusters: listOf(t, entry{Name: "a", Shards: v.shards, Exchange: v.Address})}, "a:"+last, "a 3921.4", "a 40000")
}

func TestFollowLeavesOutVoidRecords(t *testing.T) {
	long.Scenario(t)
	v := venueOf(t, gatewaytest.StartSplit(t))
	before := v.position()
	var void []uint64
	v.Void(t, func() {
		for range 2 {
			r := oneLot("IF2501", 1, countinghouse.Buy, "3800")
			r.Durable = false
			got, err := v.trader.Submit(patient(t), r)
			succeed(t, err)
			void = append(void, got.GlobalSeq)
		}
	})
	v.trade("IF2501", 1, 2, "3900")
	expectEvents(t, v.events(following{After: before, Types: []string{"order"}}), "price=3900.0", "price=3900.0")
	for _, globalSeq := range append(void, void[0]-1) {
		events, _, err := v.read(following{After: fmt.Sprint(globalSeq)})
		if e, is := errors.AsType[*countinghouse.PositionError](err); !is || !errors.Is(e, countinghouse.ErrRewritten) || e.Resume != fmt.Sprint(void[0]-2) || events != nil {
			t.Errorf("after %d: %d events, %v", globalSeq, len(events), err)
		}
	}
}

func TestTradersFollowOnlyTheirOwnAccounts(t *testing.T) {
	long.Scenario(t)
	v := venueOf(t, gatewaytest.Start(t, 1))
	ca := identitytest.Authority(t, "test")
	reader := identity.Identity{Cluster: "test", Role: identity.Reader}
	alice := identity.Identity{Cluster: "test", Role: identity.Trader, Participant: "alice"}
	gateway, _ := v.gateway(identitytest.Source(t, ca, reader))
	own, _ := v.gateway(identitytest.Source(t, ca, alice))
	as := func(id identity.Identity, at, after string, accounts ...uint64) following {
		dir := identitytest.NewDir(t)
		dir.Put(identitytest.Pair(t, ca, id), identitytest.Bundle(ca))
		return following{Servers: []string{at}, TLSDir: dir.Path, After: after, Accounts: accounts}
	}
	start := v.position()
	v.open(7, "alice")
	v.open(8, "bob")
	expectEvents(t, v.events(as(alice, gateway, start)), "^account_opened account=7 participant=alice", "^deposit account=7")
	for _, trimmed := range []bool{false, true} {
		after := v.position()
		if trimmed {
			v.trim()
		}
		for _, name := range []string{"alice", "bob"} {
			_, err := pb.NewParticipantsClient(v.Exchange).SetLimits(t.Context(), &pb.SetLimitsRequest{Participant: name, OrderLots: new(map[bool]int64{false: 5, true: 6}[trimmed])})
			succeed(t, err)
		}
		v.trade("IF2501", 1, 8, "3900")
		v.trade("IF2501", 7, 8, "3901")
		for _, at := range []string{gateway, own} {
			events, position, err := v.read(as(alice, at, after))
			succeed(t, err)
			expectEvents(t, events, "^restriction participant=alice", "^order .* account=7 ",
				`^trade .* maker_account=7 maker_fee=\S+ maker_offset=\w+ currency=CNY$`, "^account_update account=7 ")
			expectEvents(t, v.events(as(alice, at, position)))
		}
		expectEvents(t, v.events(as(identity.Identity{Cluster: "test", Role: identity.Trader}, gateway, after)), " account=1 ", "maker_account=1 ", " account=1 ")
		if n := len(v.events(as(reader, gateway, after))); n != 12 {
			t.Errorf("a reader gets %d events", n)
		}
		for _, o := range []following{as(alice, gateway, after, 8), as(identity.Identity{Cluster: "test", Role: identity.Node, Shard: "s1"}, gateway, after)} {
			if _, _, err := v.read(o); status.Code(err) != codes.PermissionDenied {
				t.Errorf("accounts %v: %v", o.Accounts, err)
			}
		}
	}
}

func TestFollowShowsReduceOnlyAndCountdowns(t *testing.T) {
	v := venueOf(t, gatewaytest.Start(t, 1))
	gateway, _ := v.gateway(nil)
	v.trade("IF2501", 1, 2, "3921.4")
	start := v.position()
	answer, err := http.Post("http://"+gateway+"/v1/accounts/2/countdown", "application/json", strings.NewReader(`{"instrument": "IF2501", "timeoutMillis": 3600000}`))
	succeed(t, err)
	succeed(t, answer.Body.Close())
	_, err = pb.NewOrderEntryClient(v.Exchange).Submit(t.Context(), &pb.SubmitRequest{
		Instrument: "IF2501", Account: 2, Side: pb.Side_SIDE_SELL, Offset: pb.Offset_OFFSET_REDUCE, Price: "3940", Volume: 3, Durable: true,
	})
	succeed(t, err)
	const countdown = "^countdown account=2 scope=IF2501 .* timeout_millis=3600000"
	expectEvents(t, v.events(following{After: start}), countdown, "^order .* offset=reduce .* volume=3", "^amend .* offset=reduce .* volume=1")
	expectEvents(t, v.events(following{Types: []string{"countdown"}}), countdown)
	expectEvents(t, v.events(following{Types: []string{"restriction"}}))
}

func TestAPositionBelongsToItsHistory(t *testing.T) {
	long.Scenario(t)
	v := venueOf(t, gatewaytest.Start(t, 1))
	v.trade("IF2501", 1, 2, "3900")
	kept, abandoned := v.position(), ""
	v.Restore(t, func() {
		v.trade("IF2501", 1, 2, "3910")
		abandoned = v.position()
	})
	v.trade("IF2501", 1, 2, "3920")
	_, _, err := v.read(following{After: abandoned})
	e, is := errors.AsType[*countinghouse.PositionError](err)
	if !is || !errors.Is(e, countinghouse.ErrRewritten) {
		t.Fatalf("after %s: %v", abandoned, err)
	}
	id := strings.LastIndexByte(kept, '-')
	for _, after := range []string{e.Resume, kept, kept[:id]} { // the last as earlier releases wrote it
		expectEvents(t, v.events(following{After: after, Types: onlyTrades}), "price=3920.0")
	}
	expectEvents(t, v.events(following{After: v.position()}))
	_, _, err = v.read(following{After: kept[:id] + "-00000000000000ff"})
	if !errors.Is(err, countinghouse.ErrRewritten) || !strings.Contains(err.Error(), "belongs to history 00000000000000ff") {
		t.Errorf("after a position of another venue: %v", err)
	}
}

// Otherwise a follower that reconnects would take a branch's records for those of the history that it knows.
func TestAReadOfTheJournalEndsAtAnotherName(t *testing.T) {
	w := gatewaytest.Start(t, 1)
	w.Drain(t)
	state, err := w.Storage.ReadJournal(t.Context(), client.JournalRange{Follow: true, History: new("")}, func([]record.Record) error { return errors.New("records came") })
	if err != nil || state.GetIdentity().Name() == "" {
		t.Error(state, err)
	}
}

func TestAFirstPositionNamesItsHistory(t *testing.T) {
	long.Scenario(t)
	v, other := venueOf(t, gatewaytest.Start(t, 1)), venueOf(t, gatewaytest.Start(t, 1))
	gateway, _ := v.gateway(nil)
	other.trade("IF2501", 1, 2, "3921.4")
	end := v.position()
	number, _, _ := strings.Cut(end, "-")
	for _, isTrimmed := range []bool{false, true} {
		starts := []string{countinghouse.Now, number, end}
		if isTrimmed {
			v.trim()
			starts = append(starts, countinghouse.Oldest)
		}
		for _, after := range starts {
			_, body := v.get(gateway, "after="+after, "")
			first := regexp.MustCompile(`id: (.*)`).FindStringSubmatch(body)[1]
			if _, _, err := other.read(following{After: first}); !errors.Is(err, countinghouse.ErrRewritten) {
				t.Errorf("after %s gives %s, and another history answers %v", after, first, err)
			}
			expectEvents(t, v.events(following{After: first}))
		}
	}
}
