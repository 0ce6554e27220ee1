// Package l3 forwards to lab/orderflow/l3.
//
// Deprecated: Use [github.com/countinghouse/countinghouse/lab/orderflow/l3].
package l3

import (
	"io"

	"github.com/countinghouse/countinghouse/lab/orderflow"
	"github.com/countinghouse/countinghouse/lab/orderflow/l3"
)

// ErrFormat is [l3.ErrFormat].
var ErrFormat = l3.ErrFormat

// Options is [l3.Options].
type Options = l3.Options

// Source is [l3.Source].
type Source = l3.Source

// Stats is [l3.Stats].
type Stats = l3.Stats

// TradeOptions is [l3.TradeOptions].
type TradeOptions = l3.TradeOptions

// NewSource is [l3.NewSource].
func NewSource(r io.Reader, opts l3.Options) (*l3.Source, error) { return l3.NewSource(r, opts) }

// ReadTrades is [l3.ReadTrades].
func ReadTrades(r io.Reader, opts l3.TradeOptions) ([]orderflow.Trade, error) {
	return l3.ReadTrades(r, opts)
}
