package tradefile

import (
	"cmp"
	"errors"
	"fmt"
)

// BadRow is a row that was left out.
type BadRow struct {
	File  string `json:"file"`
	Line  int    `json:"line"`
	Cause string `json:"cause"`
	Text  string `json:"text"`
}

// question is the fault of a row that a flag can settle.
type question struct{ error }

// ask is Fail for such a fault.
func (r *reader) ask(column int, format string, args ...any) {
	r.Fail(column, "%w", question{fmt.Errorf(format, args...)})
}

// leftOut has the first faults among a file's bad rows.
type leftOut struct {
	first, firstQuestion error
	questions            int64
}

// leaveOut passes over the bad row if that was asked for. Otherwise it returns the row's error.
func (r *reader) leaveOut() error {
	cause := r.Err()
	text, isOfRow := r.Forgive()
	_, isQuestion := errors.AsType[question](cause)
	switch {
	case !isOfRow, isQuestion && r.Skip == nil:
		return cause
	case r.Skip == nil:
		return fmt.Errorf("%w. To leave such rows out, give --skip-bad-rows", cause)
	case isQuestion:
		r.leftOut.firstQuestion = cmp.Or(r.leftOut.firstQuestion, cause)
		r.leftOut.questions++
	}
	r.leftOut.first = cmp.Or(r.leftOut.first, cause)
	r.found.Bad++
	return r.Skip(BadRow{File: r.found.Name, Line: r.Line(), Cause: cause.Error(), Text: text})
}

// checkLeftOut refuses a file that is misread rather than damaged, such as one whose sales are all negative.
func (r *reader) checkLeftOut() error {
	const share = 10 // good rows for each one that a flag would settle
	areMany := r.leftOut.questions > 1 && r.leftOut.questions*share > r.found.Rows
	switch {
	case areMany:
		return fmt.Errorf("%d rows are like this one, too many to leave out: %w", r.leftOut.questions, r.leftOut.firstQuestion)
	case r.found.Rows == 0 && r.found.Bad > 0:
		return fmt.Errorf("all rows are bad: %w", r.leftOut.first)
	}
	return nil
}
