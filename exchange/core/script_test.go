package core

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange/calendar"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/record"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the expectations in testdata")

// TestScripts runs testdata/*.txt. A script has blocks of commands, each followed by a
// line of dashes, the answers and the published records, without fields that are zero.
// An exchange rebuilt from these records must equal the one that ran.
func TestScripts(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no scripts: %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) { runScript(t, file) })
	}
}

func runScript(t *testing.T, file string) {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	s := newScript(t)
	var out strings.Builder
	for block := range strings.SplitSeq(strings.TrimRight(string(text), "\n"), "\n\n") {
		commands, _, _ := strings.Cut(block, "\n----")
		out.WriteString(commands + "\n----\n")
		for line := range strings.SplitSeq(commands, "\n") {
			if line != "" && line[0] != '#' {
				out.WriteString(s.run(strings.Fields(line)))
			}
		}
		out.WriteString("\n")
	}
	got := strings.TrimRight(out.String(), "\n") + "\n"
	if *rewrite {
		if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if got != string(text) {
		t.Errorf("%s differs; after a look at it, rewrite with -rewrite:\n%s", file, firstDifference(string(text), got))
	}
	s.checkReplay()
}

func firstDifference(want, got string) string {
	w, g := strings.Split(want, "\n"), strings.Split(got, "\n")
	for i := range min(len(w), len(g)) {
		if w[i] != g[i] {
			return fmt.Sprintf("line %d\n want: %s\n  got: %s", i+1, w[i], g[i])
		}
	}
	return fmt.Sprintf("want %d lines, got %d", len(w), len(g))
}

type script struct {
	t    *testing.T
	e    *Exchange
	sink *narrowSink
	seen int
	now  int64
	name string // text of the current line's client id

	elapsed time.Duration // the clock of countdowns
}

// narrowSink is a sink in memory with limited room. room is the maximum number of
// records in one transaction. last is the global sequence number of the last record
// that fits, 0 for no limit.
type narrowSink struct {
	*gateway.Memory
	room int
	last uint64
	left int // of the last reservation
}

func (s *narrowSink) Reserve(n int) bool {
	fits := n <= s.room && (s.last == 0 || s.Published()+uint64(n) <= s.last) && s.Memory.Reserve(n)
	if fits {
		s.left = n
	}
	return fits
}

// Next is as strict as the outbox, which has no slot beyond those reserved.
func (s *narrowSink) Next() *record.Record {
	if s.left--; s.left < 0 {
		panic("a transaction writes more records than it has reserved")
	}
	return s.Memory.Next()
}

func newScript(t *testing.T) *script {
	sink := &narrowSink{Memory: gateway.NewMemory(1<<14, 0), room: 1 << 14}
	return &script{t: t, e: New(gateway.New(sink, gateway.Options{HeadroomRecords: 4})), sink: sink}
}

// ownID strips the client's id from a line: #7, #7! for a resent order, or #7:name.
func (s *script) ownID(f []string) (rest []string, id uint64, resend bool) {
	s.name = ""
	text, is := strings.CutPrefix(f[len(f)-1], "#")
	if !is {
		return f, 0, false
	}
	text, resend = strings.CutSuffix(text, "!")
	text, s.name, _ = strings.Cut(text, ":")
	return f[:len(f)-1], num[uint64](s.t, text), resend
}

func (s *script) run(f []string) string {
	if f[0] == "desk" { // an operator's request
		var out string
		s.e.As(nil, true, func() { out = s.run(f[1:]) })
		return out
	}
	s.now++
	f, own, resend := s.ownID(f)
	var answer string
	switch f[0] {
	case "list":
		answer = s.list(f[1], f[2:])
	case "open": // open 1 [acme]
		of := record.Symbol{}
		if len(f) > 2 {
			of = symbol(s.t, f[2])
		}
		answer = receipt(s.e.OpenAccountOf(s.now, num[uint64](s.t, f[1]), of))
	case "own", "operator":
		answer = s.restrict(f)
	case "limit":
		answer = s.limit(f)
	case "deposit":
		answer = receipt(s.e.Deposit(s.now, num[uint64](s.t, f[1]), num[int64](s.t, f[2]), own))
	case "withdraw":
		answer = receipt(s.e.Withdraw(s.now, num[uint64](s.t, f[1]), num[int64](s.t, f[2]), own))
	case "deposit-lots", "withdraw-lots":
		typ := map[string]record.Type{"deposit-lots": record.TypeDeposit, "withdraw-lots": record.TypeWithdraw}[f[0]]
		answer = receipt(s.e.MoveLots(s.now, typ, symbol(s.t, f[1]), num[uint64](s.t, f[2]), num[int64](s.t, f[3]), own))
	case "deposit-asset", "withdraw-asset": // deposit-asset BTC 1 500
		typ := map[string]record.Type{"deposit-asset": record.TypeDeposit, "withdraw-asset": record.TypeWithdraw}[f[0]]
		answer = receipt(s.e.MoveAsset(s.now, typ, symbol(s.t, f[1]), num[uint64](s.t, f[2]), num[int64](s.t, f[3]), own))
	case "delist":
		r, err := s.e.Delist(s.now, symbol(s.t, f[1]))
		if answer = receipt(r); err != nil {
			answer = "refused: " + err.Error()
		}
	case "cancel-all":
		n, why := s.e.CancelAll(s.now, num[uint64](s.t, f[2]), symbol(s.t, f[1]))
		answer = fmt.Sprintf("%d cancelled %s", n, why)
	case "countdown":
		answer = s.countdown(f)
	case "pass":
		answer = s.pass(f)
	case "bust":
		answer = s.bust(f)
	case "adjust":
		answer = s.adjust(f, own)
	case "halt":
		answer = receipt(s.e.Halt(s.now, symbol(s.t, f[1])))
	case "resume":
		answer = receipt(s.e.Resume(s.now, symbol(s.t, f[1])))
	case "phase":
		answer = receipt(s.e.SetPhase(s.now, symbol(s.t, f[1]), s.phase(f[2:])))
	case "auction":
		view, _ := s.e.Book(symbol(s.t, f[1]), 0)
		if view.Auction == nil {
			return "no auction\n"
		}
		return fmt.Sprintf("%+v\n", *view.Auction)
	case "book":
		view, _ := s.e.Book(symbol(s.t, f[1]), 5)
		return fmt.Sprintf("bids %+v asks %+v\n", view.Bids, view.Asks)
	case "buy", "sell":
		answer = result(s.e.Submit(s.now, s.newOrder(f, own, resend)))
	case "cancel":
		answer = result(s.e.Cancel(s.now, &CancelOrder{Instrument: symbol(s.t, f[1]), Account: num[uint64](s.t, f[2]), OrderID: num[uint64](s.t, f[3]), ClientOrderID: own, Name: s.name}))
	case "amend":
		answer = result(s.e.Amend(s.now, s.amend(f, own)))
	case "settle":
		answer = s.settle(f)
	case "go-on": // as the router does while work is pending
		before := s.e.Unfinished()
		s.e.ActivateElected(s.now)
		answer = fmt.Sprintf("unfinished %v, then %v", before, s.e.Unfinished())
	case "free": // an account's free funds
		view, _ := s.e.Account(num[uint64](s.t, f[1]))
		return fmt.Sprintln(view.Available)
	case "doubt":
		s.e.AwaitClock(func() bool { return f[1] == "begins" })
		return ""
	case "room":
		s.sink.room = num[int](s.t, f[1])
		return ""
	case "live":
		s.e.SetLiveOrdersMax(num[int](s.t, f[1]))
		return ""
	case "left":
		s.sink.last = s.sink.Published() + num[uint64](s.t, f[1])
		return ""
	case "restart": // from a snapshot
		p, err := Restore(s.e.Snapshot())
		if err == nil {
			s.e, err = p.Finish(s.e.gw)
		}
		if err != nil {
			s.t.Fatal(err)
		}
		return ""
	case "state":
		return s.state(f[1:])
	default:
		s.t.Fatalf("unknown command %v", f)
	}
	return answer + "\n" + s.published()
}

// restrict reads: own acme stopped, or operator 7 closing-only, or operator acme allowed.
func (s *script) restrict(f []string) string {
	trading := map[string]record.Trading{"allowed": record.Allowed, "closing-only": record.ClosingOnly, "stopped": record.Stopped}[f[2]]
	account, err := strconv.ParseUint(f[1], 10, 64)
	of := record.Symbol{}
	if err != nil {
		of = symbol(s.t, f[1])
	}
	r, n := s.e.Restrict(s.now, of, account, func(state *record.ParticipantState) {
		if f[0] == "own" {
			state.Own = trading
		} else {
			state.Operator = trading
		}
	})
	return fmt.Sprintf("%s canceled=%d", receipt(r), n)
}

// limit reads: limit acme order_lots=5 order_value=20000.
func (s *script) limit(f []string) string {
	r, _ := s.e.Restrict(s.now, symbol(s.t, f[1]), 0, func(state *record.ParticipantState) {
		fields := map[string]*int64{"order_lots": &state.OrderLots, "order_value": &state.OrderValue, "margin": &state.Margin}
		for _, x := range f[2:] {
			name, value, _ := strings.Cut(x, "=")
			*fields[name] = num[int64](s.t, value)
		}
	})
	return receipt(r)
}

// list lists an instrument with the terms of testTerms and changes such as
// margin=200000.
func (s *script) list(name string, changes []string) string {
	terms := testTerms(s.t, name)
	fields := map[string]*int64{
		"max_order": &terms.MaxOrderVolume, "position_limit": &terms.PositionLimit,
		"upper": &terms.UpperLimit, "lower": &terms.LowerLimit, "tick_value": &terms.TickValue, "lot": &terms.BaseLot,
	}
	fees, perTurnover := map[string]*record.Fee{"fee_open": &terms.FeeOpen, "fee_close": &terms.FeeClose, "fee_close_today": &terms.FeeCloseToday}, false
	for _, c := range changes {
		name, value, _ := strings.Cut(c, "=")
		switch {
		case name == "margin":
			terms.LongMargin = num[uint32](s.t, value)
			terms.ShortMargin = terms.LongMargin
		case name == "options":
			for option := record.Options(1); option.Known(); option <<= 1 {
				if strings.Contains(value, option.String()) {
					terms.Options |= option
				}
			}
		case name == "price_limit":
			terms.PriceLimit = num[uint16](s.t, value)
		case name == "last_day":
			terms.LastDay = num[uint32](s.t, value)
		case name == "last_limit":
			terms.LastLimit = num[uint16](s.t, value)
		case name == "base":
			terms.Base.Name = symbol(s.t, value)
		case name == "quote":
			terms.Quote.Name = symbol(s.t, value)
		case name == "decimals":
			terms.Base.Decimals = uint8(num[uint16](s.t, value))
		case name == "floating":
			terms.Floating = map[string]record.Floating{"both": record.FloatingBoth, "none": record.FloatingNone}[value]
		case name == "cost":
			terms.CostByLot = value == "by-lot"
		case name == "group":
			terms.MarginGroup = symbol(s.t, value)
		case name == "closing":
			terms.Closing = map[string]record.Closing{"today-first": record.CloseTodayFirst, "history-first": record.CloseHistoryFirst}[value]
		case name == "fees" && value == "turnover":
			perTurnover = true // then they are parts per million of it
		case fees[name] != nil:
			*fees[name] = record.MakeFee(0, num[int64](s.t, value))
		case fields[name] != nil:
			*fields[name] = num[int64](s.t, value)
		default:
			s.t.Fatalf("unknown change %q", c)
		}
	}
	for _, fee := range fees {
		if perTurnover {
			*fee = record.MakeFee(1000*fee.Lot(), 0)
		}
	}
	r, err := s.e.ListInstrument(s.now, terms)
	if err != nil {
		return "refused: " + err.Error()
	}
	return receipt(r)
}

// testTerms returns terms where a tick is worth 10 and the margin is 10 %. A lot's fee
// is 2 to open, 3 to close, and 5 to close a position opened today. Prices may be 900
// to 1100.
func testTerms(t testing.TB, name string) order.Instrument {
	return order.Instrument{
		Symbol: symbol(t, name), TickValue: 10, TickSize: 1, PriceLimit: 1000,
		LongMargin: 100_000, ShortMargin: 100_000,
		FeeOpen: record.MakeFee(0, 2), FeeClose: record.MakeFee(0, 3), FeeCloseToday: record.MakeFee(0, 5),
		LowerLimit: 900, UpperLimit: 1100, MaxOrderVolume: 100, PositionLimit: 150,
	}
}

// newOrder reads: buy X 1 open 5 @1000 [ioc|fok], or … 5 market [fok]. An iceberg has 20/5 in place of 5.
func (s *script) newOrder(f []string, own uint64, resend bool) *NewOrder {
	n := &NewOrder{
		ClientOrderID: own, Name: s.name, Resend: resend,
		Side: record.Buy, Instrument: symbol(s.t, f[1]), Account: num[uint64](s.t, f[2]),
		Offset: named(record.Offsets(), f[3]),
	}
	volume, display, iceberg := strings.Cut(f[4], "/")
	if n.Volume = num[int64](s.t, volume); iceberg {
		n.Display = num[int64](s.t, display)
	}
	if f[0] == "sell" {
		n.Side = record.Sell
	}
	if n.Kind = named(record.Kinds(), f[5]); n.Kind == 0 {
		n.Price = num[int64](s.t, strings.TrimPrefix(f[5], "@"))
	}
	if day, is := strings.CutPrefix(f[len(f)-1], "gtd="); is {
		n.TimeInForce, n.ValidUntil, f = record.GTD, num[uint32](s.t, day), f[:len(f)-1]
	}
	for _, when := range []record.Trigger{record.Rise, record.Fall} { // … rise@1010
		if at, is := strings.CutPrefix(f[len(f)-1], when.String()+"@"); is {
			n.Trigger, n.TriggerPrice, f = when, num[int64](s.t, at), f[:len(f)-1]
		}
	}
	if n.CancelOwn = f[len(f)-1] == "cancel-own"; n.CancelOwn {
		f = f[:len(f)-1]
	}
	if len(f) > 6 && strings.HasPrefix(f[6], "post-only") {
		n.Kind = record.PostOnly
		f[6] = strings.TrimPrefix(strings.TrimPrefix(f[6], "post-only"), "-")
	}
	if len(f) > 6 && n.ValidUntil == 0 {
		n.TimeInForce = map[string]record.TimeInForce{"gfd": record.GFD, "ioc": record.IOC, "fok": record.FOK, "gtc": record.GTC}[f[6]]
	}
	return n
}

// named returns the value with a name, or zero.
func named[T fmt.Stringer](values []T, name string) (none T) {
	for _, v := range values {
		if v.String() == name {
			return v
		}
	}
	return none
}

// amend reads: amend X 1 7 [volume] [@price].
func (s *script) amend(f []string, own uint64) *AmendOrder {
	a := &AmendOrder{ClientOrderID: own, Name: s.name, Instrument: symbol(s.t, f[1]), Account: num[uint64](s.t, f[2]), OrderID: num[uint64](s.t, f[3])}
	for _, x := range f[4:] {
		if p, is := strings.CutPrefix(x, "@"); is {
			a.Price = num[int64](s.t, p)
			a.ToZero = a.Price == 0
		} else {
			a.Volume = num[int64](s.t, x)
		}
	}
	return a
}

// phase reads: phase X auction [match@5].
func (s *script) phase(f []string) (p calendar.Phase) {
	named := func(name string) record.Phase {
		for phase := record.Continuous; phase <= record.Closed; phase++ {
			if phase.String() == name {
				return phase
			}
		}
		s.t.Fatalf("unknown phase %q", name)
		return 0
	}
	p.Now = named(f[0])
	if len(f) > 1 {
		next, at, _ := strings.Cut(f[1], "@")
		p.Next, p.Ends = named(next), num[int64](s.t, at)
	}
	return p
}

func (s *script) settle(f []string) string {
	var prices []SettlementPrice
	for _, x := range f[2:] {
		name, price, _ := strings.Cut(x, "=")
		p := SettlementPrice{Instrument: symbol(s.t, name)}
		if strings.Contains(price, ".") {
			terms := testTerms(s.t, name)
			final, err := terms.ParseFinalPrice(price)
			if err != nil {
				s.t.Fatal(err)
			}
			p.Final = final
		} else {
			p.Price = num[int64](s.t, price)
		}
		prices = append(prices, p)
	}
	r := s.e.Settle(s.now, num[uint32](s.t, f[1]), prices)
	if r.Reason != risk.OK {
		return fmt.Sprintf("refused: %s (%s) canceled=%d", r.Reason, r.Detail, r.OrdersCanceled)
	}
	answer := fmt.Sprintf("settled canceled=%d late=%d close-out=%v", r.OrdersCanceled, r.UpdatesLate, r.CloseOut)
	if len(r.Expired) > 0 {
		answer += fmt.Sprintf(" expired=%v", r.Expired)
	}
	return answer
}

// state prints the state's lines that begin with one of the given words, or all lines.
func (s *script) state(kinds []string) string {
	var b strings.Builder
	for _, line := range s.e.State().Lines {
		keep := len(kinds) == 0
		for _, k := range kinds {
			keep = keep || strings.HasPrefix(line, strings.ReplaceAll(k, ":", " "))
		}
		if keep {
			b.WriteString(line + "\n")
		}
	}
	return b.String()
}

func (s *script) published() string {
	var b strings.Builder
	all := s.sink.Records()
	for i := range all[s.seen:] {
		r := &all[s.seen+i]
		fmt.Fprintf(&b, "  %s %d %s", r.Instrument, r.Seq, r.Type)
		for _, f := range r.Fields() {
			if v := fmt.Sprint(f.Value); v != "0" && v != "" {
				fmt.Fprintf(&b, " %s=%s", f.Name, v)
			}
		}
		if r.Flags&record.FlagLast != 0 {
			b.WriteString(".")
		}
		b.WriteString("\n")
	}
	s.seen = len(all)
	return b.String()
}

// checkReplay compares the exchange with one rebuilt from the published records.
func (s *script) checkReplay() {
	s.t.Helper()
	p := NewReplayer()
	records := s.sink.Records()
	for i := range records {
		if err := p.Apply(&records[i]); err != nil {
			s.t.Fatalf("replay of %s: %v", &records[i], err)
		}
	}
	rebuilt, err := p.Finish(s.e.gw)
	if err != nil {
		s.t.Fatal(err)
	}
	if diff := s.e.State().Diff(rebuilt.State()); diff != nil {
		s.t.Errorf("the replayed exchange differs:\n%s", strings.Join(diff, "\n"))
	}
	if have, want := len(rebuilt.lateUpdates), len(s.e.lateUpdates); have != want {
		s.t.Errorf("after a replay %d positions are still to be stated, want %d", have, want)
	}
	for _, e := range []*Exchange{s.e, rebuilt} {
		for _, m := range e.markets {
			for id := range m.Names {
				if m.Book.Find(id) == nil {
					s.t.Errorf("the name of order %d is kept, which is not in the book", id)
				}
			}
		}
	}
}

func receipt(r Receipt) string {
	if r.Reason != risk.OK {
		return "refused: " + r.Reason.String()
	}
	return "ok"
}

func result(r Result) string {
	if r.Reason != risk.OK {
		answer := "refused: " + r.Reason.String()
		if r.Needed > 0 {
			answer += fmt.Sprintf(" needed=%d available=%d", r.Needed, r.Available)
		}
		return answer
	}
	answer := fmt.Sprintf("order %d %s filled=%d remaining=%d", r.OrderID, r.Status, r.Filled, r.Remaining)
	if r.Filled > 0 {
		answer += fmt.Sprintf(" turnover=%d fees=%d", r.Turnover, r.Fees)
	}
	return answer
}

func symbol(t testing.TB, name string) record.Symbol {
	s, err := record.MakeSymbol(name)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func num[T int | int64 | uint16 | uint32 | uint64](t testing.TB, s string) T {
	v, err := strconv.ParseInt(s, 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return T(v)
}
