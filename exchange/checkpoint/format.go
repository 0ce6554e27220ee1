// Package checkpoint keeps the complete state of an exchange in files, so that a start
// replays only the records after one of them.
//
// # Format
//
// Numbers are little-endian. A file begins with 16 bytes:
//
//	0  magic "CHCHECK1"
//	8  version, 4 bytes: 1; 2 if the delisted instruments are too many for the head and follow it;
//	   3 if an instrument has a long name, wherever the delisted ones are
//	12 zero, 4 bytes
//
// checkpointpb.Part messages follow, each prefixed by a 4-byte length and a 4-byte CRC32C. The
// last one is marked.
package checkpoint

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/exchange/account"
	"github.com/countinghouse/countinghouse/exchange/calendar"
	pb "github.com/countinghouse/countinghouse/exchange/checkpoint/checkpointpb"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

const (
	magic        = "CHCHECK1"
	version      = 1
	versionLong  = 2       // the delisted instruments follow the head
	versionNames = 3       // an instrument has a long name
	versionMax   = 0xff    // of any release; no checksum covers the version, so a higher one is damage
	partItems    = 1 << 12 // accounts, positions, lots or orders after which a part ends
	partBytes    = 1 << 22 // maximum; a full part has less than 1 MB
)

var le = binary.LittleEndian

// Write writes a checkpoint.
func Write(to io.Writer, cluster string, s *core.Snapshot) error {
	w := &writer{w: bufio.NewWriterSize(to, 1<<18), pace: s.Pace}
	w.head(cluster, s)
	for i := range s.Accounts {
		w.part.Accounts = append(w.part.Accounts, &pb.Account{Id: s.Accounts[i].ID, Balance: s.Accounts[i].Balance, Participant: s.Participant(i).String()})
		w.item()
	}
	for i := range s.Assets {
		w.asset(&s.Assets[i])
	}
	for i := range s.States {
		w.part.Participants = append(w.part.Participants, bytes.Clone(s.States[i].Bytes()))
		w.item()
	}
	for i := range s.Markets {
		w.part.Markets = append(w.part.Markets, encodeMarket(&s.Markets[i]))
		w.item()
	}
	for i := range s.Markets {
		w.holdings(uint32(i), &s.Markets[i])
		w.orders(uint32(i), &s.Markets[i], s.Markets[i].Bids)
		w.orders(uint32(i), &s.Markets[i], s.Markets[i].Asks)
		for k := range s.Markets[i].Stops {
			w.stop(uint32(i), &s.Markets[i].Stops[k])
			w.item()
		}
	}
	for _, chunk := range s.Answers {
		w.answers(&w.part.Answers, chunk)
	}
	for _, chunk := range s.Cash {
		w.answers(&w.part.Cash, chunk)
	}
	w.older(&w.part.OlderAnswers, &s.OlderAnswers)
	w.older(&w.part.OlderCash, &s.OlderCash)
	w.part.Last = true
	w.flush()
	return errors.Join(w.err, w.w.Flush())
}

// head begins the file, in the lowest version that can hold it.
func (w *writer) head(cluster string, s *core.Snapshot) {
	w.part.Head = &pb.Head{
		Cluster: cluster, GlobalSeq: s.GlobalSeq, Time: s.Time, LastOrderId: s.LastOrderID, LastTradeId: s.LastTradeID, Orders: s.Orders, Trades: s.Trades,
		AccountSeq: s.AccountSeq, Day: s.Day, Currency: s.Money.Name.String(), CurrencyDecimals: uint32(s.Money.Decimals),
		FirstRelease: s.FirstRelease, History: s.History, AnswersHash: s.AnswersHash,
	}
	names := slices.SortedFunc(maps.Keys(s.Former), record.Symbol.Compare)
	var entries []byte
	for _, sym := range names {
		entries = appendDelisted(entries, headDelisted, sym, s.Former[sym])
	}
	w.part.Head.ProtoReflect().SetUnknown(entries)
	v, size := uint32(version), proto.Size(&w.part)
	var later []record.Symbol
	if size > partBytes {
		v, later = versionLong, names
		w.part.Head.ProtoReflect().SetUnknown(nil)
	}
	if hasLongNames(s) {
		v = versionNames
	}
	_, w.err = w.w.Write(append(le.AppendUint32([]byte(magic), v), 0, 0, 0, 0))
	if size > partBytes/2 {
		w.flush()
	}
	for _, sym := range later {
		part := w.part.ProtoReflect()
		part.SetUnknown(appendDelisted(part.GetUnknown(), partDelisted, sym, s.Former[sym]))
		w.item()
	}
}

