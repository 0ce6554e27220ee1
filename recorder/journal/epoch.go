package journal

import "fmt"

// An epoch is an incarnation in 32 bits, a tenure in 16, and a session in 16.
const (
	incarnationShift = 32
	tenureShift      = 16
)

// Epoch returns the epoch of a session of an incarnation.
func Epoch(incarnation uint64, session uint32) uint64 {
	return incarnation<<incarnationShift | uint64(session)
}

// IncarnationOf returns the incarnation that an epoch belongs to.
func IncarnationOf(epoch uint64) uint64 { return epoch >> incarnationShift }

// Restored reports whether an epoch was set by a restore, so that no exchange has opened the stream since.
func Restored(epoch uint64) bool { return uint32(epoch) != 0 && uint32(epoch)>>tenureShift == 0 }

// incarnationsPassed is how many incarnations an exchange skips after a restore. The backup
// only has the incarnation of its last order; later ones may have handed out ids too.
const incarnationsPassed = 100

// LastIncarnation returns the highest incarnation that may have been used before a stream got this epoch.
func LastIncarnation(epoch uint64) uint64 {
	if Restored(epoch) {
		return IncarnationOf(epoch) + incarnationsPassed
	}
	return IncarnationOf(epoch)
}

// NextTenure returns the first epoch of a tenure of this incarnation that is above epoch.
func (c *Config) NextTenure(epoch uint64) uint64 {
	return (max(epoch, Epoch(c.Incarnation, 0))>>tenureShift + 1) << tenureShift
}

// CheckEpoch returns ErrFenced for an epoch of a later exchange.
func (c *Config) CheckEpoch(epoch uint64) error {
	if other := IncarnationOf(epoch); other > c.Incarnation {
		return fmt.Errorf("%w: "+LaterExchange+" has taken over (it has incarnation %d, this one's is %d); only one may run at a time",
			ErrFenced, other, c.Incarnation)
	}
	return nil
}
