// Package anyevent makes random valid events of every kind that sidecar.proto has, and says what must come back of each.
package anyevent

import (
	"fmt"
	"math/rand/v2"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/decimal"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
)

// The instruments of Source.Listings. Events also name instruments that nobody has listed.
const (
	WithLot  = "LOTS"
	WithTick = "TICKS"
	Tickless = "沪深300 without a tick"

	Lot = "0.001" // of WithLot
)

// Source makes events for a cluster without a currency, whose amounts have two decimals. The same seed gives the same events.
type Source struct {
	rng    *rand.Rand
	serial int // makes names and accounts unique
	seen   map[protoreflect.FullName]presence
}

// New returns a source that has made nothing yet.
func New(seed uint64) *Source {
	return &Source{rng: rand.New(rand.NewPCG(seed, 101)), seen: make(map[protoreflect.FullName]presence)}
}

// Listings returns what must be listed before the first transaction.
func (s *Source) Listings() []*pb.Listing {
	all := []*pb.Listing{
		{Instrument: WithLot, Tick: "0.05", Base: "ETH", Quote: "USD", Lot: Lot, Fields: map[string]string{"strike": "100000", "é": `"`}},
		{Instrument: WithTick, Tick: "0.05"},
		{Instrument: Tickless, Fields: map[string]string{"isin": "CNM0000001Y0"}},
	}
	for _, l := range all {
		s.note(l.ProtoReflect())
	}
	return all
}

// Transaction returns a transaction of a few events, without a time.
func (s *Source) Transaction(sequence uint64) *pb.Transaction {
	t := &pb.Transaction{Sequence: sequence}
	for range 1 + s.rng.IntN(4) {
		t.Events = append(t.Events, s.event())
	}
	if s.oneIn(20) { // an instrument that lives for one transaction
		name := s.newName()
		t.Events = append(t.Events,
			&pb.Event{Instrument: name, Body: &pb.Event_Trade{Trade: s.trade(false)}},
			&pb.Event{Instrument: name, Body: &pb.Event_Delisting{Delisting: new(pb.Delisting)}, Fields: s.fields()})
	}
	for _, e := range t.Events {
		s.note(e.ProtoReflect())
	}
	return t
}

func (s *Source) event() *pb.Event {
	inLots := s.oneIn(3)
	e := &pb.Event{Instrument: s.instrument(inLots), Fields: s.fields(), Data: maybe(s, s.data())}
	switch s.rng.IntN(16) {
	case 0, 1:
		e.Body = &pb.Event_Trade{Trade: s.trade(inLots)}
	case 2:
		e.Body = &pb.Event_Bust{Bust: s.trade(inLots)}
	case 3:
		e.Body = &pb.Event_Order{Order: s.order(inLots, true)}
	case 4:
		e.Body = &pb.Event_Trigger{Trigger: s.order(inLots, inLots)}
	case 5:
		e.Body = &pb.Event_Amend{Amend: s.amend(inLots)}
	case 6:
		e.Body = &pb.Event_Cancel{Cancel: s.cancel(inLots)}
	case 7:
		e.Instrument, e.Body = maybe(s, e.Instrument), &pb.Event_Rejection{Rejection: s.rejection(inLots)}
	case 8:
		e.Instrument, e.Body = maybe(s, e.Instrument), &pb.Event_Other{Other: s.other()}
	case 9:
		e.Body = &pb.Event_TradingState{TradingState: &pb.TradingState{
			Halted: s.oneIn(2), Phase: enum[pb.Phase](s, pb.Phase_name), PhaseEnds: maybe(s, s.rng.Int64()), LastTradingDay: maybe(s, s.date()),
		}}
	case 10:
		e.Instrument, e.Body = s.listed(), &pb.Event_Settlement{Settlement: &pb.Settlement{Day: s.date(), Price: s.decimal(9, 6, true), Final: s.oneIn(2)}}
	case 11:
		e.Instrument, e.Body = s.listed(), &pb.Event_AccountUpdate{AccountUpdate: s.update()}
	default:
		s.setAccountEvent(e)
	}
	return e
}

