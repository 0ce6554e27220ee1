package calendar

import "github.com/countinghouse/countinghouse/record"

// Source says when instruments are traded.
type Source interface {
	// At returns the phase at a time in Unix nanoseconds.
	At(instrument record.Symbol, now int64) Phase
	// DayAfter returns the trading day after a date, both yyyymmdd.
	DayAfter(instrument record.Symbol, day uint32) uint32
}

// None is the Source for instruments without a calendar. They trade at all times, and their trading days are Monday to
// Friday.
type None struct{}

// At implements Source.
func (None) At(record.Symbol, int64) Phase { return (*Calendar)(nil).At(0) }

// DayAfter implements Source.
func (None) DayAfter(_ record.Symbol, day uint32) uint32 { return (*Calendar)(nil).DayAfter(day) }
