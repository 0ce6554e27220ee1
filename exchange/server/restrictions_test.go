package server

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/exchange"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/recorder/lease"
)

// storeAtOnce makes records durable as soon as somebody waits for them.
func (f *fixture) storeAtOnce() {
	go func() {
		for range f.x.arrived {
			f.x.release(nil)
		}
	}()
}

// An operator can stop any participant or account. A participant can stop itself and its own accounts. Only
// an operator can lift an operator's stop.
func TestSetTrading(t *testing.T) {
	f := start(t, Options{})
	f.storeAtOnce()
	_, as := secured(t, f)
	const mine, also, other = 11, 12, 13
	for account, participant := range map[uint64]string{mine: "acme", also: "acme", other: "beta"} {
		if _, err := f.money.OpenAccount(t.Context(), &pb.OpenAccountRequest{Account: account, Participant: participant}); err != nil {
			t.Fatal(err)
		}
		if _, err := f.money.Deposit(t.Context(), &pb.CashRequest{Account: account, Amount: funds}); err != nil {
			t.Fatal(err)
		}
	}
	operator, acme, beta := as(identity.Operator, ""), as(identity.Trader, "acme"), as(identity.Trader, "beta")
	entry := pb.NewOrderEntryClient(acme)
	order := func(account uint64) string {
		out, err := entry.Submit(t.Context(), &pb.SubmitRequest{Instrument: "IF2501", Account: account, Side: pb.Side_SIDE_BUY, Offset: pb.Offset_OFFSET_OPEN, Price: middle, Volume: 1})
		if err != nil {
			t.Fatal(err)
		}
		return out.RejectReason
	}
	set := func(conn *grpc.ClientConn, participant string, account uint64, trading pb.Trading) string {
		out, err := pb.NewParticipantsClient(conn).SetTrading(t.Context(), &pb.SetTradingRequest{Participant: participant, Account: account, Trading: trading})
		if err != nil {
			return status.Convert(err).Message()
		}
		if !out.Durable {
			t.Errorf("not durable: %v", out)
		}
		return fmt.Sprintf("own %d operator %d canceled %d", out.Restriction.Own, out.Restriction.Operator, out.Canceled)
	}
	const allowed, closing, stopped = pb.Trading_TRADING_ALLOWED, pb.Trading_TRADING_CLOSING_ONLY, pb.Trading_TRADING_STOPPED
	for i, step := range []struct{ got, want string }{
		{order(mine), ""},
		{order(also), ""},
		{set(operator, "acme", 0, stopped), "own 1 operator 3 canceled 2"},
		{order(mine), "stopped-by-operator"},
		{set(acme, "acme", 0, allowed), "stopped-by-operator"},
		{set(operator, "", mine, allowed), "stopped-by-operator: account 11 is updated, but its participant is stopped"},
		{order(mine), "stopped-by-operator"},
		{set(operator, "acme", 0, allowed), "own 1 operator 1 canceled 0"},
		{order(mine), ""},
		{order(also), ""},
		{set(acme, "", mine, closing), "own 2 operator 1 canceled 1"},
		{order(mine), "stopped-by-participant"},
		{order(also), ""},
		{set(operator, "", mine, allowed), "own 1 operator 1 canceled 0"},
		{order(mine), ""},
		{set(beta, "acme", 0, stopped), "not-your-account"},
		{set(beta, "", mine, stopped), "not-your-account"},
		{set(operator, "nobody", 0, stopped), "unknown-participant"},
		{set(operator, "", 99, stopped), "unknown-account"},
		{set(operator, "", 0, stopped), "participant, account: both are missing"},
		{set(operator, "acme", mine, stopped), "participant, account: both are set"},
		{set(operator, "acme", 0, 0), "trading: TRADING_UNSPECIFIED; use"},
		{set(beta, "", other, stopped), "own 3 operator 1 canceled 0"},
	} {
		if !strings.Contains(step.got, step.want) || step.want == "" && step.got != "" {
			t.Errorf("step %d: got %q, want %q", i, step.got, step.want)
		}
	}

	for conn, want := range map[*grpc.ClientConn]int{operator: 1, beta: 1, acme: 0} {
		out, err := pb.NewParticipantsClient(conn).Restrictions(t.Context(), &pb.RestrictionsRequest{})
		if err != nil || len(out.Restrictions) != want {
			t.Errorf("restrictions: %v, %v; want %d", out, err, want)
		}
	}
	for _, ask := range []struct {
		conn *grpc.ClientConn
		of   string
		want string
	}{
		{operator, "", "acme 0 (2 accounts), beta 0 (1 accounts),  13 (0 accounts)"},
		{operator, "acme", "acme 0 (2 accounts),  11 (0 accounts),  12 (0 accounts)"},
		{acme, "", "acme 0 (2 accounts),  11 (0 accounts),  12 (0 accounts)"},
		{acme, "beta", ""},
	} {
		out, err := pb.NewParticipantsClient(ask.conn).Restrictions(t.Context(), &pb.RestrictionsRequest{Participant: ask.of, All: true})
		var got []string
		for _, r := range out.GetRestrictions() {
			got = append(got, fmt.Sprintf("%s %d (%d accounts)", r.Participant, r.Account, r.Accounts))
		}
		if text := strings.Join(got, ", "); err != nil || text != ask.want {
			t.Errorf("all of %q: %s, %v; want %s", ask.of, text, err, ask.want)
		}
	}
	if a, err := f.money.Account(t.Context(), &pb.AccountRequest{Account: other}); err != nil || a.Trading != stopped {
		t.Errorf("the account: %v, %v", a, err)
	}
}

