package snapshot

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/countinghouse/countinghouse/exchange/account"
	"github.com/countinghouse/countinghouse/exchange/calendar"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// State is the complete state of an exchange in canonical form: equal exchanges have
// equal states, however they came about. It has a line of text for each instrument,
// account, position and live order. Orders are in priority order, all other lines are
// sorted.
type State struct {
	Lines     []string
	GlobalSeq uint64 // global sequence number of the last record that it reflects
}

// State returns the state at the time of the copy. State files store a hash of its lines, so the format of the lines
// must not change.
func (s *Snapshot) State() State { return s.StateWith(s.HashAnswers()) }

// StateWith is State for a caller that has the result of HashAnswers.
func (s *Snapshot) StateWith(answersHash string) State {
	state := State{GlobalSeq: s.GlobalSeq}
	s.eachLine(answersHash, func(line []byte) { state.Lines = append(state.Lines, string(line)) })
	return state
}

// Hash returns the hash of State, without keeping its lines in memory.
func (s *Snapshot) Hash() string { return s.HashWith(s.HashAnswers()) }

// HashWith is Hash for a caller that has the result of HashAnswers.
func (s *Snapshot) HashWith(answersHash string) string {
	h := sha256.New()
	s.eachLine(answersHash, func(line []byte) {
		s.Pace()
		h.Write(append(line, '\n'))
	})
	return hex.EncodeToString(h.Sum(nil))
}

// eachLine passes the lines of State to emit, which must not keep them.
func (s *Snapshot) eachLine(answersHash string, emit func([]byte)) {
	emit(fmt.Appendf(nil, "exchange global=%d last_order=%d last_trade=%d day=%d account_seq=%d",
		s.GlobalSeq, s.LastOrderID, s.LastTradeID, s.Day, s.AccountSeq))
	if len(s.Answers)+len(s.Cash) > 0 {
		n := 0
		for _, chunk := range slices.Concat(s.Answers, s.Cash) {
			n += len(chunk)
		}
		emit(fmt.Appendf(nil, "answers count=%d hash=%s", n, answersHash))
	}
	markets := make([]*Market, len(s.Markets))
	for i := range s.Markets {
		markets[i] = &s.Markets[i]
	}
	slices.SortFunc(markets, func(a, b *Market) int { return strings.Compare(a.Terms.Symbol.String(), b.Terms.Symbol.String()) })
	for _, m := range markets {
		emit([]byte(m.line()))
	}
	s.accountLines(emit, markets)
	for i := range s.States {
		line := "restriction"
		for _, f := range s.States[i].Fields() {
			line += fmt.Sprintf(" %s=%v", f.Name, f.Value)
		}
		emit([]byte(line))
	}
	for _, m := range markets {
		m.orderLines(emit, record.Buy, m.Bids)
		m.orderLines(emit, record.Sell, m.Asks)
		for _, line := range m.appendStops(nil) {
			emit([]byte(line))
		}
	}
}

// HashAnswers returns the hash that stands for the remembered answers in State.
func (s *Snapshot) HashAnswers() string {
	h := sha256.New()
	var b []byte
	for _, chunk := range slices.Concat(s.Answers, s.Cash) {
		s.Pace()
		b = b[:0]
		for i := range chunk {
			a := &chunk[i]
			for _, v := range []uint64{a.Account, a.ID, a.OrderID, uint64(a.Filled), uint64(a.Remaining), a.Seq, a.GlobalSeq, uint64(a.Turnover), uint64(a.Fees), uint64(a.Terms)<<32 | uint64(a.Request)<<8 | uint64(a.Status)} {
				b = binary.LittleEndian.AppendUint64(b, v)
			}
		}
		h.Write(b)
	}
	return hex.EncodeToString(h.Sum(nil)[:8])
}

func (m *Market) line() string {
	t := &m.Terms
	line := fmt.Sprintf("instrument %s seq=%d halted=%t expired=%t last_day=%d last=%d settlement=%d volume=%d turnover=%d limits=%d…%d width=%d tick=%de-%d tick_value=%d margin=%d/%d closing=%s options=%q fees=%s/%s/%s max_order=%d position_limit=%d",
		t.Symbol, m.Seq, m.Halted, m.Expired, t.LastDay, m.Last, m.Settlement, m.Volume, m.Turnover, t.LowerLimit, t.UpperLimit, t.PriceLimit,
		t.TickSize, t.Decimals, t.TickValue, t.LongMargin, t.ShortMargin,
		t.Closing, t.Options.String(), t.FeeOpen, t.FeeClose, t.FeeCloseToday, t.MaxOrderVolume, t.PositionLimit)
	if s := t.Stated; s.Rounding != 0 || s.MarginGroup != (record.Symbol{}) {
		line += fmt.Sprintf(" limit_rounding=%s margin_group=%s", s.Rounding, s.MarginGroup)
	}
	if t.CostByLot || t.Floating != 0 {
		line += fmt.Sprintf(" cost_by_lot=%t floating=%s", t.CostByLot, t.Floating)
	}
	if t.LastLimit != 0 {
		line += fmt.Sprintf(" last_day_width=%d", t.LastLimit)
	}
	if p := t.Pair; p.Paired() {
		line += fmt.Sprintf(" base=%s/%d lot=%d quote=%s/%d", p.Base.Name, p.Base.Decimals, p.BaseLot, p.Quote.Name, p.Quote.Decimals)
	}
	if t.LongName != "" {
		line += " name=" + t.LongName
	}
	if m.Phase != (calendar.Phase{}) {
		line += fmt.Sprintf(" phase=%s next=%s@%d", m.Phase.Now, m.Phase.Next, m.Phase.Ends)
	}
	return line
}