func (s *Source) setAccountEvent(e *pb.Event) {
	e.Instrument = ""
	account, text := s.id(true)
	switch s.rng.IntN(5) {
	case 0:
		e.Body = &pb.Event_Deposit{Deposit: s.transfer()}
	case 1:
		e.Body = &pb.Event_Withdrawal{Withdrawal: s.transfer()}
	case 2:
		e.Body = &pb.Event_Balance{Balance: &pb.Balance{Account: account, AccountText: text, Asset: s.asset(), Total: s.orNothing(s.amount(true)), Locked: s.orNothing(s.amount(false))}}
	case 3:
		a := &pb.Adjustment{Account: account, AccountText: text, Asset: s.asset(), Amount: s.amount(true), Reason: s.text(100)}
		a.Reference, a.ReferenceText = s.id(false)
		e.Instrument, e.Body = maybe(s, s.listed()), &pb.Event_Adjustment{Adjustment: a}
	default:
		s.serial++
		opened := &pb.AccountOpened{Participant: pick(s, "desk-1", "desk-2"), AccountText: fmt.Sprint("account-", s.serial)}
		if s.oneIn(2) {
			opened.Account, opened.AccountText = uint64(s.serial), maybe(s, opened.AccountText)
		}
		e.Data, e.Body = nil, &pb.Event_AccountOpened{AccountOpened: opened}
	}
}

func (s *Source) trade(inLots bool) *pb.Trade {
	t := &pb.Trade{
		Price: s.price(inLots), TakerSide: enum[pb.Side](s, pb.Side_name), MakerOffset: enum[pb.Offset](s, pb.Offset_name), TakerOffset: enum[pb.Offset](s, pb.Offset_name),
	}
	t.Volume, t.Quantity = s.size(inLots)
	t.TradeId, t.TradeText = s.id(true)
	t.MakerOrderId, t.MakerOrderText = s.id(false)
	t.TakerOrderId, t.TakerOrderText = s.id(false)
	t.MakerAccount, t.MakerAccountText = s.id(false)
	t.TakerAccount, t.TakerAccountText = s.id(false)
	t.MakerFee, t.MakerFeeAsset = s.fee()
	t.TakerFee, t.TakerFeeAsset = s.fee()
	mayKeepSilent := t.TakerAccount == 0 && t.TakerAccountText == "" && s.oneIn(2)
	if t.TakerSide == 0 && !mayKeepSilent {
		t.NoTaker = s.oneIn(2)
		t.TakerSideUnknown = !t.NoTaker
	}
	return t
}

func (s *Source) order(inLots, needsSide bool) *pb.Order {
	o := &pb.Order{
		Side: s.side(needsSide), Offset: enum[pb.Offset](s, pb.Offset_name), Kind: enum[pb.Kind](s, pb.Kind_name),
		TimeInForce: enum[pb.TimeInForce](s, pb.TimeInForce_name), Trigger: enum[pb.Trigger](s, pb.Trigger_name), ValidUntil: maybe(s, s.date()),
	}
	o.Price = s.optionalPrice(inLots)
	if inLots && o.Kind != pb.Kind_KIND_MARKET {
		o.Price = s.price(true)
	}
	if o.Trigger != 0 {
		o.TriggerPrice = s.priceUnlessAsSent(inLots)
	}
	o.Volume, o.Quantity = s.size(inLots)
	o.Quantity = s.optionalQuantity(o.Quantity)
	if s.oneIn(2) {
		o.Display, o.DisplayQuantity = s.size(inLots)
	}
	o.OrderId, o.OrderText = s.id(true)
	o.Account, o.AccountText = s.id(false)
	o.ClientOrderId, o.ClientOrderText = s.clientID(inLots)
	return o
}

func (s *Source) amend(inLots bool) *pb.Amend {
	a := &pb.Amend{
		Price: s.priceUnlessAsSent(inLots), OldPrice: s.optionalPrice(inLots), Side: s.side(inLots), Offset: enum[pb.Offset](s, pb.Offset_name), KeptPriority: s.oneIn(2),
	}
	a.Volume, a.Quantity = s.size(inLots)
	a.Quantity = s.optionalQuantity(a.Quantity)
	if s.oneIn(2) {
		a.OldVolume, a.OldQuantity = s.size(inLots)
	}
	a.OrderId, a.OrderText = s.id(true)
	a.Account, a.AccountText = s.id(false)
	a.ClientOrderId, a.ClientOrderText = s.clientID(inLots)
	return a
}

func (s *Source) cancel(inLots bool) *pb.Cancel {
	c := &pb.Cancel{Price: s.optionalPrice(inLots), Side: s.side(false), Offset: enum[pb.Offset](s, pb.Offset_name), Reason: enum[pb.CancelReason](s, pb.CancelReason_name)}
	c.Volume, c.Quantity = s.size(inLots)
	c.Quantity = s.optionalQuantity(c.Quantity)
	c.OrderId, c.OrderText = s.id(true)
	c.Account, c.AccountText = s.id(false)
	c.ClientOrderId, c.ClientOrderText = s.clientID(inLots)
	return c
}

