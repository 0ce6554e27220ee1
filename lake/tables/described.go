package tables

// Some tables get the texts of their events when a row is first written, and keep them through every rewrite. Unlike the
// derived columns of finished rows, these depend on no lot, and no earlier release has stored their records without them.
// A restore ignores them.

import "github.com/countinghouse/countinghouse/record"

// describer is implemented by the rows of such tables. describe sets the columns with texts.
type describer interface{ describe(*cursor) }

// ownValues has what an engine may add to any event.
type ownValues struct {
	Data   []byte `parquet:"data,optional"`
	Fields string `parquet:"fields,optional"`
}

func (c *cursor) ownValues() ownValues { return ownValues{c.data(), c.fields()} }

// marked has the record.Marks of an event.
type marked struct {
	Marks int32 `parquet:"marks,optional"`
}

func (t *trade) describe(c *cursor) {
	t.Marks = 0
	if mayHaveMarks := t.MakerFee == 0 || t.TakerFee == 0 || t.TakerSide == takers[0]; mayHaveMarks {
		t.Marks = c.marks(t.GlobalSeq)
	}
}

func (u *AccountUpdate) describe(c *cursor) { u.Marks = c.marks(u.GlobalSeq) }

// marks reads an event's texts only if they are tagged, which few are. The events must come in order.
func (c *cursor) marks(globalSeq int64) int32 {
	c.ahead.packed = from(c.ahead.packed, uint64(globalSeq))
	if len(c.ahead.packed) == 0 || c.ahead.packed[0].Type != record.TypeTaggedTexts {
		return 0
	}
	c.moveTo(globalSeq)
	return int32(c.said.Marks())
}

func (t *terms) describe(c *cursor) {
	c.moveTo(t.GlobalSeq)
	t.Fields = c.fields()
}

func (c *cashMovement) describe(texts *cursor) {
	texts.moveTo(c.GlobalSeq)
	c.AccountText, c.ownValues = texts.text(record.TopicAccountText), texts.ownValues()
}

func (s *tradingState) describe(c *cursor) {
	if s.Phase == delistedPhase {
		c.moveToInAccounts(s.GlobalSeq)
	} else {
		c.moveTo(s.GlobalSeq)
	}
	s.ownValues, s.Marks = c.ownValues(), int32(c.said.Marks())
}

func (e *orderEvent) describe(c *cursor) {
	e.StatesZero = false
	isInTicks, hasOldZero := e.StatedIn == "", e.OldPriceTicks != nil && *e.OldPriceTicks == 0
	if isInTicks && (e.PriceTicks == 0 || hasOldZero) {
		c.moveTo(e.GlobalSeq)
		e.StatesZero = c.said.StatesZero
	}
}

// accountEventTexts has the texts of an event that lies in the account stream, whichever instrument it is about.
type accountEventTexts struct {
	ForInstrument string `parquet:"for_instrument,dict,optional"`
	OrderText     string `parquet:"order_text,optional"`
	AccountText   string `parquet:"account_text,dict,optional"`
	ownValues
}

func (c *cursor) accountEventTexts() accountEventTexts {
	return accountEventTexts{c.text(record.TopicInstrument), c.text(record.TopicOrderText), c.text(record.TopicAccountText), c.ownValues()}
}

// otherEvent is a row of the table other_events.
type otherEvent struct {
	Head
	Kind    string `parquet:"kind,dict,optional"`
	OrderID int64  `parquet:"order_id,optional"`
	Account int64  `parquet:"account,dict,optional"`
	accountEventTexts
}

func (e *otherEvent) set(r *record.Record, _ Scale) {
	e.OrderID, e.Account = int64(r.OtherEvent().OrderID), int64(r.OtherEvent().Account)
}

func (e *otherEvent) describe(c *cursor) {
	c.moveTo(e.GlobalSeq)
	e.Kind, e.accountEventTexts = c.text(record.TopicKind), c.accountEventTexts()
}

func (e *otherEvent) recordType() (record.Type, error) { return record.TypeOtherEvent, nil }

func (e *otherEvent) restore(r *record.Record) error {
	b := r.OtherEvent()
	b.OrderID, b.Account = uint64(e.OrderID), uint64(e.Account)
	return nil
}