func hasLongNames(s *core.Snapshot) bool {
	for sym := range s.Former {
		if sym.Derived() {
			return true
		}
	}
	for i := range s.Markets {
		if s.Markets[i].Terms.Symbol.Derived() {
			return true
		}
	}
	return false
}

func encodeMarket(m *core.Market) *pb.Market {
	r := record.Record{Header: record.Header{Version: record.Version, Type: record.TypeInstrumentListed, Seq: m.Seq, GlobalSeq: 1, Instrument: m.Terms.Symbol}}
	m.Terms.Listed(r.InstrumentListed())
	return &pb.Market{Listed: bytes.Clone(r.Bytes()), Halted: m.Halted, Expired: m.Expired, LastDay: m.Terms.LastDay, LastPrice: m.Last, Settled: m.Settled, SettlementPrice: m.Settlement, FinalPrice: m.Final.Units, FinalDecimals: uint32(m.Final.Decimals), Volume: m.Volume, Turnover: m.Turnover, LotWorth: m.LotWorth,
		LimitRounding: uint32(m.Terms.Rounding), LastDayLimit: uint32(m.Terms.LastLimit), CostByLot: m.Terms.CostByLot, Floating: uint32(m.Terms.Floating), MarginGroup: m.Terms.MarginGroup.String(),
		Pair:  encodePair(&m.Terms.Pair),
		Phase: uint32(m.Phase.Now), NextPhase: uint32(m.Phase.Next), PhaseEnds: m.Phase.Ends, DaySeq: m.DaySeq, LongName: m.Terms.LongName}
}

func encodePair(p *order.Pair) *pb.Pair {
	if !p.Paired() {
		return nil
	}
	return &pb.Pair{
		Base: p.Base.Name.String(), BaseDecimals: uint32(p.Base.Decimals), BaseLot: p.BaseLot,
		Quote: p.Quote.Name.String(), QuoteDecimals: uint32(p.Quote.Decimals),
	}
}

func decodePair(from *pb.Pair) (p order.Pair, err error) {
	var err2 error
	p.BaseLot = from.GetBaseLot()
	p.Base, err = decodeAsset(from.GetBase(), from.GetBaseDecimals())
	p.Quote, err2 = decodeAsset(from.GetQuote(), from.GetQuoteDecimals())
	return p, errors.Join(err, err2)
}

type writer struct {
	w     *bufio.Writer
	part  pb.Part
	items int
	text  []byte
	err   error
	pace  func()
	spare []*pb.Order // the messages of earlier parts, for reuse

	lists answerLists
}

// item counts one item of the part, and writes the part when it is full.
func (w *writer) item() {
	if w.items++; w.items >= partItems {
		w.flush()
	}
}

func (w *writer) flush() {
	if w.err != nil {
		return
	}
	w.lists.finish()
	w.text, w.err = proto.MarshalOptions{Deterministic: true}.MarshalAppend(w.text[:0], &w.part)
	if w.err == nil && len(w.text) > partBytes { // the file would replace a checkpoint that can be read
		w.err = fmt.Errorf("checkpoint: a part has %d bytes, and at most %d can be read back; the previous checkpoint stays, so starts will replay more: "+
			"please report this", len(w.text), partBytes)
	}
	if w.err != nil {
		return
	}
	frame := le.AppendUint32(nil, uint32(len(w.text)))
	frame = le.AppendUint32(frame, crc32.Checksum(w.text, record.Castagnoli))
	_, err := w.w.Write(frame)
	_, err2 := w.w.Write(w.text)
	w.err = errors.Join(err, err2)
	w.part.Reset()
	w.items, w.lists.text = 0, w.lists.text[:0]
	w.pace()
}

