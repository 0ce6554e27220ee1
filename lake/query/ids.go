package query

// An engine gives each id as a number, as a text, or as both. The files always have a number, which for a text alone is its
// hash. The schema public shows one column with what was sent, so its type depends on the forms that a history has.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/clientid"
	"github.com/countinghouse/countinghouse/record/feature"
)

// idKind is a kind of id. All columns of a kind have one type, so that they can be joined.
type idKind uint8

const (
	accountID idKind = iota
	orderID
	tradeID
	clientID
	referenceID
	idKinds
)

// idKindOf holds the kinds by the names of columns.
var idKindOf = map[string]idKind{
	"account": accountID, "maker_account": accountID, "taker_account": accountID,
	"order_id": orderID, "maker_order_id": orderID, "taker_order_id": orderID,
	"trade_id": tradeID, "client_order_id": clientID, "reference": referenceID,
}

// textColumn returns the name of the column with the texts of a column of ids.
func textColumn(ids string) string { return strings.TrimSuffix(ids, "_id") + "_text" }

// numberOf returns the number that is stored for a text alone.
func (k idKind) numberOf(text string) uint64 {
	if k == clientID {
		number, _ := clientid.Of(text)
		return number
	}
	return record.TextID(text)
}

// numberFunction is numberOf in SQL.
func (k idKind) numberFunction() string {
	if k == clientID {
		return "client_id"
	}
	return "text_id"
}

// idForms is a set of the ways in which ids were given.
type idForms uint8

const (
	asNumber idForms = 1 << iota
	asText
	asBoth // then the number is the id, and the text its label
	asZero // a trade's id, which then counts as a number; see zeroText
)

// zeroText is how an import keeps the id 0, because the number 0 stands for none.
const zeroText = "0"

func (f idForms) has(some idForms) bool { return f&some != 0 }

// idColumn is a stored column of ids that public shows.
type idColumn struct {
	table *tables.Table
	name  string
	topic record.Topic
	of    func(*record.Record) uint64
}

func (c idColumn) kind() idKind { return idKindOf[c.name] }

// showsNumbers reports whether an id without a text was given as a number. Up to v0.8, an opening has lost its text.
func (c idColumn) showsNumbers() bool { return c.table != tables.CashMovements }

// shownIDs leaves out busts, which public shows with the ids of their trades.
var shownIDs = slices.Concat(
	[]idColumn{
		{tables.Trades, "trade_id", record.TopicTradeText, func(r *record.Record) uint64 { return r.TradeExecuted().TradeID }},
		{tables.Trades, "maker_order_id", record.TopicMakerOrderText, func(r *record.Record) uint64 { return r.TradeExecuted().MakerOrderID }},
		{tables.Trades, "taker_order_id", record.TopicTakerOrderText, func(r *record.Record) uint64 { return r.TradeExecuted().TakerOrderID }},
		{tables.Trades, "maker_account", record.TopicMakerAccountText, func(r *record.Record) uint64 { return r.TradeExecuted().MakerAccount }},
		{tables.Trades, "taker_account", record.TopicTakerAccountText, func(r *record.Record) uint64 { return r.TradeExecuted().TakerAccount }},
		{tables.AccountUpdates, "account", record.TopicAccountText, func(r *record.Record) uint64 { return r.AccountUpdate().Account }},
		{tables.CashMovements, "account", record.TopicAccountText, func(r *record.Record) uint64 { return r.AccountOpened().Account }},
		{tables.AssetEntries, "account", record.TopicAccountText, func(r *record.Record) uint64 { return r.AssetEntry().Account }},
		{tables.AssetEntries, "reference", record.TopicReferenceText, func(r *record.Record) uint64 { return r.AssetEntry().Reference }},
		{tables.OtherEvents, "order_id", record.TopicOrderText, func(r *record.Record) uint64 { return r.OtherEvent().OrderID }},
		{tables.OtherEvents, "account", record.TopicAccountText, func(r *record.Record) uint64 { return r.OtherEvent().Account }},
	},
	idsOfOrders(tables.OrderEvents), idsOfOrders(tables.RejectedRequests),
)