// A participant over its rate limit is told so, can still cancel, and does not slow others. The limit survives a
// takeover.
func TestSetLimits(t *testing.T) {
	f := start(t, Options{})
	f.storeAtOnce()
	s, as := secured(t, f)
	for account, participant := range map[uint64]string{11: "acme", 12: "acme", 13: "beta"} {
		if _, err := f.money.OpenAccount(t.Context(), &pb.OpenAccountRequest{Account: account, Participant: participant}); err != nil {
			t.Fatal(err)
		}
		if _, err := f.money.Deposit(t.Context(), &pb.CashRequest{Account: account, Amount: funds}); err != nil {
			t.Fatal(err)
		}
	}
	operator := pb.NewParticipantsClient(as(identity.Operator, ""))
	set := func(r *pb.SetLimitsRequest) *pb.Restriction {
		t.Helper()
		r.Participant = "acme"
		out, err := operator.SetLimits(t.Context(), r)
		if err != nil || !out.Durable {
			t.Fatal(out, err)
		}
		return out.Restriction
	}
	acmeConn := as(identity.Trader, "acme")
	acme, beta := pb.NewOrderEntryClient(acmeConn), pb.NewOrderEntryClient(as(identity.Trader, "beta"))
	order := func(entry pb.OrderEntryClient, account uint64, volume int64) *pb.OrderResponse {
		t.Helper()
		out, err := entry.Submit(t.Context(), &pb.SubmitRequest{Instrument: "IF2501", Account: account, ClientOrderId: uint64(time.Now().UnixNano()), Side: pb.Side_SIDE_BUY, Offset: pb.Offset_OFFSET_OPEN, Price: "3900.0", Volume: volume})
		if err != nil {
			t.Fatal(err)
		}
		return out
	}

	set(&pb.SetLimitsRequest{OrderLots: new(int64(2))})
	if out := order(acme, 11, 3); out.RejectReason != "order-lots" || !strings.Contains(out.Message, ": 3 needed, 2 available") {
		t.Errorf("too many lots: %v", out)
	}
	if now := set(&pb.SetLimitsRequest{OrderValue: new("2000000.00")}); now.OrderLots != 2 || now.OrderValue != "2000000.00" {
		t.Errorf("in force: %v", now)
	}
	if out := order(acme, 11, 2); out.RejectReason != "order-value" || !strings.Contains(out.Message, ": 2,340,000.00 needed, 2,000,000.00 available") {
		t.Errorf("worth too much: %v", out)
	}
	first := order(acme, 11, 1)
	if first.RejectReason != "" || order(beta, 13, 3).RejectReason != "" {
		t.Errorf("within the limits: %v", first)
	}

	set(&pb.SetLimitsRequest{Margin: new("200000.00")})
	if out := order(acme, 12, 1); out.RejectReason != "credit-limit" || !strings.Contains(out.Message, ": 140,400.00 needed, 59,600.00 available") {
		t.Errorf("beyond the credit: %v", out)
	}
	if now := set(&pb.SetLimitsRequest{Margin: new("0")}); now.Margin != "" {
		t.Errorf("without a limit: %v", now)
	}

	const most = 3
	flood := func() (taken, may int, refused *pb.OrderResponse) {
		t.Helper()
		began := time.Now()
		for i := range 100 {
			out := order(acme, 11+uint64(i%2), 1)
			if out.RejectReason == "" {
				taken++
			} else {
				refused = out
			}
		}
		return taken, most + 1 + int(most*time.Since(began).Seconds()), refused
	}
	set(&pb.SetLimitsRequest{Requests: new(uint32(most))})
	for _, when := range []string{"at first", "after a takeover"} {
		before := f.x.Stats().Outbox.Published
		taken, may, refused := flood()
		if taken < most || taken > may || refused.GetRejectReason() != "too-many-requests" || !strings.Contains(refused.Message, "acme may send 3 orders and amends a second") || refused.ClientOrderId == 0 {
			t.Errorf("%s: %d were taken; %v", when, taken, refused)
		}
		if got := f.x.Stats().Outbox.Published - before; got != uint64(taken) {
			t.Errorf("%s: %d orders led to %d records", when, taken, got)
		}
		if err := s.Start(f.x); err != nil {
			t.Fatal(err)
		}
	}
	for account, what := range map[uint64]string{13: "another participant's account", 99: "an account that is not open"} {
		refusals := map[string]int{}
		for range 100 {
			refusals[order(acme, account, 1).RejectReason]++
		}
		if refusals["too-many-requests"] < 50 {
			t.Errorf("a flood for %s: %v", what, refusals)
		}
	}
	if out, err := acme.Cancel(t.Context(), &pb.CancelRequest{Instrument: "IF2501", Account: 11, OrderId: first.OrderId}); err != nil || out.RejectReason != "" {
		t.Errorf("a cancel: %v, %v", out, err)
	}
	asked, began := map[codes.Code]int{}, time.Now()
	for range 20 * most {
		_, err := pb.NewAccountsClient(acmeConn).Account(t.Context(), &pb.AccountRequest{Account: 11})
		asked[status.Code(err)]++
	}
	may := 10*most + 1 + int(10*most*time.Since(began).Seconds()) // the allowance grows while the queries run
	if ok := asked[codes.OK]; ok < 10*most || ok > may || ok+asked[codes.ResourceExhausted] != 20*most {
		t.Errorf("queries: %v", asked)
	}
	toggles := map[string]int{}
	for i := range 40 {
		_, err := pb.NewParticipantsClient(acmeConn).SetTrading(t.Context(), &pb.SetTradingRequest{Participant: "acme", Trading: pb.Trading_TRADING_STOPPED - pb.Trading(i%2*2)})
		toggles[fmt.Sprint(i%2, status.Code(err))]++
	}
	if toggles["0 OK"] != 20 || toggles["1 ResourceExhausted"] < 10 {
		t.Errorf("stops and resumptions: %v", toggles)
	}
	if out := order(beta, 13, 1); out.RejectReason != "" {
		t.Errorf("another participant: %v", out)
	}
	if _, err := operator.SetLimits(t.Context(), &pb.SetLimitsRequest{Participant: "acme", OrderValue: new("much")}); !strings.Contains(fmt.Sprint(err), "order_value") {
		t.Errorf("no amount: %v", err)
	}
}

