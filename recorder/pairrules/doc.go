// Package pairrules decides which exchange of a pair may trade. It is a state machine without I/O, clock, goroutines or
// randomness. Package recorder/succession/pairing drives it.
//
// # Why both are never active at once
//
// The active exchange accepts requests only under a lease. Each answer of the standby extends it to TakeoverAfter from
// when the heartbeat was sent. If the standby does not answer, storage extends it by a third of that time, unless the
// exchange is fenced. A standby that takes over answers as a standby no more, fences the other exchange, and waits until
// both kinds of lease have expired. The rates of the two clocks may differ by 5 %.
//
// Two slow exchanges could keep taking over from each other. So one that was fenced lately waits up to 8 times as long.
//
// # What a takeover may lose
//
// Once a record has been undelivered for OverdueAfter, the active exchange owes all that it has answered, and says so
// with every renewal of its lease. So does one that leaves with undelivered records. Only an exchange with an outbox
// becomes active before storage has what is owed, unless a person accepts the loss. The records after the last answer
// are not owed.
//
// # How to drive it
//
// Each process has one Machine. The driver calls Step with the time of its own monotonic clock, and carries out the
// actions in order. A call that fails or times out needs no event.
//
//   - Always: pass each heartbeat of the partner as Received, and each answer to an own one as Answered.
//   - At the start: step Start. Send Heartbeat(Starting) until the partner answers, and ask StartsActive. After Patience
//     without an answer, start as active.
//   - To start as active: step Become{Active}. Without an outbox, read the journal's state, and stand by unless
//     MayStartEmpty. Fence, wait for Wait{}.Until, and step Opened.
//   - While active, also before Opened: step Beat every Interval. After Opened, step Renew at once, and then after each
//     RenewIn. Step Fenced if storage has a later writer, and Leave to stop or hand over.
//   - To stand by: step Become{Starting}, set the outbox aside, follow the journal, and step Become{Standby}. Step Tick
//     after each TickIn. Unless Heard, first send Heartbeat(Standby), and step PartnerActive if the answer says so.
//   - On TakeOver: fence, read to the end, wait for its Wait.Until, and step Opened. If that fails, stand by again.
//   - After Leave or Fenced with records that the partner waits for: start again on the same outbox.
package pairrules