// accountLines emits the accounts by their ids, each with its assets and positions.
func (s *Snapshot) accountLines(emit func([]byte), markets []*Market) {
	byID := make([]int, len(s.Accounts))
	for i := range byID {
		byID[i] = i
	}
	assets := slices.SortedFunc(slices.Values(s.Assets), func(a, b account.Asset) int { return strings.Compare(a.Name.String(), b.Name.String()) })
	slices.SortFunc(byID, func(a, b int) int { return cmp.Compare(s.Accounts[a].ID, s.Accounts[b].ID) })
	amounts := byAccount(len(s.Accounts), len(assets), func(n int) iter.Seq2[uint32, *account.Amount] { return assets[n].All() })
	positions := byAccount(len(s.Accounts), len(markets), func(n int) iter.Seq2[uint32, *account.Position] { return markets[n].AllPositions() })
	var line []byte
	for _, i := range byID {
		a := &s.Accounts[i]
		line = strconv.AppendUint(append(line[:0], "account "...), a.ID, 10)
		line = appendNumbers(line, " balance=# frozen=#+# margin=# available=#", a.Balance, a.FrozenMargin, a.FrozenFee, a.Margin, a.Available())
		if of := s.Participant(i); of != (record.Symbol{}) {
			line = append(append(line, " participant="...), of.String()...)
		}
		emit(line)
		for _, own := range amounts(i) {
			if *own.value != (account.Amount{}) {
				emit(fmt.Appendf(line[:0], "asset %d %s balance=%d locked=%d", a.ID, assets[own.list].Name, own.value.Balance, own.value.Locked))
			}
		}
		for _, p := range positions(i) {
			if m := markets[p.list]; !p.value.Unused() {
				line = append(appendPosition(line[:0], a.ID, m.Terms.Symbol, p.value), openedText(m.Opened, uint32(i))...)
				emit(line)
			}
		}
	}
}

// listed is a position or an amount, with the number of its market or asset.
type listed[T any] struct {
	list  int
	value *T
}

// byAccount sorts the values of several lists by account. Its result returns one account's, in the order of the lists.
func byAccount[T any](accounts, lists int, list func(n int) iter.Seq2[uint32, *T]) func(i int) []listed[T] {
	starts := make([]uint32, accounts+1)
	for n := range lists {
		for i := range list(n) {
			starts[i]++
		}
	}
	for i := range accounts {
		starts[i+1] += starts[i]
	}
	all := make([]listed[T], starts[accounts])
	for n := lists - 1; n >= 0; n-- { // fills each account's part from its end
		for i, value := range list(n) {
			starts[i]--
			all[starts[i]] = listed[T]{n, value}
		}
	}
	return func(i int) []listed[T] { return all[starts[i]:starts[i+1]] }
}

// appendNumbers appends text, with the next number in place of each #. Unlike package fmt, it allocates nothing.
func appendNumbers(to []byte, text string, numbers ...int64) []byte {
	for _, n := range numbers {
		at := strings.IndexByte(text, '#')
		to, text = strconv.AppendInt(append(to, text[:at]...), n, 10), text[at+1:]
	}
	return append(to, text...)
}

// appendPosition leaves out Quotes.Best, a bound that may differ between equal exchanges.
func appendPosition(to []byte, id uint64, s record.Symbol, p *account.Position) []byte {
	to = strconv.AppendUint(append(to, "position "...), id, 10)
	to = append(append(to, ' '), s.String()...)
	to = appendHolding(append(to, " long="...), &p.Long)
	to = appendHolding(append(to, " short="...), &p.Short)
	return appendNumbers(to, " realised=# fees=# resting=#/#", p.Realised, p.Fees, p.Bids.Orders, p.Asks.Orders)
}

// openedText formats the lots that an account has opened since the last settlement; empty if they are not kept.
func openedText(o account.Opened, i uint32) (text string) {
	for _, side := range []record.Side{record.Buy, record.Sell} {
		for n, lots := range o[account.Holder{Account: i, Side: side}] {
			if n == 0 {
				text += fmt.Sprintf(" %s_lots=", side)
			}
			text += fmt.Sprintf("%d@%d,", lots.Volume, lots.Cost)
		}
	}
	return text
}

