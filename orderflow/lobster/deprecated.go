// Package lobster forwards to lab/orderflow/lobster.
//
// Deprecated: Use [github.com/countinghouse/countinghouse/lab/orderflow/lobster].
package lobster

import (
	"io"

	"github.com/countinghouse/countinghouse/lab/orderflow/lobster"
)

// ErrFormat is [lobster.ErrFormat].
var ErrFormat = lobster.ErrFormat

// Options is [lobster.Options].
type Options = lobster.Options

// Source is [lobster.Source].
type Source = lobster.Source

// Stats is [lobster.Stats].
type Stats = lobster.Stats

// NewSource is [lobster.NewSource].
func NewSource(r io.Reader, opts lobster.Options) (*lobster.Source, error) {
	return lobster.NewSource(r, opts)
}