// asset writes all balances of an asset. If they span several parts, each part gets its own pb.Asset.
func (w *writer) asset(x *account.Asset) {
	var to *pb.Asset
	begin := func() {
		to = &pb.Asset{Name: x.Name.String(), Decimals: uint32(x.Decimals)}
		w.part.Assets = append(w.part.Assets, to)
	}
	begin()
	w.item()
	for i, a := range x.All() {
		if a.Balance == 0 {
			continue
		}
		if w.items == 0 {
			begin()
		}
		to.Account, to.Balance = append(to.Account, i), append(to.Balance, a.Balance)
		w.item()
	}
}

// holdings writes a market's positions. An account that is owed an update gets one, even if it is unused.
func (w *writer) holdings(market uint32, m *core.Market) {
	late := m.Late
	for i, p := range m.AllPositions() {
		for ; len(late) > 0 && late[0] < i; late = late[1:] {
			w.position(market, m, late[0], &account.Position{}, true)
		}
		if len(late) > 0 && late[0] == i {
			w.position(market, m, i, p, true)
			late = late[1:]
		} else if !p.Empty() || p.Realised != 0 || p.Fees != 0 {
			w.position(market, m, i, p, false)
		}
	}
	for _, i := range late {
		w.position(market, m, i, &account.Position{}, true)
	}
}

func (w *writer) position(market uint32, m *core.Market, i uint32, p *account.Position, late bool) {
	encoded := &pb.Position{
		Market: market, Account: i, Realised: p.Realised, Fees: p.Fees, Late: late,
		LongToday: encodeLeg(&p.Long.Today), LongHistory: encodeLeg(&p.Long.History),
		ShortToday: encodeLeg(&p.Short.Today), ShortHistory: encodeLeg(&p.Short.History),
		LongOpened: encodeLots(m.Opened, i, record.Buy), ShortOpened: encodeLots(m.Opened, i, record.Sell),
	}
	w.part.Positions = append(w.part.Positions, encoded)
	w.items += len(encoded.LongOpened) + len(encoded.ShortOpened)
	w.item()
}

func encodeLeg(l *account.Leg) *pb.Leg {
	if l.Volume == 0 {
		return nil
	}
	return &pb.Leg{Volume: l.Volume, Cost: l.Cost}
}

func encodeLots(opened account.Opened, i uint32, side record.Side) (encoded []*pb.Leg) {
	for _, lots := range opened[account.Holder{Account: i, Side: side}] {
		encoded = append(encoded, &pb.Leg{Volume: lots.Volume, Cost: lots.Cost})
	}
	return encoded
}

func (w *writer) orders(market uint32, m *core.Market, orders []order.Order) {
	for i := range orders {
		stated := m.Stated(&orders[i])
		w.order(market, &stated)
		w.item()
	}
}

// order adds an order to the part.
func (w *writer) order(market uint32, o *order.Stop) *pb.Order {
	n := len(w.part.Orders)
	if n == len(w.spare) {
		w.spare = append(w.spare, new(pb.Order))
	}
	w.part.Orders = w.spare[:n+1]
	encoded := w.spare[n]
	*encoded = pb.Order{
		Id: o.ID, ClientOrderId: o.ClientOrderID, Market: market, Account: o.AccountIndex, Side: uint32(o.Side), Offset: uint32(o.Offset), Kind: uint32(o.Kind),
		Price: o.Price, Volume: o.Volume, Remaining: o.Remaining, FrozenMargin: o.FrozenMargin, FrozenFee: o.FrozenFee,
		ValidUntil: o.ValidUntil, Display: o.Display, Visible: o.Visible, Name: o.Name, Forced: o.Forced,
	}
	if o.TimeInForce != record.GFD {
		encoded.TimeInForce = uint32(o.TimeInForce)
	}
	return encoded
}

