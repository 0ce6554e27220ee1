package tradefile

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/internal/cli/table"
)

// Choice names the words that a trade has in a column.
type Choice struct {
	Column string
	Words  []string
}

// BadRow is a row that was left out.
type BadRow struct {
	File  string `json:"file"`
	Line  int    `json:"line"`
	Cause string `json:"cause"`
	Text  string `json:"text"`
}

// Cause says why rows were left out. Of causes that differ only in numbers, it has the first.
type Cause struct {
	Cause string `json:"cause"`
	Rows  int64  `json:"rows"`
	kind  string
}

// causesMax is how many causes of a file are counted apart.
const causesMax = 50

func (f *Found) count(kind, cause string) {
	i := slices.IndexFunc(f.LeftOut, func(c Cause) bool { return c.kind == kind || c.kind == "" })
	if i < 0 && len(f.LeftOut) == causesMax {
		kind, cause = "", "further causes"
	}
	if i < 0 {
		i, f.LeftOut = len(f.LeftOut), append(f.LeftOut, Cause{Cause: cause, kind: kind})
	}
	f.LeftOut[i].Rows++
}

// choose finds the columns of the choices, and takes the other rows out of the sample.
func (c *columns) choose(all []Choice) error {
	c.only = make([][]string, len(c.names))
	for _, choice := range all {
		cell := cellNamed(c.names, choice.Column)
		if cell < 0 {
			return fmt.Errorf("--only %s=: name one of %.200q", choice.Column, strings.Join(c.names, ","))
		}
		c.only[cell] = append(c.only[cell], choice.Words...)
	}
	c.sample = slices.DeleteFunc(slices.Clone(c.sample), func(row []string) bool { return c.unchosen(row) >= 0 })
	return nil
}

// unchosen returns a cell that has none of its chosen words, or -1.
func (c *columns) unchosen(row []string) int {
	for cell, words := range c.only {
		if words != nil && indexFold(words, cellOf(row, cell)) < 0 {
			return cell
		}
	}
	return -1
}

func indexFold(words []string, text string) int {
	return slices.IndexFunc(words, func(word string) bool { return strings.EqualFold(word, text) })
}

// passesOver counts a row that was not chosen, or that Binance has withdrawn. Those stay in its files, with zeros.
func (r *reader) passesOver() bool {
	isZero := func(text string) bool { return strings.HasPrefix(text, "0") && strings.Trim(text, "0.,") == "" }
	cause := "the venue has voided them: their price and quantity are 0"
	switch cell := r.columns.unchosen(r.Row()); {
	case cell >= 0:
		cause = fmt.Sprintf("--only does not name %.40q in the column %.40q", cellOf(r.Row(), cell), r.columns.names[cell])
	case r.Has(buyerIsMaker) && isZero(r.Text(price)) && isZero(r.Text(quantity)):
		r.found.Voided++
	default:
		return false
	}
	r.found.count(cause, cause)
	return true
}

var digits = regexp.MustCompile(`\d[\d.,]*`)

var skipRows = give("bad rows are to be left out", "--skip-bad-rows")

// isOnlyOfBadRows reports whether no flag would read a row.
func (s *survey) isOnlyOfBadRows() bool {
	return len(s.open) == 0 && len(s.Questions) == 1 && s.Questions[0].Answers[0].If == skipRows.If
}

// leaveOut passes over the bad row if that was asked for. Otherwise it asks.
func (r *reader) leaveOut() error {
	cause := r.Err()
	text, isOfRow := r.Forgive()
	switch {
	case !isOfRow:
		return cause
	case errors.Is(cause, table.ErrMark):
		r.note(Question{cause.Error(), []Answer{give("a comma precedes the decimals", "--decimal-mark", ","), give("a point does", "--decimal-mark", ".")}})
	case r.isTentative: // the fault may be that of the column which stands in
	case r.Skip == nil:
		r.note(Question{cause.Error(), []Answer{skipRows}})
	case r.survey == nil:
		r.found.Bad++
		r.found.count(digits.ReplaceAllString(cause.Error(), "0"), cause.Error())
		return r.Skip(BadRow{File: r.found.Name, Line: r.Line(), Cause: cause.Error(), Text: text})
	}
	return nil
}

// checkLeftOut refuses a file that is misread rather than damaged.
func (r *reader) checkLeftOut() error {
	if r.found.Rows == 0 && r.found.Bad > 0 {
		return fmt.Errorf("all rows are bad: %s", strings.Join(r.found.Causes(), "; "))
	}
	return nil
}

// Causes returns a line for each of LeftOut.
func (f *Found) Causes() (lines []string) {
	for _, c := range f.LeftOut {
		lines = append(lines, fmt.Sprintf("%d × %s", c.Rows, c.Cause))
	}
	return lines
}