func idsOfOrders(t *tables.Table) []idColumn {
	return []idColumn{ // all records of orders have their ids at the same offsets
		{t, "order_id", record.TopicOrderText, func(r *record.Record) uint64 { return r.OrderInsert().OrderID }},
		{t, "account", record.TopicAccountText, func(r *record.Record) uint64 { return r.OrderInsert().Account }},
		{t, "client_order_id", record.TopicClientOrderText, func(r *record.Record) uint64 { return r.OrderInsert().ClientOrderID }},
	}
}

// columnSet has a bit for each index of shownIDs.
type columnSet uint32

func (s columnSet) has(column int) bool { return s&(1<<column) != 0 }
func (s *columnSet) add(column int)     { *s |= 1 << column }

// idFacts is what is known of a history's ids. Learning a fact twice changes nothing.
type idFacts struct {
	forms      [idKinds]idForms
	isPresumed [idKinds]bool // see presume
	// In these columns, some row has an id, has a text, may have no id, and may have no text.
	used, named, lacksID, lacksText columnSet

	// Our exchange encodes a client's text in a number from 2^63 on. It records a long one beside its order.
	hasPlainClients, hasEncodedClients, hasLongClients bool
}

func (k *idFacts) add(other idFacts) {
	for kind, forms := range other.forms {
		k.forms[kind] |= forms
	}
	k.used, k.named = k.used|other.used, k.named|other.named
	k.lacksID, k.lacksText = k.lacksID|other.lacksID, k.lacksText|other.lacksText
	k.hasPlainClients, k.hasEncodedClients = k.hasPlainClients || other.hasPlainClients, k.hasEncodedClients || other.hasEncodedClients
	k.hasLongClients = k.hasLongClients || other.hasLongClients
}

// addTransactions learns from whole transactions.
func (k *facts) addTransactions(records []*record.Record) error {
	k.asSent = k.asSent || tables.LevelOf(records) >= feature.AsSent
	var details record.Details
	for at, r := range records {
		k.ids.hasLongClients = k.ids.hasLongClients || isClientText(r)
		t := tables.Of(r.Type)
		if r.Back() != 0 || isOfLedger(r) || !slices.ContainsFunc(shownIDs, func(c idColumn) bool { return c.table == t }) {
			continue
		}
		if err := details.Read(r.GlobalSeq, records[at+1:]); err != nil {
			return err
		}
		if t == tables.Trades {
			k.fees.addTrade(r, &details)
		}
		for i, column := range shownIDs {
			if column.table != t {
				continue
			}
			text := string(details.Text(column.topic))
			if column.kind() == clientID && at > 0 && isClientText(records[at-1]) {
				text = records[at-1].OrderNamed().Text()
			}
			k.ids.addID(i, column.of(r), text)
		}
	}
	return nil
}

// isClientText reports whether a record has the text of the client's id of the next one.
func isClientText(r *record.Record) bool { return r.Type == record.TypeOrderNamed && !r.IsNote() }

func (k *idFacts) addID(column int, number uint64, text string) {
	kind := shownIDs[column].kind()
	k.addRange(column, int64(number), int64(number))
	switch {
	case text == "":
		k.lacksText.add(column)
		if number != 0 && shownIDs[column].showsNumbers() {
			k.forms[kind] |= asNumber
		}
		return
	case kind == tradeID && text == zeroText && number == kind.numberOf(text):
		k.forms[kind] |= asZero
	case number == kind.numberOf(text):
		k.forms[kind] |= asText
	default:
		k.forms[kind] |= asBoth
	}
	k.named.add(column)
}

// addRange learns from the lowest and the highest number of some rows, as the files store them.
func (k *idFacts) addRange(column int, low, high int64) {
	if low != 0 || high != 0 {
		k.used.add(column)
	}
	if low <= 0 && 0 <= high {
		k.lacksID.add(column)
	}
	if shownIDs[column].kind() == clientID {
		k.hasPlainClients, k.hasEncodedClients = k.hasPlainClients || high > 0, k.hasEncodedClients || low < 0
	}
}

