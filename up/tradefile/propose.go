package tradefile

// Nothing in this file decides how a row is stored. It only words flags, which a person gives or does not give.

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/countinghouse/countinghouse/internal/cli/table"
)

// Proposal is the error for a file that leaves open how to read it.
type Proposal struct {
	Columns   []Column   `json:"columns"`
	Flags     []string   `json:"flags,omitempty"` // give the columns those roles
	Questions []Question `json:"questions,omitempty"`
}

func (*Proposal) Error() string { return "the file leaves open how to import it" }

// Column is one of the file's, with the first of its different values.
type Column struct {
	Name   string   `json:"name"`
	Role   string   `json:"role"` // "?" if a question is about it
	Values []string `json:"values"`
}

// Question needs one of its answers.
type Question struct {
	Text    string   `json:"text"`
	Answers []Answer `json:"answers"`
}

// Answer is the flags to give if something is so.
type Answer struct {
	If    string   `json:"if"`
	Flags []string `json:"flags"`
	Blank string   `json:"blank,omitempty"` // ends the last flag, and must be filled in
}

func give(when string, flags ...string) Answer { return Answer{If: when, Flags: flags} }

func fill(when, flag, prefix, blank string) Answer {
	return Answer{when, []string{flag, prefix + blank}, blank}
}

// surveyRows is how many rows are looked at for a proposal, and valuesMax how many different values of a column it keeps.
const surveyRows, valuesMax = 100_000, 12

// survey reads on after the first question, so that one command answers all.
type survey struct {
	Proposal
	rows   int
	values [][]string // by cell
	open   []int      // the cells that the options and plain headings have left
	asked  []int      // the cells that a question is about
}

func (r *reader) beginSurvey() {
	if r.survey != nil {
		return
	}
	r.survey = &survey{values: make([][]string, len(r.columns.names))}
	for _, row := range r.columns.sample {
		r.survey.look(row)
	}
	r.survey.look(r.Row())
}

func (s *survey) look(row []string) {
	s.rows++
	for cell, seen := range s.values {
		if text := cellOf(row, cell); text != "" && len(seen) < valuesMax && !slices.Contains(seen, text) {
			s.values[cell] = append(seen, strings.Clone(text))
		}
	}
}

// ask is for a cell that a flag would read. Unless the row has a fault too, it is a trade, and is never left out.
func (r *reader) ask(column int, fault string, answers ...Answer) {
	text := fmt.Sprintf("line %d, column %s: %.40q %s", r.Line(), r.columns.spell(r.columns.at[column]), r.Text(column), fault)
	r.questions = append(r.questions, Question{text, answers})
}

// note keeps the first question with these answers.
func (r *reader) note(q Question) {
	const questionsMax = 30
	r.beginSurvey()
	if len(r.survey.Questions) < questionsMax && !slices.ContainsFunc(r.survey.Questions, func(old Question) bool { return slices.Equal(old.Answers[0].Flags, q.Answers[0].Flags) }) {
		r.survey.Questions = append(r.survey.Questions, q)
	}
}

