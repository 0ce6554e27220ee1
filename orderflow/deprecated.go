// Package orderflow forwards to lab/orderflow.
//
// Deprecated: Use [github.com/countinghouse/countinghouse/lab/orderflow].
package orderflow

import (
	"io"

	"github.com/countinghouse/countinghouse/lab/orderflow"
)

// Amend is [orderflow.Amend].
const Amend = orderflow.Amend

// Cancel is [orderflow.Cancel].
const Cancel = orderflow.Cancel

// Observe is [orderflow.Observe].
const Observe = orderflow.Observe

// Reduce is [orderflow.Reduce].
const Reduce = orderflow.Reduce

// Submit is [orderflow.Submit].
const Submit = orderflow.Submit

// ErrNumber is [orderflow.ErrNumber].
var ErrNumber = orderflow.ErrNumber

// Event is [orderflow.Event].
type Event = orderflow.Event

// Kind is [orderflow.Kind].
type Kind = orderflow.Kind

// Lines is [orderflow.Lines].
type Lines = orderflow.Lines

// Source is [orderflow.Source].
type Source = orderflow.Source

// Trade is [orderflow.Trade].
type Trade = orderflow.Trade

// Fields is [orderflow.Fields].
func Fields(line []byte, dst [][]byte) bool { return orderflow.Fields(line, dst) }

// NewLines is [orderflow.NewLines].
func NewLines(r io.Reader) (*orderflow.Lines, error) { return orderflow.NewLines(r) }

// ParseFixed is [orderflow.ParseFixed].
func ParseFixed[T ~string | ~[]byte](s T, decimals int, exact bool) (int64, error) {
	return orderflow.ParseFixed(s, decimals, exact)
}

// ParseUint is [orderflow.ParseUint].
func ParseUint[T ~string | ~[]byte](s T) (int64, error) { return orderflow.ParseUint(s) }
