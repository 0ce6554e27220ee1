package query

// A statement that matches an id with a label would find nothing. An account's label becomes its number where that is certain.
// The other statements are refused, by the texts that they have: so the form of the match does not matter.

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/countinghouse/countinghouse/lake/internal/dialect"
	"github.com/countinghouse/countinghouse/lake/internal/sqlshape"
	"github.com/countinghouse/countinghouse/lake/query/sqltext"
)

func refuseLabel(column, text string) error {
	return refuse(fmt.Sprintf("the engine gives %s as both a number and a text, and then the number is the id: it is not %.80s", column, quote(text)),
		fmt.Sprintf("Compare %s with the text, or %s with the number.", textColumn(column), column))
}

// byLabel puts an account's number in the place of its label, or refuses the comparison.
func (k comparisonCheck) byLabel(ctx context.Context, c comparison, text string) error {
	found, err := k.labelsAmong(ctx, accountID, []string{text})
	if err != nil {
		return err
	}
	found = slices.DeleteFunc(found, func(l label) bool { return l.text != text })
	isText := k.shownForms(accountID).has(asText)
	own := slices.DeleteFunc(slices.Clone(k.seen), (*cut).lacksOwnAccounts)
	isOneID := len(found) == 1 && len(own) == 1 && (own[0].ids.isLinked[accountID] || !own[0].ids.forms[accountID].has(asText))
	switch {
	case len(found) == 0 && isText:
		return nil
	case len(found) == 0:
		return newError(fmt.Sprintf("Conversion Error: %.80s is not a plain number\nNo %s has been sent with that text.", quote(text), c.column))
	case !isOneID:
		return refuseLabel(c.column, text)
	}
	number := quote(strconv.FormatInt(found[0].number, 10))
	for i, t := range c.value {
		switch t.Kind {
		case sqltext.Parameter: // it must stay in the statement
			c.value[i].Kind, c.value[i].Text = sqltext.Word, "if("+t.Text+" IS NULL, NULL, "+number+")"
		case sqltext.String:
			c.value[i].Text = number
		default:
		}
	}
	return nil
}

func (k comparisonCheck) refuseLabels(ctx context.Context, column string, texts []string) error {
	found, err := k.labelsAmong(ctx, idKindOf[column], texts)
	if err != nil || len(found) == 0 {
		return err
	}
	if k.isSplit(idKindOf[column]) {
		return refuseSplit(column)
	}
	return refuseLabel(column, found[0].text)
}

// labels refuses a statement that may match an id in any way with one of its texts, if that is a label.
func (k comparisonCheck) labels(ctx context.Context, tokens []sqltext.Token) error {
	for kind := range idKinds {
		if k.readsStored || !k.seenForms(kind).has(asBoth) {
			continue
		}
		isID := func(name string) bool { return isIDColumn(name) && idKindOf[name] == kind }
		texts, column := k.textsOfComparedLists(tokens, isID), ""
		if len(texts) > 0 {
			column = comparisonsOf(tokens, isID)[0].column
		}
		knowsLabels := openUse(tokens, func(name string) bool { return isID(idColumnOf(name)) }) != ""
		if open := openUse(tokens, isID); open != "" && !knowsLabels {
			if operation := textOperation(tokens, isID); operation != "" {
				return refuse("the engine gives "+open+" as both a number and a text, so "+operation+" would get the number",
					"Write "+textColumn(open)+" for the text.")
			}
			if err := k.computedTexts(tokens, kind, isID); err != nil {
				return err
			}
			texts, column = append(texts, k.freeTexts(tokens)...), open
		}
		if err := k.refuseLabels(ctx, column, texts); err != nil {
			return err
		}
	}
	return nil
}

// computedTexts refuses to match an id with a text that only the running query knows, and that may be a label.
func (k comparisonCheck) computedTexts(tokens []sqltext.Token, kind idKind, isID func(string) bool) error {
	column, err := dialect.MatchOfComputedText(tokens, isID, k.shownForms(kind).has(asText))
	if err != nil || column == "" {
		return asRefusal(err)
	}
	return refuse("the engine gives "+column+" as both a number and a text, so a computed text would miss the events that show the number",
		fmt.Sprintf("Compare %s with a text, or try_cast(%s AS bigint) with a number.", textColumn(column), column))
}

// renamedAccounts refuses to search by one of an account's several texts. An event with only the number may be of any of them.
func (k comparisonCheck) renamedAccounts(ctx context.Context, tokens []sqltext.Token) error {
	isAbout := func(name string) bool { return idColumnOf(name) != "" && idKindOf[idColumnOf(name)] == accountID }
	for _, c := range k.seen {
		compared := comparisonsOf(tokens, isAbout)
		if forms := c.ids.forms[accountID]; len(compared) == 0 || k.readsStored || !forms.has(asBoth) || !forms.has(asNumber) {
			continue
		}
		all, err := c.accountLabels(ctx)
		if err != nil {
			return err
		}
		for _, each := range compared {
			t, _ := each.parameter()
			for _, text := range k.textsIn(t) {
				if number := all.renamed(text, c.through); number != 0 {
					return refuse(fmt.Sprintf("the account %d was sent with several texts, so %s would miss some of its events", number, each.column),
						fmt.Sprintf("Write %s = %d.", idColumnOf(each.column), number))
				}
			}
		}
	}
	return nil
}

