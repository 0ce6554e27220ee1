package core

// AwaitClock makes the exchange refuse to trade or move money while isInDoubt reports true, because the records might get a
// wrong time. Cancels, halts and stops still work, and a repeated request gets its first answer. nil means no doubt.
func (e *Exchange) AwaitClock(isInDoubt func() bool) { e.clockDoubt = isInDoubt }

func (e *Exchange) isClockInDoubt() bool { return e.clockDoubt != nil && e.clockDoubt() }
