// Package player forwards to lab/orderflow/player.
//
// Deprecated: Use [github.com/countinghouse/countinghouse/lab/orderflow/player].
package player

import (
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/lab/orderflow/player"
	"github.com/countinghouse/countinghouse/lab/orderflow/synthetic"
)

// Entry is [player.Entry].
type Entry = player.Entry

// Player is [player.Player].
type Player = player.Player

// Request is [player.Request].
type Request = player.Request

// New is [player.New].
func New(config synthetic.Config, terms []order.Instrument, activity func(i int) float64) (*player.Player, error) {
	return player.New(config, terms, activity)
}
