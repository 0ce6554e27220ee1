package tables

// The texts of an event of feature.OneForm get no rows in packed_texts, if packing the columns of the event's row gives their very
// bytes. That row then stands for their records too, and has the texts as own values.
//
// Each exporter and each repair must make the same choice, and a restore packs the texts again. So what this file and
// record.Packer make of such a row is part of the format.

import (
	"fmt"
	"unsafe"

	"github.com/countinghouse/countinghouse/record"
)

// A manifest counts the values of these columns, and so the records of a file.
const (
	// LastSeqColumn has the global sequence number of a row's last record, if that is not the event's own.
	LastSeqColumn = "last_global_seq"
	// LongTextsColumn is true if the texts are two records, and otherwise null.
	LongTextsColumn = "long_texts"
)

// ownRecordsMax is the most records of texts that a row stands for.
const ownRecordsMax = 2

// span says which records of texts a row stands for. The row's transaction_end is that of the last one.
type span struct {
	LastGlobalSeq int64 `parquet:"last_global_seq,delta,optional" own:"mark"`
	LongTexts     bool  `parquet:"long_texts,optional" own:"mark"`
}

func (s *span) hasOwnTexts() bool { return s.LastGlobalSeq != 0 }

// eventTexts has the texts that a row's columns can give back.
type eventTexts struct {
	marks  record.Marks // of a trade
	client string       // of an order
	ids    [len(tradeTopics)]string
	data   string
}

var (
	tradeTopics = [...]record.Topic{record.TopicTradeText, record.TopicMakerOrderText, record.TopicTakerOrderText, record.TopicMakerAccountText, record.TopicTakerAccountText}
	orderTopics = [...]record.Topic{record.TopicOrderText, record.TopicAccountText}
)

func topicsOf(event record.Type) []record.Topic {
	if event.IsEngineTrade() {
		return tradeTopics[:]
	}
	return orderTopics[:]
}