func (s *Source) rejection(inLots bool) *pb.Rejection {
	j := &pb.Rejection{
		Request: pick(s, "", "submit", "amend", "cancel", "mass cancel"), Cause: maybe(s, s.text(100)), Price: s.optionalPrice(false), TriggerPrice: s.optionalPrice(false),
		Side: s.side(false), Offset: enum[pb.Offset](s, pb.Offset_name), Kind: enum[pb.Kind](s, pb.Kind_name), TimeInForce: enum[pb.TimeInForce](s, pb.TimeInForce_name),
	}
	j.Volume, j.Quantity = s.size(inLots)
	if !inLots {
		j.Quantity = pick(s, j.Quantity, "", "0", "-1.5")
	}
	j.OrderId, j.OrderText = s.id(false)
	j.Account, j.AccountText = s.id(false)
	j.ClientOrderId, j.ClientOrderText = s.clientID(false)
	return j
}

func (s *Source) other() *pb.Other {
	o := &pb.Other{Kind: s.text(100)}
	o.OrderId, o.OrderText = s.id(false)
	o.Account, o.AccountText = s.id(false)
	return o
}

func (s *Source) update() *pb.AccountUpdate {
	u := &pb.AccountUpdate{
		Balance: s.money(), Frozen: s.money(), Margin: s.money(), Realised: s.money(), Fees: s.money(),
		Long: maybe(s, s.rng.Int64N(1e9)), Short: maybe(s, s.rng.Int64N(1e9)),
	}
	u.LongIsZero, u.ShortIsZero = u.Long == 0 && s.oneIn(2), u.Short == 0 && s.oneIn(2)
	u.Account, u.AccountText = s.id(true)
	return u
}

func (s *Source) transfer() *pb.Transfer {
	t := &pb.Transfer{Asset: s.asset(), Amount: s.amount(false)}
	t.Account, t.AccountText = s.id(true)
	t.Reference, t.ReferenceText = s.id(false)
	return t
}

func (s *Source) oneIn(n int) bool { return s.rng.IntN(n) == 0 }

func pick[T any](s *Source, values ...T) T { return values[s.rng.IntN(len(values))] }

// maybe returns the value or its zero.
func maybe[T any](s *Source, value T) (zero T) { return pick(s, value, zero) }

// enum returns any value, or 0.
func enum[E ~int32](s *Source, names map[int32]string) E { return E(s.rng.IntN(len(names))) }

func (s *Source) side(isRequired bool) pb.Side {
	if isRequired {
		return pick(s, pb.Side_SIDE_BUY, pb.Side_SIDE_SELL)
	}
	return enum[pb.Side](s, pb.Side_name)
}

func (s *Source) listed() string { return pick(s, WithLot, WithTick, Tickless) }

func (s *Source) newName() string {
	s.serial++
	return fmt.Sprint(pick(s, "NEW-", "a new one with a long name, "), s.serial)
}

func (s *Source) instrument(inLots bool) string {
	switch {
	case inLots:
		return pick(s, WithLot, WithTick)
	case s.oneIn(40):
		return s.newName()
	}
	return pick(s, WithLot, s.listed(), "UNLISTED")
}

// decimal returns a number that is not 0, with up to so many digits and decimals. It may have trailing zeros.
func (s *Source) decimal(digits, decimals int, mayBeNegative bool) string {
	limit := int64(1)
	for range 1 + s.rng.IntN(digits) {
		limit *= 10
	}
	d := decimal.Decimal{Units: 1 + s.rng.Int64N(limit-1), Scale: uint8(s.rng.IntN(decimals + 1))}
	if mayBeNegative && s.oneIn(4) {
		d.Units = -d.Units
	}
	return d.String()
}

// price returns any price, or one on the tick.
func (s *Source) price(onTick bool) string {
	switch {
	case s.oneIn(8):
		return "0"
	case onTick:
		return decimal.Decimal{Units: 5 * (s.rng.Int64N(1e9) - 1e8), Scale: 2}.String()
	}
	return s.decimal(record.NumberDigitsMax, record.NumberDecimalsMax, true)
}

func (s *Source) optionalPrice(inLots bool) string { return maybe(s, s.price(inLots)) }