func (w *writer) stop(market uint32, s *order.Stop) {
	w.order(market, s).StopTrigger = &pb.StopTrigger{Trigger: uint32(s.Trigger), TriggerPrice: s.TriggerPrice, CancelOwn: s.CancelOwn, Elected: s.Elected}
}

// Read reads a checkpoint. Errors wrap record.ErrCorrupt or record.ErrVersion, or come from the io.Reader.
func Read(from io.Reader) (cluster string, s *core.Snapshot, err error) {
	return readPaced(from, nil)
}

// Parse is Read for a file that is named after a global sequence number. If it has another checkpoint, the error wraps
// record.ErrCorrupt.
func Parse(content []byte, globalSeq uint64) (cluster string, s *core.Snapshot, err error) {
	cluster, s, err = Read(bytes.NewReader(content))
	if err == nil && s.GlobalSeq != globalSeq {
		return "", nil, fmt.Errorf("%w: it is the checkpoint of record %d", record.ErrCorrupt, s.GlobalSeq)
	}
	return cluster, s, err
}

// readPaced is Read for a snapshot with a Pause, which it calls after each part.
func readPaced(from io.Reader, pause func()) (cluster string, s *core.Snapshot, err error) {
	r := &reader{r: bufio.NewReaderSize(from, 1<<18)}
	if err := r.begin(); err != nil {
		return "", nil, err
	}
	for !r.part.Last {
		if err := r.next(); err != nil {
			return "", nil, fmt.Errorf("part %d: %w", r.parts, err)
		}
		r.s.Pause = pause
		r.s.Pace()
	}
	if _, err := r.r.ReadByte(); !errors.Is(err, io.EOF) {
		return "", nil, fmt.Errorf("%w: bytes follow the last part", record.ErrCorrupt)
	}
	if r.s.Former, err = decodeAllDelisted(r.delisted, r.s.Pace); err != nil {
		return "", nil, err
	}
	return r.cluster, &r.s, nil
}

type reader struct {
	r       *bufio.Reader
	part    pb.Part
	raw     rawFields // what part lacks
	parts   int
	text    []byte
	cluster string
	s       core.Snapshot
	// delisted is decoded last. Each garbage collection during the other parts would scan the result.
	delisted [][]byte
}

func (r *reader) begin() error {
	head := make([]byte, 16)
	if err := r.full(head); err != nil {
		return err
	}
	switch stated := le.Uint32(head[8:]); {
	case string(head[:8]) != magic, stated < version, stated > versionMax:
		return fmt.Errorf("%w: it begins with %q", record.ErrCorrupt, head[:12])
	case stated > versionNames:
		return fmt.Errorf("%w %d (this build reads %d to %d)", record.ErrVersion, stated, version, versionNames)
	}
	return nil
}

// full fills b. It reports an early end of file as record.ErrCorrupt.
func (r *reader) full(b []byte) error {
	_, err := io.ReadFull(r.r, b)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w: it ends early", record.ErrCorrupt)
	}
	return err
}

func (r *reader) next() error {
	r.parts++
	frame := make([]byte, 8)
	if err := r.full(frame); err != nil {
		return err
	}
	n := le.Uint32(frame)
	if n > partBytes {
		return fmt.Errorf("%w: length %d", record.ErrCorrupt, n)
	}
	r.text = append(r.text[:0], make([]byte, n)...)
	if err := r.full(r.text); err != nil {
		return err
	}
	if sum := crc32.Checksum(r.text, record.Castagnoli); sum != le.Uint32(frame[4:]) {
		return fmt.Errorf("%w: its CRC32C is %08x, stated as %08x", record.ErrCorrupt, sum, le.Uint32(frame[4:]))
	}
	if err := r.raw.unmarshal(r.text, &r.part, partHead, partOrders, partAnswers, partCash, partOlderAnswers, partOlderCash, partDelisted); err != nil {
		return fmt.Errorf("%w: %w", record.ErrCorrupt, err)
	}
	if (r.parts == 1) != (len(r.raw[partHead]) > 0) {
		return fmt.Errorf("%w: the first part, and no other, has the head", record.ErrCorrupt)
	}
	return r.take()
}