// shared returns bytes as a text, without a copy.
func shared(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// textsIn returns texts that are valid until the details are read again.
func textsIn(d *record.Details, event record.Type) eventTexts {
	x := eventTexts{data: shared(d.Text(record.TopicData))}
	for i, topic := range topicsOf(event) {
		x.ids[i] = shared(d.Text(topic))
	}
	if event.IsEngineTrade() {
		x.marks = d.Marks()
	} else {
		x.client = shared(d.Text(record.TopicClientOrderText))
	}
	return x
}

// repacker makes the records of an event's texts. The zero value is ready.
type repacker struct {
	packer  record.Packer
	details record.Details
	records [ownRecordsMax]record.Record
}

// pack returns records without flags, which the next call overwrites. It returns none if a row cannot stand for them.
func (p *repacker) pack(event *record.Header, x *eventTexts) []record.Record {
	p.packer.Reset()
	p.packer.AddMarks(x.marks)
	if x.client != "" {
		p.packer.AddTagged(record.TopicClientOrderText, x.client)
	}
	for i, topic := range topicsOf(event.Type) {
		if !p.add(topic, x.ids[i]) {
			return nil
		}
	}
	if !p.add(record.TopicData, x.data) {
		return nil
	}
	n := 0
	for ; p.packer.HasPiece(); n++ {
		if n == len(p.records) {
			return nil
		}
		r, distance := &p.records[n], n+1
		r.Header = record.Header{
			Version: record.Version, Type: p.packer.NextType(event.Type, distance), Seq: event.Seq + uint64(distance),
			GlobalSeq: event.GlobalSeq + uint64(distance), Time: event.Time, Instrument: event.Instrument,
		}
		p.packer.TakeNext(r, distance)
	}
	return p.records[:n]
}

func (p *repacker) add(topic record.Topic, text string) (fits bool) {
	fits = len(text) <= record.PackedTextMax
	if fits && text != "" {
		p.packer.Add(topic, text)
	}
	return fits
}

// countOwn returns for how many of the records after an event its row stands. They are the rest of its transaction, or more.
func (p *repacker) countOwn(event *record.Record, after []*record.Record) int {
	if !event.Type.HasEarlierForm() || event.Flags&record.FlagLast != 0 {
		return 0
	}
	details := 0
	for details < len(after) && after[details].IsDetailOf(event.GlobalSeq) {
		details++
	}
	if details == 0 || details > ownRecordsMax || p.details.Read(event.GlobalSeq, after[:details]) != nil {
		return 0
	}
	x := textsIn(&p.details, event.Type)
	again := p.pack(&event.Header, &x)
	if len(again) != details {
		return 0
	}
	again[details-1].Flags = after[details-1].Flags & record.FlagLast
	for i := range again {
		if again[i] != *after[i] {
			return 0
		}
	}
	return details
}

// moveToOwn reads the own texts of an event. It returns false if that has none. The events must come in order.
func (c *cursor) moveToOwn(h *Head, s *span) bool {
	*s = span{}
	event := uint64(h.GlobalSeq)
	c.ahead.own = from(c.ahead.own, event)
	count := 0
	for count < len(c.ahead.own) && c.ahead.own[count].IsDetailOf(event) {
		count++
	}
	if count == 0 {
		return false
	}
	prefetchAhead(c.ahead.own, 1)
	if err := c.said.Read(event, c.ahead.own[:count]); err != nil && c.err == nil {
		c.err = err
	}
	last := c.ahead.own[count-1]
	*s, h.TransactionEnd = span{int64(last.GlobalSeq), count == ownRecordsMax}, last.Flags&record.FlagLast != 0
	return true
}

type tradeTexts struct {
	TradeText        string `parquet:"trade_text,optional" own:"value"`
	MakerOrderText   string `parquet:"maker_order_text,optional" own:"value"`
	TakerOrderText   string `parquet:"taker_order_text,optional" own:"value"`
	MakerAccountText string `parquet:"maker_account_text,dict,optional" own:"value"`
	TakerAccountText string `parquet:"taker_account_text,dict,optional" own:"value"`
	Data             []byte `parquet:"data,optional" own:"value"`
}

func (c *cursor) tradeTexts() tradeTexts {
	return tradeTexts{
		c.text(record.TopicTradeText), c.text(record.TopicMakerOrderText), c.text(record.TopicTakerOrderText),
		c.text(record.TopicMakerAccountText), c.text(record.TopicTakerAccountText), c.data(),
	}
}

func (t *restoredTrade) ownTexts() (span, eventTexts) {
	ids := [...]string{t.TradeText, t.MakerOrderText, t.TakerOrderText, t.MakerAccountText, t.TakerAccountText}
	return t.span, eventTexts{marks: record.Marks(t.Marks), ids: ids, data: shared(t.Data)}
}

type orderTexts struct {
	OrderText       string `parquet:"order_text,optional" own:"value"`
	ClientOrderText string `parquet:"client_order_text,optional" own:"value"`
	AccountText     string `parquet:"account_text,dict,optional" own:"value"`
	Data            []byte `parquet:"data,optional" own:"value"`
}

func (c *cursor) orderTexts() orderTexts {
	return orderTexts{c.text(record.TopicOrderText), c.text(record.TopicClientOrderText), c.text(record.TopicAccountText), c.data()}
}

func (e *restoredOrderEvent) ownTexts() (span, eventTexts) {
	return e.span, eventTexts{client: e.ClientOrderText, ids: [len(tradeTopics)]string{e.OrderText, e.AccountText}, data: shared(e.Data)}
}

// restoreTexts returns the further records that a row stands for, and moves the end of the transaction from its event to them.
// The next call overwrites them.
func (p *repacker) restoreTexts(row any, event *record.Record) ([]record.Record, error) {
	holder, mayHave := row.(interface{ ownTexts() (span, eventTexts) })
	if !mayHave {
		return nil, nil
	}
	s, x := holder.ownTexts()
	if !s.hasOwnTexts() {
		return nil, nil
	}
	texts := p.pack(&event.Header, &x)
	if len(texts) == 0 || texts[len(texts)-1].GlobalSeq != uint64(s.LastGlobalSeq) {
		return nil, fmt.Errorf("%w: the texts of record %d do not end with record %d", record.ErrCorrupt, event.GlobalSeq, s.LastGlobalSeq)
	}
	texts[len(texts)-1].Flags, event.Flags = event.Flags, 0
	return texts, nil
}