func appendHolding(to []byte, h *account.Holding) []byte {
	return appendNumbers(to, "[today=#@#/# history=#@#/# margin=# opening=# closing=#]",
		h.Today.Volume, h.Today.Cost, h.Today.Frozen, h.History.Volume, h.History.Cost, h.History.Frozen, h.Margin, h.Opening, h.Closing)
}

// orderLines allocates nothing for an order. The garbage of a deep book would start several collections.
func (m *Market) orderLines(emit func([]byte), side record.Side, orders []order.Order) {
	if len(orders) == 0 {
		return
	}
	line := fmt.Appendf(nil, "order %s %s ", m.Terms.Symbol, side)
	prefix := len(line)
	for i := range orders {
		o := &orders[i]
		line = strconv.AppendInt(line[:prefix], int64(i), 10)
		line = strconv.AppendUint(append(line, " id="...), o.ID, 10)
		line = strconv.AppendUint(append(line, " client="...), o.ClientOrderID, 10)
		line = strconv.AppendUint(append(line, " account="...), o.Account, 10)
		for _, word := range [...]string{o.Offset.String(), o.Kind.String(), o.TimeInForce.String()} {
			line = append(append(line, ' '), word...)
		}
		line = appendNumbers(line, " price=# volume=# remaining=# frozen=#+#", o.Price, o.Volume, o.Remaining, o.FrozenMargin, o.FrozenFee)
		if o.TimeInForce == record.GTD {
			line = appendNumbers(line, " until=#", int64(m.Until[o.ID]))
		}
		if name := m.Names[o.ID]; name != "" {
			line = strconv.AppendQuote(append(line, " name="...), name)
		}
		if i, is := m.Icebergs[o.ID]; is {
			line = appendNumbers(line, " visible=# display=#", i.Visible, i.Display)
		}
		if o.Forced {
			line = append(line, " forced"...)
		}
		line = slices.Grow(line, 1) // for the newline of Hash
		emit(line)
	}
}

func (m *Market) appendStops(lines []string) []string {
	for i := range m.Stops {
		o := &m.Stops[i]
		lines = append(lines, fmt.Sprintf("stop %s %d id=%d client=%d account=%d %s %s %s %s price=%d remaining=%d trigger=%s@%d elected=%t cancel_own=%t until=%d",
			m.Terms.Symbol, i, o.ID, o.ClientOrderID, o.Account, o.Side, o.Offset, o.Kind, o.TimeInForce, o.Price, o.Remaining, o.Trigger, o.TriggerPrice, o.Elected, o.CancelOwn, o.ValidUntil))
		if o.Display > 0 {
			lines[len(lines)-1] += fmt.Sprintf(" display=%d", o.Display)
		}
		if o.Forced {
			lines[len(lines)-1] += " forced"
		}
		if o.Name != "" {
			lines[len(lines)-1] += fmt.Sprintf(" name=%q", o.Name)
		}
	}
	return lines
}

// Hash returns the SHA-256 of the state in hexadecimal.
func (s State) Hash() string {
	h := sha256.New()
	for _, line := range s.Lines {
		h.Write([]byte(line))
		h.Write([]byte{'\n'})
	}
	return hex.EncodeToString(h.Sum(nil))
}

// diffLinesMax bounds what Diff returns.
const diffLinesMax = 50

// Diff returns the lines in which two states differ, or nil if they are equal. Lines from s start with "-", and lines
// from other with "+". It pairs lines with the same subject. It returns at most 50 lines, and one that says how many
// more there are.
func (s State) Diff(other State) []string {
	theirs := make(map[string]string, len(other.Lines))
	for _, line := range other.Lines {
		theirs[subject(line)] = line
	}
	var diff []string
	for _, line := range s.Lines {
		key := subject(line)
		if their, ok := theirs[key]; !ok {
			diff = append(diff, "- "+line)
		} else if their != line {
			diff = append(diff, "- "+line, "+ "+their)
		}
		delete(theirs, key)
	}
	for _, line := range other.Lines {
		if _, left := theirs[subject(line)]; left {
			diff = append(diff, "+ "+line)
		}
	}
	if extra := len(diff) - diffLinesMax; extra > 0 {
		diff = append(diff[:diffLinesMax], fmt.Sprintf("… and %d more lines", extra))
	}
	return diff
}

// subjectWords is the number of words that name a line's subject.
var subjectWords = map[string]int{"exchange": 1, "answers": 1, "instrument": 2, "account": 2, "asset": 3, "position": 3, "order": 4, "stop": 3, "restriction": 3}

func subject(line string) string {
	kind, _, _ := strings.Cut(line, " ")
	end := 0
	for range subjectWords[kind] {
		next := strings.IndexByte(line[end:], ' ')
		if next < 0 {
			return line
		}
		end += next + 1
	}
	return line[:end]
}