var (
	dateForm  = regexp.MustCompile(`^((19|20)\d\d[-/.]?\d\d?[-/.]?\d\d?|\d\d?[-/. ]\w{1,3}[-/. ]\d{2,4})$`)
	clockForm = regexp.MustCompile(`\d:\d\d`)
	wordForm  = regexp.MustCompile(`^\pL[\pL-]*$|(^|\s)\pL{2,}([^\pL\d-]|$)`) // but not the letters of an id
	// noAmount matches the headings of numbers that are neither a price nor a quantity.
	noAmount = regexp.MustCompile(`^$|id$|fee|commission|seq|flag|total|value|cost|notional|turnover`)
	// divides matches the headings of columns that may tell trades from other rows, or one instrument from another.
	divides = regexp.MustCompile(`action|type|typ$|status|event|kind|cancel|corr|code$|exchange$|venue|category|strike|expir|right|call|suffix|^(currency|market)$|类别|操作`)
	cancels = regexp.MustCompile(`(?i)cancel|bust|revers|撤`)
	ofOrder = regexp.MustCompile(`order|fee|commission|id$`)
	// vague matches the headings that may name a venue or a person instead of the instrument.
	vague = regexp.MustCompile(`^(s|market|coin|asset|code|name)$`)
	// sideForms match the words that seem to mean buy, and sell.
	sideForms      = []*regexp.Regexp{regexp.MustCompile(`(?i)(\b|_)(buy|bought)(\b|_)|^b$|[买買]`), regexp.MustCompile(`(?i)(\b|_)(sell|sold)(\b|_)|^s$|[卖賣売]`)}
	nameInstrument = fill("all rows are of one instrument", "--instrument", "", "NAME")
	nameSides      = fill("you fill in the file's words for buy and sell (B+BC joins two, and a third means neither)", "--sides", "", "BUY-WORD,SELL-WORD")
)

// mostly reports whether most of a column's first values fit.
func (c *columns) mostly(cell int, fits func(string) bool) bool {
	all := c.values(cell)
	return 2*len(slices.DeleteFunc(slices.Clone(all), fits)) < len(all)
}

func (r *reader) isAmount(text string) bool {
	number, _ := cutCurrency(text)
	n, is := r.NumberIn(number)
	return is && n != table.Number{}
}

func (r *reader) isTime(text string) bool {
	n, _ := table.Parse(text)
	at, isUnix := n.UnixNano()
	return clockForm.MatchString(text) || isCompact(text) || isUnix && n.Magnitude() >= secondsDigits && at <= r.now
}

func isTruth(text string) bool { return indexFold(truthWords[:2], text) >= 0 }

func seemsSide(text string) bool {
	const wordsBytesMax = 32
	return len(text) <= wordsBytesMax && sideForms[buys].MatchString(text) != sideForms[sells].MatchString(text) && !cancels.MatchString(text)
}

func resemblesAny(key string) bool {
	return slices.ContainsFunc(roles, func(r role) bool { return r.resembles(key) })
}

// couldFill reports whether a column's heading and first values suit a role.
func (r *reader) couldFill(role, cell int) bool {
	c, key := r.columns, r.columns.keys[cell]
	resembles := roles[role].resembles(key)
	isAmount := roles[price].resembles(key) || roles[quantity].resembles(key) || noAmount.MatchString(key)
	switch role {
	case moment:
		hasOddTimes := resembles && c.mostly(cell, digits.MatchString) && !c.mostly(cell, dateForm.MatchString)
		return hasOddTimes || c.mostly(cell, r.isTime) && !isAmount
	case price, quantity:
		resembles = resembles && (role == price || !strings.Contains(key, "price"))
		isOfOtherRole := resemblesAny(key)
		isUnnamed := !isAmount && !isOfOtherRole && !c.mostly(cell, r.isTime)
		isInDoubt := c.at[role] < 0 && (role == quantity || !slices.ContainsFunc(c.keys, roles[price].resembles)) // an amount may be money
		return c.mostly(cell, r.isAmount) && (resembles || isUnnamed && isInDoubt)
	case side:
		words := slices.Compact(slices.Sorted(slices.Values(c.values(cell))))
		isTwoWords := len(words) == 2 && key == "type"
		return resembles && len(words) > 0 || isTwoWords || c.mostly(cell, seemsSide) || len(words) <= 3 && slices.ContainsFunc(words, seemsSide)
	}
	return resembles && len(c.values(cell)) > 0 && !c.mostly(cell, seemsSide) && !c.mostly(cell, isTruth)
}