// idColumnOf undoes textColumn. It returns "" for another name.
func idColumnOf(texts string) string {
	for id := range idKindOf {
		if textColumn(id) == texts {
			return id
		}
	}
	return ""
}

// textsOfComparedLists returns the texts of the parameters that are lists, and that some columns are compared with.
func (k comparisonCheck) textsOfComparedLists(tokens []sqltext.Token, isWanted func(string) bool) (texts []string) {
	for _, c := range comparisonsOf(tokens, isWanted) {
		if parameter, sqlType := c.parameter(); has(sqlType, "[") {
			texts = append(texts, k.textsIn(parameter)...)
		}
	}
	return texts
}

// plainTime matches a date, perhaps with a time.
var plainTime = regexp.MustCompile(`^\d{4}-\d\d-\d\d([ T]\d\d:[\d:.+Z-]+)?$`)

// textsIn returns the texts that a literal or a parameter is or lists, without numbers and times.
func (k comparisonCheck) textsIn(t sqltext.Token) []string {
	text, _ := comparison{value: []sqltext.Token{t}}.text(k.args)
	if t.Kind != sqltext.String && t.Kind != sqltext.Parameter {
		return nil
	}
	texts := []string{text}
	for element := range strings.SplitSeq(strings.Trim(text, "{}[]"), ",") {
		texts = append(texts, strings.Trim(element, `'" `))
	}
	return slices.DeleteFunc(slices.Compact(texts), func(text string) bool { return text == "" || isPlainNumber(text) || plainTime.MatchString(text) })
}

// plainColumns have texts that are no ids.
var plainColumns = []string{
	"instrument", "side", "taker_side", "liquidity", "event", "kind", "asset", "fee_asset", "maker_fee_asset", "taker_fee_asset", "base", "quote", "reason", "cause", "request",
	"time_in_force", "position_effect", "trigger", "phase", "participant", "detail", "id_kind", "time", "price", "quantity", "currency", clusterColumn,
}

// beforeOtherTexts are the tokens after which a text is a key, a unit, a bound or a result.
var beforeOtherTexts = []string{"->", "->>", "interval", "zone", "date", "timestamp", "timestamptz", "<", "<=", ">", ">=", "between", "||", "then", "else"}

// passingTexts are the words before a bracket whose texts may be compared as they are. Other functions take patterns or units.
var passingTexts = []string{
	"", "values", "any", "some", "exists", "join", "lateral", "materialized", "filter", "cast", "row", "coalesce", "nullif", "if", "lower", "upper", "trim", "array", "unnest",
	"string_to_array", "string_split", "list_value", "list_contains", "array_position", "sum", "count", "bool_or", "bool_and",
}

// freeTexts returns the texts of a statement that may meet an id.
func (k comparisonCheck) freeTexts(tokens []sqltext.Token) (texts []string) {
	isTaken := make(map[*sqltext.Token]bool)
	isKnown := func(name string) bool {
		return slices.Contains(plainColumns, name) || isIDColumn(name) || idColumnOf(name) != ""
	}
	for _, c := range comparisonsOf(tokens, isKnown) {
		for i := range c.value {
			isTaken[&c.value[i]] = !isIDColumn(c.column) || !isComputed(c.value)
		}
	}
	callers := []string{""} // of the open brackets
	for i := 1; i < len(tokens); i++ {
		t, last := tokens[i], len(callers)-1
		isOfField := i > 2 && tokens[i-3].Is("->>") && endsWith(tokens[:i], equalities...)
		isTyped := i+2 < len(tokens) && has(tokens[i+1:i+2], "as", "::") && has(tokens[i+2:i+3], "timestamp", "timestamptz", "date", "interval", "decimal")
		switch {
		case t.Is("(") && sqlshape.BeginsValue(tokens[i-1]):
			callers = append(callers, "")
		case t.Is("("):
			callers = append(callers, tokens[i-1].Name())
		case t.Is(")") && last > 0:
			callers = callers[:last]
		case t.Kind != sqltext.String && t.Kind != sqltext.Parameter, isTaken[&tokens[i]], isOfField, meetsPlainColumn(tokens[:i]), isTyped, endsWith(tokens[:i], beforeOtherTexts...):
		case slices.Contains(passingTexts, callers[last]), dialect.IsRewritten(callers[last]):
			texts = append(texts, k.textsIn(t)...)
		}
	}
	return texts
}