// rejectedRequest is a row of the table rejected_requests. What the engine has not stated is null.
type rejectedRequest struct {
	Head
	Request         string        `parquet:"request,dict,optional"`
	Cause           string        `parquet:"cause,dict,optional"`
	OrderID         int64         `parquet:"order_id,optional"`
	ClientOrderID   int64         `parquet:"client_order_id,optional"`
	Account         int64         `parquet:"account,dict,optional"`
	Side            string        `parquet:"side,dict,optional"`
	PositionEffect  string        `parquet:"position_effect,dict,optional"`
	Kind            string        `parquet:"kind,dict,optional"`
	TimeInForce     string        `parquet:"time_in_force,dict,optional"`
	Price           derivedAmount `parquet:"price,decimal(12:38),optional"`
	Volume          *int64        `parquet:"volume,optional"`
	Quantity        derivedAmount `parquet:"quantity,decimal(12:38),optional"` // null if the engine gave a volume
	Trigger         string        `parquet:"trigger,dict,optional"`
	TriggerPrice    derivedAmount `parquet:"trigger_price,decimal(12:38),optional"`
	StatedIn        string        `parquet:"stated_in,dict"`
	StatedLot       derivedAmount `parquet:"stated_lot,dict,decimal(12:38),optional"`
	ClientOrderText string        `parquet:"client_order_text,optional"`
	accountEventTexts
}

func (j *rejectedRequest) set(r *record.Record, _ Scale) {
	b := r.DecimalOrder()
	n := b.Numbers()
	j.OrderID, j.ClientOrderID, j.Account = int64(b.OrderID), int64(b.ClientOrderID), int64(b.Account)
	j.Side, j.PositionEffect, j.Trigger = sides.orNull(uint8(b.Side)), effects.orNull(uint8(b.Offset)), triggers.orNull(uint8(b.Trigger))
	j.Kind, j.TimeInForce = kinds.orNull(uint8(b.Kind)), validity.orNull(uint8(b.TimeInForce))
	j.Price, j.TriggerPrice = j.Price.stating(n.Price), j.TriggerPrice.stating(n.TriggerPrice)
	j.StatedIn, j.StatedLot = statedUnits.of(b.InLots), j.StatedLot.stating(n.Lot)
	j.Volume, j.Quantity = nil, nil
	if lots, isWhole := b.Volume(n.Quantity); isWhole {
		j.Volume = new(lots)
	}
	if b.InLots == 0 {
		j.Quantity = j.Quantity.stating(n.Quantity)
	}
}

func (j *rejectedRequest) describe(c *cursor) {
	c.moveTo(j.GlobalSeq)
	j.Request, j.Cause, j.ClientOrderText = c.text(record.TopicRequest), c.text(record.TopicCause), c.text(record.TopicClientOrderText)
	j.accountEventTexts = c.accountEventTexts()
}

func (j *rejectedRequest) recordType() (record.Type, error) { return record.TypeRejection, nil }

func (j *rejectedRequest) restore(r *record.Record) error {
	var w words
	b := r.DecimalOrder()
	b.OrderID, b.ClientOrderID, b.Account = uint64(j.OrderID), uint64(j.ClientOrderID), uint64(j.Account)
	b.Side, b.Offset = record.Side(w.read(sides, j.Side)), record.Offset(w.read(effects, j.PositionEffect))
	b.Kind, b.TimeInForce = record.Kind(w.read(kinds, j.Kind)), record.TimeInForce(w.read(validity, j.TimeInForce))
	b.Trigger, b.InLots = record.Trigger(w.read(triggers, j.Trigger)), w.read(statedUnits, j.StatedIn)
	n := record.OrderNumbers{Price: w.number(j.Price), Quantity: w.number(j.Quantity), TriggerPrice: w.number(j.TriggerPrice), Lot: w.number(j.StatedLot)}
	if b.InLots != 0 && j.Volume != nil {
		n.Quantity = record.Number{Units: *j.Volume, IsStated: true}
	}
	b.SetNumbers(n)
	return w.err
}