// head begins the snapshot.
func (r *reader) head(text []byte) error {
	var h pb.Head
	var raw rawFields
	err := raw.unmarshal(text, &h, headDelisted)
	if err != nil {
		return fmt.Errorf("%w: %w", record.ErrCorrupt, err)
	}
	r.cluster = h.Cluster
	r.s = core.Snapshot{
		GlobalSeq: h.GlobalSeq, Time: h.Time, LastOrderID: h.LastOrderId, LastTradeID: h.LastTradeId, Orders: h.Orders, Trades: h.Trades,
		AccountSeq: h.AccountSeq, Day: h.Day, FirstRelease: h.FirstRelease, History: h.History,
		AnswersHash: h.AnswersHash,
	}
	if r.s.Money, err = decodeAsset(h.Currency, h.CurrencyDecimals); err != nil {
		return fmt.Errorf("%w: currency: %w", record.ErrCorrupt, err)
	}
	r.delisted, r.text = raw[headDelisted], nil // the entries point into the text
	return nil
}

func (r *reader) take() error {
	if r.parts == 1 {
		if err := r.head(r.raw.last(partHead)); err != nil {
			return err
		}
	}
	if more := r.raw[partDelisted]; len(more) > 0 {
		r.delisted, r.text = append(r.delisted, more...), nil
	}
	if len(r.part.Accounts) > 0 && len(r.s.Markets) > 0 {
		return fmt.Errorf("%w: accounts follow the markets", record.ErrCorrupt)
	}
	for _, a := range r.part.Accounts {
		participant := record.Symbol{}
		if a.Participant != "" {
			var err error
			if participant, err = record.MakeSymbol(a.Participant); err != nil {
				return fmt.Errorf("%w: %w", record.ErrCorrupt, err)
			}
		}
		r.s.Accounts = append(r.s.Accounts, account.Account{ID: a.Id, Balance: a.Balance})
		r.s.Participants = append(r.s.Participants, participant)
	}
	for _, x := range r.part.Assets {
		if err := r.asset(x); err != nil {
			return fmt.Errorf("%w: asset %q: %w", record.ErrCorrupt, x.Name, err)
		}
	}
	for _, text := range r.part.Participants {
		state, err := record.View(text)
		if err != nil || len(state) != 1 || state[0].Type != record.TypeParticipantState {
			return fmt.Errorf("%w: the state of participant %d", record.ErrCorrupt, len(r.s.States))
		}
		r.s.States = append(r.s.States, state[0])
	}
	for _, m := range r.part.Markets {
		if err := r.market(m); err != nil {
			return err
		}
	}
	if err := r.positions(r.part.Positions); err != nil {
		return err
	}
	var o pb.Order
	for _, text := range r.raw[partOrders] {
		if err := proto.Unmarshal(text, &o); err != nil {
			return fmt.Errorf("%w: %w", record.ErrCorrupt, err)
		}
		if err := r.order(&o); err != nil {
			return err
		}
	}
	return r.answers()
}

// answers adds the answers of a part.
func (r *reader) answers() (err error) {
	if err := errors.Join(r.older(&r.s.OlderAnswers, r.raw.last(partOlderAnswers)), r.older(&r.s.OlderCash, r.raw.last(partOlderCash))); err != nil {
		return fmt.Errorf("%w: older answers: %w", record.ErrCorrupt, err)
	}
	if r.s.Answers, err = decodeAnswers(r.s.Answers, r.raw.last(partAnswers)); err == nil {
		r.s.Cash, err = decodeAnswers(r.s.Cash, r.raw.last(partCash))
	}
	if err != nil {
		return fmt.Errorf("%w: answers: %w", record.ErrCorrupt, err)
	}
	return nil
}