// meetsPlainColumn reports whether some tokens end like lower(instrument) =, with one of plainColumns and no id.
func meetsPlainColumn(before []sqltext.Token) bool {
	if !endsWith(before, "=", "<>", "!=", "like", "ilike") {
		return false
	}
	operand := before[sqlshape.Operand(before[:len(before)-1]):]
	isPlain := func(t sqltext.Token) bool { return slices.Contains(plainColumns, t.Name()) }
	return slices.ContainsFunc(operand, isPlain) && !slices.ContainsFunc(operand, func(t sqltext.Token) bool { return isIDColumn(t.Name()) })
}

// openUse returns the name of one of some columns that a statement may match with a text, other than as comparisonsOf finds it.
func openUse(tokens []sqltext.Token, isWanted func(string) bool) string {
	makesRows := has(tokens, "values", "unnest", "union", "with") || countOf(tokens, "select") > 1
	for i, t := range tokens {
		if !isWanted(t.Name()) {
			continue
		}
		before, after := tokens[:i], tokens[i+1:]
		for len(before) > 1 && before[len(before)-1].Is(".") {
			before = before[:len(before)-2]
		}
		before = before[max(len(before)-2, 0):]
		if values, _ := valuesAfter(after); len(values) > 0 && !slices.ContainsFunc(values, isComputed) {
			continue
		}
		isNamedOnly := endsWith(before, "select", "distinct", "by", ",") && beginsWith(after, ",", ";", "from", "group", "having", "order", "limit", "asc", "desc")
		isJoined := endsWith(before, "(") && has(before, "using") || beginsWith(after, "is")
		if makesRows || !isNamedOnly && !isJoined {
			return t.Name()
		}
	}
	return ""
}

// isComputed reports whether the value of a comparison is more than a literal, or a parameter with its type.
func isComputed(value []sqltext.Token) bool {
	parameter, _ := comparison{value: value}.parameter()
	return len(value) > 1 && parameter.Kind != sqltext.Parameter
}

func countOf(tokens []sqltext.Token, word string) (n int) {
	for _, t := range tokens {
		if t.Is(word) {
			n++
		}
	}
	return n
}

func endsWith(tokens []sqltext.Token, words ...string) bool {
	return has(tokens[max(len(tokens)-1, 0):], words...)
}

// beginsWith is also true at the end of a statement.
func beginsWith(tokens []sqltext.Token, words ...string) bool {
	return len(tokens) == 0 || has(tokens[:1], words...)
}

// takingParts are the functions that look at a part of a text.
var takingParts = []string{"left", "right", "substr", "substring", "split_part", "starts_with", "strpos", "contains", "regexp_matches", "regexp_extract"}

// textOperation returns the function or pattern that takes one of some columns apart, or "".
func textOperation(tokens []sqltext.Token, isWanted func(string) bool) string {
	for i, t := range tokens {
		if !isWanted(t.Name()) {
			continue
		}
		first, next := i, i+1
		for first > 1 && (tokens[first-1].Is(".") || tokens[first-1].Is("(") && !tokens[first-2].Is("using")) {
			first -= 2
			if slices.Contains(takingParts, tokens[first].Name()) {
				return tokens[first].Name()
			}
		}
		for next < len(tokens) && has(tokens[next:next+1], ")", "::", "text", "varchar", "not") {
			next++
		}
		if next+1 < len(tokens) && has(tokens[next:next+1], "like", "ilike", "~", "~*") && strings.ContainsFunc(tokens[next+1].Text, isNoPartOfNumberPattern) {
			return "a pattern"
		}
	}
	return ""
}

func isNoPartOfNumberPattern(r rune) bool { return !strings.ContainsRune("0123456789%_'^$", r) }

// partialLabels refuses to search the events of orders by a text that some of them lack.
func (k comparisonCheck) partialLabels(ctx context.Context, tokens []sqltext.Token) error {
	isAbout := func(name string) bool { return idColumnOf(name) != "" && idKindOf[idColumnOf(name)] == orderID }
	compared := comparisonsOf(tokens, isAbout)
	readsLater := slices.ContainsFunc([]string{"trades", "fills", "busts", "order_events", "audit_trail"}, func(name string) bool { return slices.Contains(k.words, name) })
	forms := k.seenForms(orderID)
	if len(compared) == 0 || k.readsStored || !readsLater || slices.Contains(k.words, "orders") || !forms.has(asBoth) || !forms.has(asNumber) {
		return nil
	}
	if forms.has(asText) { // an order that never has a number is found whole
		var texts []string
		for _, c := range compared {
			t, _ := c.parameter()
			texts = append(texts, k.textsIn(t)...)
		}
		if found, err := k.labelsAmong(ctx, orderID, texts); err != nil || len(found) == 0 {
			return err
		}
	}
	return refuse("some events have only their order's number, so "+compared[0].column+" may miss them",
		"Ask order_life('…'), or compare the id with (SELECT order_id FROM find_order('…')).")
}