// proposeRoles begins a survey unless every column has a meaning and no role is missing. Where several columns could fill a role,
// the first stands in, so that the rows can raise their questions.
func (r *reader) proposeRoles() {
	c := r.columns
	open := c.cellsWhere(func(cell int) bool { return r.found.Dump == "" && c.isOpen(cell) })
	if len(open) == 0 && slices.Min(c.at[:quantity+1]) >= 0 && r.hasInstrument() {
		return
	}
	r.beginSurvey()
	s := r.survey
	s.open = open
	for i := range suffix {
		role := (firstOfParties + i) % suffix // the parties first, because their headings say the most
		isByQuestion := role == date || role >= side && role <= buyerIsMaker
		isNamed := role == instrument && c.at[role] < 0 && r.hasInstrument()
		if !c.isGiven(role) && !isByQuestion && !isNamed || role <= quantity && c.at[role] < 0 {
			r.proposeRole(role)
		}
	}
}

func (r *reader) proposeRole(role int) {
	c, s := r.columns, r.survey
	cells := c.cellsWhere(func(cell int) bool {
		isFree := slices.Contains(s.open, cell) && (!c.uses(cell) || slices.Contains(s.asked, cell))
		return cell == c.at[role] || isFree && r.couldFill(role, cell)
	})
	mayBeNone := role == instrument && !slices.ContainsFunc(cells, func(cell int) bool { return !vague.MatchString(c.keys[cell]) })
	q := Question{Text: fmt.Sprintf("which column is the %s?", roles[role].name)}
	switch {
	case len(cells) == 0 && role <= quantity:
		q.Answers, r.isTentative = []Answer{fill("COLUMN is a heading, or a number from 1", "--columns", roles[role].name+"=", "COLUMN")}, true
	case len(cells) == 0, len(cells) == 1 && cells[0] == c.at[role]:
		return
	case len(cells) == 1 && !slices.Contains(s.asked, cells[0]) && !mayBeNone:
		c.at[role], s.Flags = cells[0], append(s.Flags, c.flag(role, cells[0])...)
		return
	default:
		for _, cell := range cells {
			q.Answers = append(q.Answers, give(fmt.Sprintf("the first %s is %.40q", roles[role].name, cellOf(c.values(cell), 0)), c.flag(role, cell)...))
		}
		if mayBeNone {
			q.Answers = append(q.Answers, nameInstrument)
		}
		c.at[role], s.asked, r.isTentative = cells[0], append(s.asked, cells...), true
	}
	r.note(q)
}

// dates are the answers for a time of day.
func (r *reader) dates() (answers []Answer) {
	c := r.columns
	for _, cell := range c.cellsWhere(func(cell int) bool { return !slices.Contains(c.at, cell) && c.mostly(cell, dateForm.MatchString) }) {
		answers = append(answers, give("that is the calendar's date", c.flag(date, cell)...))
	}
	if answers != nil {
		return answers
	}
	if r.namedDay != "" {
		return []Answer{give("the date is "+r.namedDay+", as in the file's name", "--date", DateInName)}
	}
	return []Answer{fill("all rows are of one day", "--date", "", "YYYY-MM-DD")}
}

func (r *reader) unknownSides(cell int) []string {
	return slices.DeleteFunc(slices.Clone(r.survey.values[cell]), func(word string) bool {
		_, isKnown := r.sides[strings.ToLower(word)]
		return isKnown
	})
}

// withSides adds the flag that names the words of a column, unless they are plain.
func (r *reader) withSides(a Answer, cell int) Answer {
	words, named := make([][]string, 3), 0
	for place, given := range r.Sides {
		words[place] = []string{given}
	}
	unknown := r.unknownSides(cell)
	for _, word := range unknown {
		if seemsSide(word) && !strings.ContainsAny(word, ",+") {
			place := slices.IndexFunc(sideForms, func(form *regexp.Regexp) bool { return form.MatchString(word) })
			words[place], named = append(words[place], word), named+1
		}
	}
	switch {
	case named > 0:
		list := cmp.Or(strings.Join(words[buys], "+"), "buy") + "," + cmp.Or(strings.Join(words[sells], "+"), "sell") + "," + strings.Join(words[neither], "+")
		a.Flags = append(a.Flags, "--sides", strings.TrimSuffix(list, ","))
	case len(unknown) > 0:
		a.If, a.Flags, a.Blank = a.If+", and "+nameSides.If, append(a.Flags, nameSides.Flags...), nameSides.Blank
	}
	return a
}

