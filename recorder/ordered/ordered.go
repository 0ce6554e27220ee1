// Package ordered has sources of records in the order of their global sequence numbers, and merges them.
package ordered

import (
	"errors"
	"io"

	"github.com/countinghouse/countinghouse/record"
)

// Errors of a replay; test with errors.Is.
var (
	// ErrGap means that a seq or a global sequence number is missing.
	ErrGap = errors.New("records are missing")
	// ErrDuplicate means that a sequence number comes twice or out of order.
	ErrDuplicate = errors.New("records are duplicated or out of order")
	// ErrTorn means that the last transaction is incomplete.
	ErrTorn = errors.New("the last transaction is incomplete")
	// ErrReplay means that a record contradicts the state that the earlier ones have built.
	ErrReplay = errors.New("record contradicts the state before it")
)

// Source yields records in ascending order of their global sequence numbers. Next
// returns io.EOF after the last one. The record is valid until the next call.
type Source interface {
	Next() (*record.Record, error)
}

// Slice is a Source of records in memory.
type Slice struct {
	Records []record.Record
	at      int
}

// Next returns the next record.
func (s *Slice) Next() (*record.Record, error) {
	if s.at == len(s.Records) {
		return nil, io.EOF
	}
	s.at++
	return &s.Records[s.at-1], nil
}
