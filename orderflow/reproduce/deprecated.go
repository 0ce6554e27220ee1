// Package reproduce forwards to lab/orderflow/reproduce.
//
// Deprecated: Use [github.com/countinghouse/countinghouse/lab/orderflow/reproduce].
package reproduce

import (
	"time"

	"github.com/countinghouse/countinghouse/lab/orderflow"
	"github.com/countinghouse/countinghouse/lab/orderflow/reproduce"
)

// Fewer is [reproduce.Fewer].
const Fewer = reproduce.Fewer

// NoTrade is [reproduce.NoTrade].
const NoTrade = reproduce.NoTrade

// OtherPrice is [reproduce.OtherPrice].
const OtherPrice = reproduce.OtherPrice

// OtherVolume is [reproduce.OtherVolume].
const OtherVolume = reproduce.OtherVolume

// Missing is [reproduce.Missing].
type Missing = reproduce.Missing

// Reason is [reproduce.Reason].
type Reason = reproduce.Reason

// Result is [reproduce.Result].
type Result = reproduce.Result

// Compare is [reproduce.Compare].
func Compare(expected []orderflow.Trade, made []orderflow.Trade, window time.Duration) reproduce.Result {
	return reproduce.Compare(expected, made, window)
}