// askSide is for the columns that have sides, but do not say whose. It reports whether a column seems to have any.
func (r *reader) askSide() (seemsSided bool) {
	c, s, q := r.columns, r.survey, Question{Text: "whose side does the file have?"}
	if c.hasSide() || c.isGiven(side) {
		return true
	}
	for _, cell := range s.open {
		switch {
		case c.uses(cell):
			continue
		case r.couldFill(side, cell):
			q.Answers = append(q.Answers, r.withSides(give("the side is the taker's", c.flag(side, cell)...), cell), r.withSides(give("the side is the maker's", c.flag(makerSide, cell)...), cell))
		case roles[buyerIsMaker].resembles(c.keys[cell]) && c.mostly(cell, isTruth):
			q.Answers = append(q.Answers, give("true means that the buyer is the maker", c.flag(buyerIsMaker, cell)...))
		default:
			continue
		}
		s.asked = append(s.asked, cell)
	}
	if q.Answers != nil {
		q.Answers = append(q.Answers, give("the side is one account's own, and says nothing of the taker"))
		s.Questions = append(s.Questions, q)
	}
	return q.Answers != nil
}

// askWords is for the columns of unknown words. In any language, one may tell purchases from sales and dividends.
func (r *reader) askWords() {
	c, s := r.columns, r.survey
	cells := c.cellsWhere(func(cell int) bool {
		isFree := slices.Contains(s.open, cell) && !c.uses(cell) && !slices.Contains(s.asked, cell)
		hasWords := slices.ContainsFunc(s.values[cell], wordForm.MatchString) && !c.mostly(cell, isTruth) && !c.mostly(cell, r.isTime)
		return isFree && hasWords && len(s.values[cell]) > 1
	})
	if cells == nil {
		return
	}
	var lists []string
	for _, cell := range cells {
		lists = append(lists, fmt.Sprintf("the column %s has %.40q", c.spell(cell), s.values[cell]))
	}
	only, sided := c.onlyRows(cells[0]), give("the column has the taker's side", c.flag(side, cells[0])...)
	if len(cells) > 1 {
		only, sided = fill(only.If, "--only", "", "COLUMN=WORD,..."), fill(sided.If, "--columns", "side=", "COLUMN")
	}
	s.asked = append(s.asked, cells...)
	s.Questions = append(s.Questions, Question{strings.Join(lists, ", and "), []Answer{only, sided, give("all rows are trades, and none states the taker's side")}})
}

// askDivision is for a column whose values may say that rows are no trades, or of other instruments.
func (r *reader) askDivision(cell int) {
	c, s, key := r.columns, r.survey, r.columns.keys[cell]
	hasOnlySides := !slices.ContainsFunc(s.values[cell], func(word string) bool { return !seemsSide(word) })
	mayBeInstrument := roles[instrument].resembles(key) && c.at[instrument] < 0
	mayDivide := mayBeInstrument || divides.MatchString(key) && !ofOrder.MatchString(key)
	if len(s.values[cell]) < 2 || c.uses(cell) || c.mostly(cell, r.isTime) || hasOnlySides || !mayDivide {
		return
	}
	s.asked = append(s.asked, cell)
	s.Questions = append(s.Questions, Question{fmt.Sprintf("the column %s has %.300q", c.spell(cell), s.values[cell]), []Answer{
		c.onlyRows(cell), give("the column tells instruments apart", c.flag(suffix, cell)...), give("all rows are trades of the same instruments"),
	}})
}

func (c *columns) onlyRows(cell int) Answer {
	return fill("only the rows with those words are trades", "--only", c.spell(cell)+"=", "WORD,...")
}

