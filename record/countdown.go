package record

import "unsafe"

// Countdown starts, changes or ends a dead man's switch of an account. Renewals are not recorded.
//
// It is a ParticipantState that restates the account's restrictions, and uses fields that only participants have
// otherwise. So readers and exporters that know no countdowns still keep all of it.
type Countdown struct {
	Header
	Account  uint64  // 48
	Scope    Symbol  // 56: the instrument whose orders it cancels, zero for all
	Own      Trading // 72: unchanged
	Operator Trading // 73: unchanged
	_        [2]byte
	Millis   uint32 // 76: the time from a renewal to the cancels; 0 once it was stopped or has run out
	Key      int64  // 80: above 0; tells apart the countdowns of one account and scope
	_        [40]byte
}

// IsCountdown reports whether r is a Countdown.
func (r *Record) IsCountdown() bool {
	return r.Type == TypeParticipantState && r.Countdown().Account != 0 && r.Countdown().Key > 0 &&
		r.ParticipantState().OrderValue|r.ParticipantState().Margin == 0
}

// Countdown views r, for which IsCountdown is true.
func (r *Record) Countdown() *Countdown { return (*Countdown)(unsafe.Pointer(r)) }

var _ = [1]struct{}{}[Size-unsafe.Sizeof(Countdown{})]