// During a takeover a request is retried until one exchange accepts it. The other must not count the retries against
// the rate limit.
func TestPaceDuringTakeover(t *testing.T) {
	lease := new(lease.Lease)
	lease.Extend(time.Now().Add(time.Hour))
	f := startEmpty(t, Options{}, func(c *exchange.Config) { c.Lease = lease })
	f.storeAtOnce()
	if _, err := f.money.OpenAccount(t.Context(), &pb.OpenAccountRequest{Account: 1, Participant: "acme"}); err != nil {
		t.Fatal(err)
	}
	if _, err := pb.NewParticipantsClient(f.conn).SetLimits(t.Context(), &pb.SetLimitsRequest{Participant: "acme", Requests: new(uint32(1))}); err != nil {
		t.Fatal(err)
	}
	lease.End()
	for range 10 {
		if out := f.submit(t, buy()); out.RejectReason != "unavailable" {
			t.Fatalf("%v", out)
		}
	}
}

// While storage is down, the waits for durability do not pile up beyond DurableWaitsMax.
func TestRestrictionsWaitBounded(t *testing.T) {
	f := start(t, Options{DurableWaitsMax: 1})
	for range 3 {
		out, err := pb.NewParticipantsClient(f.conn).SetTrading(t.Context(), &pb.SetTradingRequest{Account: 1, Trading: pb.Trading_TRADING_STOPPED})
		if err != nil || out.Durable {
			t.Fatal(out, err)
		}
	}
	f.x.mu.Lock()
	if n := len(f.x.waiting); n != 1 {
		t.Errorf("%d wait", n)
	}
	f.x.mu.Unlock()
	f.x.release(nil)
	f.storeAtOnce()
	if out, err := pb.NewParticipantsClient(f.conn).SetTrading(t.Context(), &pb.SetTradingRequest{Account: 1, Trading: pb.Trading_TRADING_ALLOWED}); err != nil || !out.Durable {
		t.Error(out, err)
	}
}
