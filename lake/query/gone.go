package query

// Names and values of the stored form are not in public. A statement that uses one is told what to write.

import (
	"regexp"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/lake/query/sqltext"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/record"
)

const feesAdvice = "Each fee is in fills, with its asset."

// storedEvents holds advice for the values that only stored has in the column event.
var storedEvents = map[string]string{
	"insert": "Write 'order'.", "withdraw": "Write 'withdrawal'.", "open": "Write 'account_opened'.", "sequence": "Ask the table transactions.",
	"maker-fee": feesAdvice, "taker-fee": feesAdvice,
}

// lotsByDay are the columns that only our exchange fills.
var lotsByDay = []string{"long_today", "long_history", "short_today", "short_history"}

const lotsAdvice = "The columns long and short have the position."

// goneForms refuses what would silently find nothing in public.
func (k comparisonCheck) goneForms(tokens []sqltext.Token) error {
	if k.readsStored {
		return nil
	}
	for _, c := range comparisonsOf(tokens, func(name string) bool { return name == "event" || name == "instrument" }) {
		text, _ := c.text(k.args)
		switch {
		case c.column == "instrument" && text == record.AccountStream:
			return refuse("only the schema stored has the instrument "+quote(text), "In public, an event of no instrument has null there.")
		case c.column == "event" && storedEvents[text] != "":
			return refuse("only the schema stored has the event "+quote(text), storedEvents[text])
		case c.column == "event" && c.isPattern && strings.Contains(text, "fee"):
			return refuse("only the schema stored has fees as events", feesAdvice)
		}
	}
	readsForeign := slices.ContainsFunc(k.seen, func(c *cut) bool { return c.facts.foreign && c.facts.ids.used.hasTable(tables.AccountUpdates) })
	if at := slices.IndexFunc(tokens, func(t sqltext.Token) bool { return slices.Contains(lotsByDay, t.Name()) }); at >= 0 && readsForeign {
		return refuse("your engine states no "+tokens[at].Name(), lotsAdvice)
	}
	return nil
}

var (
	missingTable  = regexp.MustCompile(`^Catalog Error: Table with name "?(\w+)"? does not exist`)
	missingColumn = regexp.MustCompile(`^Binder Error: .*?(?i:column)(?: named)? "(\w+)"`)
)

// usersNames undoes chooseViews and inSchemas in a message.
var usersNames = func() *strings.Replacer {
	pairs := []string{constantPrefix, ""}
	for _, t := range tables.All {
		pairs = append(pairs, storedName(t), StoredSchema+"."+t.Name)
	}
	return strings.NewReplacer(pairs...)
}()

// withAdvice adds to DuckDB's message about a missing name what to write in its place.
func withAdvice(message string) string {
	first, rest, _ := strings.Cut(message, "\n")
	if found := missingTable.FindStringSubmatch(first); found != nil && adviceOnTable(found[1]) != "" {
		return first + " " + adviceOnTable(found[1])
	}
	found := missingColumn.FindStringSubmatch(first)
	isMissing := strings.Contains(first, "not found") || strings.Contains(first, "does not")
	if found != nil && isMissing && adviceOnColumn(found[1]) != "" {
		return first + " " + adviceOnColumn(found[1]) + "\n" + rest
	}
	return message
}

func adviceOnTable(name string) string {
	switch {
	case name == "standing_trades":
		return "Write trades, which has only the trades that stand."
	case name == tables.CashMovements.Name, name == tables.Adjustments.Name:
		return "Ask asset_entries or accounts, or write " + StoredSchema + "." + name + "."
	case isStoredTable(name):
		return "Write " + StoredSchema + "." + name + "."
	}
	return ""
}

var renamedColumns = map[string]string{
	"maker_fee_amount": "maker_fee", "taker_fee_amount": "taker_fee", "fee_amount": "fee", "quote_fee": "fee",
	"fee_asset": "maker_fee_asset or taker_fee_asset", "for_instrument": "instrument",
}

func adviceOnColumn(name string) string {
	if now := renamedColumns[name]; now != "" {
		return "Write " + now + "."
	}
	if slices.Contains(lotsByDay, name) {
		return lotsAdvice
	}
	for id := range idKindOf {
		if textColumn(id) == name {
			return "Write " + id + ", which has the id as it was sent."
		}
	}
	var having []string
	for _, t := range tables.All {
		if slices.Contains(columnsOf[t], name) {
			having = append(having, t.Name)
		}
	}
	if len(having) == 0 || isIDColumn(name) {
		return ""
	}
	return "It is in the schema " + StoredSchema + ", in the tables " + strings.Join(having, ", ") + "."
}