// positions adds the positions of a part.
func (r *reader) positions(all []*pb.Position) error {
	for n, p := range all {
		if int(p.Market) >= len(r.s.Markets) || int(p.Account) >= len(r.s.Accounts) {
			return fmt.Errorf("%w: a position in market %d of account %d", record.ErrCorrupt, p.Market, p.Account)
		}
		m := &r.s.Markets[p.Market]
		if len(m.Positions) == cap(m.Positions) { // grow once for all that follow in this market
			end := n
			for end < len(all) && all[end].Market == p.Market {
				end++
			}
			m.Positions = slices.Grow(m.Positions, end-n)
		}
		m.Positions = append(m.Positions, account.Row[account.Position]{Account: p.Account, Value: account.Position{
			Realised: p.Realised, Fees: p.Fees,
			Long:  account.Holding{Today: decodeLeg(p.LongToday), History: decodeLeg(p.LongHistory)},
			Short: account.Holding{Today: decodeLeg(p.ShortToday), History: decodeLeg(p.ShortHistory)},
		}})
		r.opened(p, record.Buy, p.LongOpened)
		r.opened(p, record.Sell, p.ShortOpened)
		if p.Late {
			m.Late = append(m.Late, p.Account)
		}
	}
	return nil
}

// opened adds the lots that an account has opened since the last settlement.
func (r *reader) opened(p *pb.Position, side record.Side, lots []*pb.Leg) {
	if len(lots) == 0 {
		return
	}
	m := &r.s.Markets[p.Market]
	if m.Opened == nil {
		m.Opened = account.Opened{}
	}
	of := account.Holder{Account: p.Account, Side: side}
	for _, l := range lots {
		m.Opened[of] = append(m.Opened[of], account.Lots{Volume: l.Volume, Cost: l.Cost})
	}
}

// asset adds balances of an asset. An asset may continue from the end of the previous part.
func (r *reader) asset(from *pb.Asset) error {
	a, err := decodeAsset(from.Name, from.Decimals)
	if err != nil {
		return err
	}
	if n := len(r.s.Assets); n == 0 || r.s.Assets[n-1].Asset != a {
		r.s.Assets = append(r.s.Assets, account.Asset{Asset: a})
	}
	to := &r.s.Assets[len(r.s.Assets)-1]
	if len(from.Account) != len(from.Balance) {
		return fmt.Errorf("lists of %d and %d entries", len(from.Account), len(from.Balance))
	}
	for n, i := range from.Account {
		if int(i) >= len(r.s.Accounts) || len(to.Amounts) > 0 && i <= to.Amounts[len(to.Amounts)-1].Account {
			return fmt.Errorf("account %d of %d is out of order", i, len(r.s.Accounts))
		}
		to.Amounts = append(to.Amounts, account.Row[account.Amount]{Account: i, Value: account.Amount{Balance: from.Balance[n]}})
	}
	return nil
}

// decodeAsset returns the zero value for an empty name.
func decodeAsset(name string, decimals uint32) (a order.Asset, err error) {
	if name == "" {
		return a, nil
	}
	if a.Name, err = record.MakeSymbol(name); err == nil && decimals > 0xff {
		err = fmt.Errorf("%d decimals", decimals)
	}
	a.Decimals = uint8(decimals)
	return a, err
}

func decodeLeg(l *pb.Leg) account.Leg { return account.Leg{Volume: l.GetVolume(), Cost: l.GetCost()} }

