package writer

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/decimal"
)

// This file has what a Writer shares with that of package remote, on any operating system.

// The errors of package countinghouse, which explains them.
var (
	ErrInvalid        = errors.New("invalid")
	ErrConflict       = errors.New("conflicts with what is stored")
	ErrSequence       = errors.New("the sequence number is too old")
	ErrFull           = errors.New("countinghouse: the backlog is full: publish this transaction again later")
	ErrClosed         = errors.New("countinghouse: the writer is closed")
	ErrUnknownOutcome = errors.New("the outcome is unknown")
)

// EntriesMax is the most entries of one transaction.
const EntriesMax = 1 << 16

// Decimal is an exact number.
type Decimal = decimal.Decimal

// PublishOptions has the fields of countinghouse.PublishOptions, which explains them.
type PublishOptions struct {
	Sequence uint64
	After    *uint64
	Time     time.Time
	Durable  bool
}

// Check returns an error if no writer would take the options.
func (o PublishOptions) Check() error {
	switch {
	case o.Sequence > math.MaxInt64:
		return CheckSequence(o.Sequence)
	case o.After != nil && *o.After >= o.Sequence:
		return fmt.Errorf("countinghouse: %w: After %d needs a higher Sequence", ErrInvalid, *o.After)
	case o.Time.IsZero():
		return nil
	}
	return CheckTime(o.Sequence, o.Time)
}

// CheckSequence returns an error unless a transaction may have the number.
func CheckSequence(sequence uint64) error {
	if sequence == 0 || sequence > math.MaxInt64 {
		return fmt.Errorf("countinghouse: sequence %d: %w: use sequence numbers from 1 to 2^63-1", sequence, ErrInvalid)
	}
	return nil
}

// CheckTime returns an error unless a transaction may have the time.
func CheckTime(sequence uint64, at time.Time) error {
	if err := checkTime(at); err != nil {
		return fmt.Errorf("countinghouse: sequence %d: %w", sequence, err)
	}
	return nil
}

// HoleError refuses a transaction that was to follow the number after.
func HoleError(sequence, after, last uint64) error {
	return fmt.Errorf("countinghouse: sequence %d %w: it continues after %d, but the last one is %d: publish from there; "+
		"if your numbers have gaps, set PublishOptions.After to the number before", sequence, ErrConflict, after, last)
}

// Pair has the fields of countinghouse.Pair, which explains them.
type Pair struct {
	Instrument string
	Tick       Decimal
	Base       string
	Quote      string
	Lot        Decimal
	Fields     record.OwnFields
}

// Stats has the fields of countinghouse.WriterStats, which explains them.
type Stats struct {
	Sequence  uint64
	Published uint64
	Durable   uint64
	Delivered uint64
	Refused   uint64
	Delay     error
}

// Backup has the fields of countinghouse.Backup, which explains them.
type Backup struct {
	Exported   uint64
	LagRecords uint64
	Problem    string

	UnfinishedRows uint64
}