// addBounds learns what a manifest says of a file. Which forms its ids have is left to the census.
func (k *idFacts) addBounds(t *tables.Table, f *warehouse.File) {
	if t == tables.OrderNames {
		low, high, known := f.Range("order_id")
		k.hasLongClients = k.hasLongClients || low != 0 || high != 0 || !known
	}
	for i, column := range shownIDs {
		if column.table != t || hasNoSentEntries(f) {
			continue
		}
		low, high, known := f.Range(column.name)
		if !known && !f.AllNull(column.name) {
			high = 1
		}
		k.addRange(i, low, high)
		text := textColumn(column.name)
		if f.Stores(text) && !f.AllNull(text) {
			k.named.add(i)
		}
		if !f.Stores(text) || f.HasNulls(text) {
			k.lacksText.add(i)
		}
	}
}

func (s columnSet) some(fits func(idColumn) bool) bool {
	for i, column := range shownIDs {
		if s.has(i) && fits(column) {
			return true
		}
	}
	return false
}

// someOf reports whether a set has a column of a kind.
func (s columnSet) someOf(kind idKind) bool {
	return s.some(func(c idColumn) bool { return c.kind() == kind })
}

// hasTable reports whether a set has a column of a table.
func (s columnSet) hasTable(t *tables.Table) bool {
	return s.some(func(c idColumn) bool { return c.table == t })
}

// idShape is the part of a shape that says how ids are shown.
type idShape struct {
	forms              [idKinds]idForms
	isLinked           [idKinds]bool // see links.go
	lacksID, lacksText columnSet
	// LongClients means that our exchange has recorded the text of a client's id apart.
	LongClients bool
}

func (c *cut) idShape() idShape {
	k := c.facts.ids
	s := idShape{lacksID: k.lacksID, lacksText: k.lacksText}
	if c.lots.anyUnfinished {
		s.lacksText = ^columnSet(0)
	}
	for kind := range idKinds {
		switch {
		case c.facts.foreign && k.forms[kind].has(asText|asBoth):
			s.forms[kind] = k.forms[kind]
		case k.used.someOf(kind):
			s.forms[kind] = asNumber | k.forms[kind]&asZero
		}
	}
	for _, kind := range linkedKinds {
		s.isLinked[kind] = s.forms[kind].has(asText) && s.forms[kind].has(asBoth) && !k.isPresumed[kind]
	}
	if !c.facts.foreign && k.hasEncodedClients {
		s.forms[clientID], s.LongClients = asText, k.hasLongClients
		if k.hasPlainClients {
			s.forms[clientID] |= asNumber
		}
	}
	return s
}

// Value returns what public shows of a column of ids, from that and from the column with its texts. If these come straight
// from a stored table, its name saves the cases that it lacks: DuckDB skips rows best by a bare column.
func (s idShape) Value(table, column string) string {
	at := slices.IndexFunc(shownIDs, func(c idColumn) bool { return c.table.Name == table && c.name == column })
	kind, number, text := idKindOf[column], column, textColumn(column)
	if at < 0 || s.lacksID.has(at) {
		number = "nullif(" + column + ", 0)"
	}
	switch forms := s.forms[kind]; {
	case !forms.has(asText) && forms.has(asZero):
		return fmt.Sprintf("if(%s = %d, 0, %s)", column, kind.numberOf(zeroText), number)
	case !forms.has(asText):
		return number
	case forms.has(asBoth):
		return fmt.Sprintf("CASE WHEN %s = %s(%s) THEN %[3]s ELSE CAST(%s AS VARCHAR) END", column, kind.numberFunction(), text, number)
	case at < 0 || s.lacksText.has(at):
		return fmt.Sprintf("coalesce(%s, CAST(%s AS VARCHAR))", text, number)
	}
	return text
}

// ID is Value for a select list, with the column of labels if there are any.
func (s idShape) ID(table, column string) string {
	shown := s.Value(table, column) + " AS " + column
	if s.HasLabels(column) {
		shown += ", " + textColumn(column)
	}
	return shown
}

// HasLabels reports whether some id of a column's kind was given as both a number and a text.
func (s idShape) HasLabels(column string) bool { return s.forms[idKindOf[column]].has(asBoth) }

// IsText reports whether public shows the ids of a column's kind as texts.
func (s idShape) IsText(column string) bool { return s.forms[idKindOf[column]].has(asText) }

// HasOnlyTexts reports whether no id of a column's kind was given as a number.
func (s idShape) HasOnlyTexts(column string) bool { return s.forms[idKindOf[column]] == asText }