func (r *reader) market(m *pb.Market) error {
	listed, err := record.View(m.Listed)
	if err != nil || len(listed) != 1 || listed[0].Type != record.TypeInstrumentListed {
		return fmt.Errorf("%w: market %d is not listed", record.ErrCorrupt, len(r.s.Markets))
	}
	terms := order.FromListed(listed[0].InstrumentListed())
	if m.LimitRounding > uint32(record.RoundNearest) || m.Floating > uint32(record.FloatingNone) {
		return fmt.Errorf("%w: %s has the rounding %d and the floating rule %d", record.ErrVersion, terms.Symbol, m.LimitRounding, m.Floating)
	}
	if m.LastDayLimit > math.MaxUint16 || len(m.MarginGroup) > record.SymbolSize {
		return fmt.Errorf("%w: terms of %s", record.ErrCorrupt, terms.Symbol)
	}
	terms.LastDay, terms.LastLimit, terms.Rounding, terms.CostByLot, terms.Floating = m.LastDay, uint16(m.LastDayLimit), record.Rounding(m.LimitRounding), m.CostByLot, record.Floating(m.Floating)
	copy(terms.MarginGroup[:], m.MarginGroup)
	terms.LongName = m.LongName
	if terms.Pair, err = decodePair(m.Pair); err != nil {
		return fmt.Errorf("%w: assets of %s: %w", record.ErrCorrupt, terms.Symbol, err)
	}
	if m.Phase > uint32(record.Closed) || m.NextPhase > uint32(record.Closed) {
		return fmt.Errorf("%w: %s is in phase %d, before %d", record.ErrVersion, terms.Symbol, m.Phase, m.NextPhase)
	}
	r.s.Markets = append(r.s.Markets, core.Market{
		Phase: calendar.Phase{Now: record.Phase(m.Phase), Next: record.Phase(m.NextPhase), Ends: m.PhaseEnds},
		Terms: terms, Seq: listed[0].Seq, DaySeq: m.DaySeq, Halted: m.Halted, Expired: m.Expired,
		Last: m.LastPrice, Settled: m.Settled, Settlement: m.SettlementPrice, Final: order.FinalPrice{Units: m.FinalPrice, Decimals: uint8(m.FinalDecimals)}, Volume: m.Volume, Turnover: m.Turnover, LotWorth: m.LotWorth, Until: make(map[uint64]uint32), Names: make(map[uint64]string), Icebergs: make(map[uint64]order.Iceberg),
	})
	return nil
}

func (r *reader) order(o *pb.Order) error {
	if int(o.Market) >= len(r.s.Markets) || int(o.Account) >= len(r.s.Accounts) || o.Side > 0xff || o.Offset > 0xff || o.Kind > 0xff || o.TimeInForce > 0xff {
		return fmt.Errorf("%w: order %d in market %d of account %d", record.ErrCorrupt, o.Id, o.Market, o.Account)
	}
	m := &r.s.Markets[o.Market]
	decoded := order.Order{
		ID: o.Id, ClientOrderID: o.ClientOrderId, Account: r.s.Accounts[o.Account].ID, AccountIndex: o.Account,
		Side: record.Side(o.Side), Offset: record.Offset(o.Offset), Kind: record.Kind(o.Kind), TimeInForce: cmp.Or(record.TimeInForce(o.TimeInForce), record.GFD),
		Price: o.Price, Volume: o.Volume, Remaining: o.Remaining, FrozenMargin: o.FrozenMargin, FrozenFee: o.FrozenFee, Forced: o.Forced,
	}
	iceberg := order.Iceberg{Display: o.Display, Visible: o.Visible}
	if w := o.StopTrigger; w != nil {
		if w.Trigger > 0xff {
			return fmt.Errorf("%w: order %d waits for trigger %d", record.ErrCorrupt, o.Id, w.Trigger)
		}
		m.Stops = append(m.Stops, order.Stop{Order: decoded, Trigger: record.Trigger(w.Trigger), TriggerPrice: w.TriggerPrice, CancelOwn: w.CancelOwn, Elected: w.Elected, ValidUntil: o.ValidUntil, Name: o.Name, Iceberg: iceberg})
		return nil
	}
	if o.ValidUntil != 0 {
		m.Until[o.Id] = o.ValidUntil
	}
	if o.Name != "" {
		m.Names[o.Id] = o.Name
	}
	if iceberg != (order.Iceberg{}) {
		m.Icebergs[o.Id] = iceberg
	}
	side := &m.Bids
	if decoded.Side == record.Sell {
		side = &m.Asks
	}
	if n := len(*side); n == cap(*side) && n > 0 {
		// append would grow it by only a quarter, and in one move, during which the runtime cannot stop the world.
		grown := make([]order.Order, 0, 2*n)
		for piece := range slices.Chunk(*side, partItems) {
			grown = append(grown, piece...)
			r.s.Pace()
		}
		*side = grown
	}
	*side = append(*side, decoded)
	return nil
}
