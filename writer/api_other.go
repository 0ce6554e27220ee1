//go:build !linux

package writer

import "errors"

// On Linux these are the recorder's errors.
var (
	ErrFenced      = errors.New("fenced by a later writer")
	ErrOccupied    = errors.New("another exchange or engine is writing to this cluster")
	ErrOtherEngine = errors.New("the cluster belongs to another engine")
)
