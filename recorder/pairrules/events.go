package pairrules

import "time"

// Role has the values of exchangepb.PairRole.
type Role int32

// The roles.
const (
	Starting Role = iota + 1
	Active        // accepts requests, or is about to
	Standby
	Leaving // was active, and has ended its lease
)

// Heartbeat is what an exchange tells its partner. Positions are global sequence numbers at the ends of transactions.
type Heartbeat struct {
	Role      Role
	Priority  uint64
	Published uint64 // 0 before the sender has opened, and from a release without the journal
	Durable   uint64 // 0 if unknown
	Owed      uint64 // the last answered record, if it is not durable, and records are overdue or left behind; else 0
}

// Answer is the answer to a Heartbeat.
type Answer struct {
	Role     Role
	Priority uint64
	Applied  uint64 // by a standby
	Owed     uint64 // what the sender knows to be owed by an earlier active exchange
}

// Position is how far the active exchange is. It is zero while none is open.
type Position struct {
	Published, Durable uint64
	Unanswered         uint64 // how many of the last records nobody has been told of
}

// Event is something that the driver reports.
type Event interface {
	apply(m *Machine, now time.Time) []Action
}

type (
	// Start says what the process has found on its disk.
	Start struct {
		Incarnation uint64 // of its outbox; 0 without one
		Random      uint32 // breaks a tie; not 0
		Owed        uint64 // of the last Remember
	}
	// Become sets the role to Starting, Standby, or Active for a start.
	Become struct{ Role Role }
	// Opened says that a start or takeover has succeeded.
	Opened struct {
		Inherited   uint64 // where the outbox of an earlier run ended; its undelivered records are overdue at once
		Incarnation uint64 // with which it has fenced
	}
	// Beat says that a heartbeat is due. An active exchange gets Send.
	Beat struct{ Position }
	// Answered has the answer to the heartbeat that was sent at Sent, with the role As.
	Answered struct {
		Answer Answer
		As     Role
		Sent   time.Time
	}
	// Renew says that RenewIn has passed. It may result in AskStorage.
	Renew struct{ Position }
	// Confirmed says that storage, asked at Asked, has no later writer.
	Confirmed struct{ Asked time.Time }
	// Fenced says that the partner took over while this exchange was running.
	Fenced struct{}
	// Leave says that the active exchange has stopped for good at a position. It results in EndLease and Send.
	Leave struct{ Position }
	// Received has a heartbeat of the partner. The last action is Reply.
	Received struct {
		Heartbeat Heartbeat
		Applied   uint64
	}
	// PartnerActive tells a standby that the partner is active, although it sends no heartbeats.
	PartnerActive struct{}
	// Tick says that TickIn has passed. It may result in Probe.
	Tick struct{}
	// Probed says that storage could be fenced now. It may result in Hold or TakeOver.
	Probed struct {
		Applied uint64 // by this standby
		End     uint64 // of the journal; 0 unless it is open
		Noted   uint64 // the present writer's last AskStorage.Note, as the journal has it
	}
	// AcceptLoss says that a person gives up the Missing records. It has no effect if there are none.
	AcceptLoss struct{}
	// Forget says that the partner's positions belong to another history.
	Forget struct{}
)

// Action is something that the driver must do.
type Action interface{ action() }

type (
	// Send sends a heartbeat to the partner.
	Send struct{ Heartbeat Heartbeat }
	// Reply answers the heartbeat that was Received.
	Reply struct{ Answer Answer }
	// ExtendLease lets the exchange accept requests until a time.
	ExtendLease struct{ Until time.Time }
	// EndLease stops it from accepting requests.
	EndLease struct{}
	// AskStorage stores Note in the journal's state, unless it is 0, and asks for the last writer. The result is
	// Confirmed or Fenced.
	AskStorage struct{ Note uint64 }
	// Remember stores a position on the local disk for the next Start.
	Remember struct{ Owed uint64 }
	// Wake asks for a Tick at once.
	Wake struct{}
	// Probe checks that storage accepts writes, and reads the journal's state. The result is Probed.
	Probe struct{}
	// Hold says that the takeover waits for the records up to Through.
	Hold struct {
		Through uint64
		Durable bool // they were durable, so AcceptLoss does not apply
	}
	// TakeOver says that this exchange has become active.
	TakeOver struct {
		Wait      Wait
		Published uint64 // the last position that the partner is known to have reached
	}
)

func (Send) action()        {}
func (Reply) action()       {}
func (ExtendLease) action() {}
func (EndLease) action()    {}
func (AskStorage) action()  {}
func (Remember) action()    {}
func (Wake) action()        {}
func (Probe) action()       {}
func (Hold) action()        {}
func (TakeOver) action()    {}
