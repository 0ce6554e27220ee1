// Package synthetic forwards to lab/orderflow/synthetic.
//
// Deprecated: Use [github.com/countinghouse/countinghouse/lab/orderflow/synthetic].
package synthetic

import "github.com/countinghouse/countinghouse/lab/orderflow/synthetic"

// Config is [synthetic.Config].
type Config = synthetic.Config

// Generator is [synthetic.Generator].
type Generator = synthetic.Generator

// Instrument is [synthetic.Instrument].
type Instrument = synthetic.Instrument

// New is [synthetic.New].
func New(c synthetic.Config) (*synthetic.Generator, error) { return synthetic.New(c) }