func (s *Source) priceUnlessAsSent(inLots bool) string {
	if inLots {
		return s.price(true)
	}
	return s.optionalPrice(false)
}

// size returns one of the two.
func (s *Source) size(inLots bool) (volume int64, quantity string) {
	if inLots {
		return 1 + s.rng.Int64N(1e12), ""
	}
	return 0, pick(s, s.decimal(record.NumberDigitsMax, record.NumberDecimalsMax, false), s.decimal(6, 4, false))
}

func (s *Source) optionalQuantity(quantity string) string {
	if quantity == "" {
		return ""
	}
	return pick(s, quantity, quantity, "", "0")
}

// orNothing returns an amount, a stated 0, or none.
func (s *Source) orNothing(amount string) string { return pick(s, amount, amount, "", "0") }

func (s *Source) money() string { return s.orNothing(s.decimal(12, 2, true)) }

// amount is of an asset, and may be wide.
func (s *Source) amount(mayBeNegative bool) string {
	return pick(s, s.decimal(18, 18, mayBeNegative), s.decimal(9, 0, mayBeNegative)+".123456789012345678")
}

func (s *Source) asset() string { return pick(s, "", "USD", "ETH", "以太") }

func (s *Source) fee() (amount, asset string) {
	if asset = s.asset(); asset == "" {
		return s.money(), ""
	}
	return s.orNothing(s.amount(true)), asset
}

func (s *Source) date() uint64 {
	return uint64((1971+s.rng.IntN(200))*10000 + (1+s.rng.IntN(12))*100 + 1 + s.rng.IntN(28))
}

// id returns a number, a text, both or, unless it is required, neither.
func (s *Source) id(isRequired bool) (uint64, string) {
	number, text := maybe(s, 1+s.rng.Uint64N(1<<63-1)), maybe(s, s.idText(100))
	if isRequired && text == "" {
		number = max(number, 1<<40)
	}
	return number, text
}

func (s *Source) clientID(inLots bool) (uint64, string) {
	bytesMax := 100
	if inLots {
		bytesMax = record.OrderNameMax
	}
	return maybe(s, 1+s.rng.Uint64N(1<<40)), maybe(s, s.idText(bytesMax))
}

// idText returns a text that no other id has.
func (s *Source) idText(bytesMax int) string {
	s.serial++
	serial := fmt.Sprint("~", s.serial)
	if s.oneIn(3) {
		return s.uuid()
	}
	return s.characters(pick(s, 4, 12, bytesMax-len(serial)), textAlphabet) + serial
}

const textAlphabet = `abcXYZ -_"\'%é沪`

func (s *Source) uuid() string {
	return fmt.Sprintf("%08x-%04x-%04x-%04x-%012x", s.rng.Uint32(), s.rng.IntN(1<<16), s.rng.IntN(1<<16), s.rng.IntN(1<<16), s.rng.Uint64()>>16)
}

// text returns a UUID, or other printable characters.
func (s *Source) text(bytesMax int) string {
	if s.oneIn(3) {
		return s.uuid()
	}
	return s.characters(pick(s, 4, 12, bytesMax), textAlphabet)
}

// characters returns a text of about bytesMax bytes, and never more. It is not empty if bytesMax is 3 or more.
func (s *Source) characters(bytesMax int, alphabet string) string {
	var text strings.Builder
	for letters := []rune(alphabet); ; {
		next := string(pick(s, letters...))
		if text.Len()+len(next) > bytesMax {
			return text.String()
		}
		text.WriteString(next)
	}
}

func (s *Source) data() []byte {
	data := make([]byte, 1+s.rng.IntN(pick(s, 8, record.PackedTextMax)))
	for i := range data {
		data[i] = pick(s, 0, byte(s.rng.Uint32()))
	}
	return data
}

// fields returns none, a few, or about as many and as long as the bounds allow.
func (s *Source) fields() map[string]string {
	const keyBytesMax, alphabet = 8, "abc019 .\"\\/\n\x01é沪"
	keys, valueBytes := pick(s, 0, 0, 1, 5), pick(s, 0, 20, 200)
	if s.oneIn(30) {
		keys = pick(s, 1, record.OwnFieldsMax)
		valueBytes = record.OwnFieldsBytesMax/keys - keyBytesMax
	}
	if keys == 0 {
		return nil
	}
	fields := make(map[string]string)
	for len(fields) < keys {
		fields[s.characters(keyBytesMax, alphabet)] = s.characters(valueBytes, alphabet)
	}
	return fields
}