// askInstrument is for a file in which no column seems to name it.
func (r *reader) askInstrument() {
	c, s := r.columns, r.survey
	q := Question{"which instrument is this?", []Answer{nameInstrument}}
	if name := instrumentIn(r.found.Name); name != "" {
		q.Answers[0] = give("the instrument is "+name+", as in the file's name", "--instrument-from-name")
	}
	if slices.ContainsFunc(s.open, func(cell int) bool { return !c.uses(cell) && !slices.Contains(s.asked, cell) && s.mayName(cell) }) {
		q.Answers = append(q.Answers, fill("a column names several", "--columns", "instrument=", "COLUMN"))
	}
	if !r.hasInstrument() {
		s.Questions = append(s.Questions, q)
	}
}

// mayName reports whether a column has several values that are no amounts.
func (s *survey) mayName(cell int) bool {
	return len(s.values[cell]) > 1 && !slices.ContainsFunc(s.values[cell], func(text string) bool {
		_, err := strconv.ParseFloat(text, 64)
		return err == nil && len(text) < idBytesMax/4 || isTruth(text) || dateForm.MatchString(text)
	})
}

// askStrays is for the fields that JSON gains after its first lines. Naming them in a list makes columns of them.
func (r *reader) askStrays() {
	var flags []string
	list := strings.Join(r.Strays(), "+")
	for _, name := range r.Strays() {
		if i := slices.IndexFunc(roles, func(o role) bool { return slices.Contains(o.plain, keyOf(lastPart(name))) }); i >= 0 && !r.Has(i) {
			flags = append(flags, "--columns", roles[i].name+"="+name)
		}
	}
	r.questions = append(r.questions, Question{fmt.Sprintf("line %d has fields that the first lines lack: %.300q", r.Line(), r.Strays()), []Answer{
		give("the further fields are to be kept", slices.Concat(flags, []string{"--columns", "fields=" + list})...),
		give("they make no difference", slices.Concat(flags, []string{"--columns", "ignore=" + list})...),
	}})
}

// askScale is for prices that look like whole numbers of a tiny unit.
func (r *reader) askScale() {
	const digitsMin = 10
	isHuge := func(text string) bool { return len(text) >= digitsMin && strings.Trim(text, "0123456789") == "" }
	if len(r.survey.open) > 0 && len(r.Scale) == 0 && r.columns.mostly(r.columns.at[price], isHuge) {
		r.note(Question{"the prices are huge whole numbers", []Answer{give("they count billionths", "--scale", "price=1e-9"), give("they are right", "--scale", "price=1")}})
	}
}

// proposal ends the survey with the questions that need all its values.
func (r *reader) proposal() *Proposal {
	c, s := r.columns, r.survey
	if i := slices.IndexFunc(s.Questions, func(q Question) bool { return q.Answers[0].If == nameSides.If }); i >= 0 {
		cell := max(c.at[side], c.at[makerSide])
		s.Questions[i].Answers = []Answer{r.withSides(give("all rows are trades"), cell), c.onlyRows(cell)}
		if len(r.Sides) == neither {
			words := strings.Join(append(slices.Clone(r.Sides), strings.Join(r.unknownSides(cell), "+")), ",")
			s.Questions[i].Answers = append(s.Questions[i].Answers, give("those words mean neither", "--sides", words))
		}
	}
	r.askScale()
	seemsSided := r.askSide()
	for _, cell := range s.open {
		r.askDivision(cell)
	}
	r.askInstrument()
	if !seemsSided {
		r.askWords()
	}
	others := c.cellsWhere(func(cell int) bool {
		return slices.Contains(s.asked, cell) || slices.Contains(s.open, cell) && !c.uses(cell)
	})
	if len(others) > 0 {
		s.Flags = append(s.Flags, c.flag(ignore, others...)...)
	}
	for cell, name := range c.names {
		role := c.roleOf(cell)
		if slices.Contains(s.asked, cell) {
			role = "?"
		}
		s.Columns = append(s.Columns, Column{cmp.Or(name, c.spell(cell)), role, s.values[cell]})
	}
	return &s.Proposal
}
