package pairhost

import "time"

// RoleMethod is the call with which exchanges and sidecars tell their Role.
const RoleMethod = "/countinghouse.exchange.v1.Control/Role"

// Role is what a writer says of itself. RoleResponse in exchange.proto explains the fields.
type Role struct {
	Active, Covered, Stale      bool
	GlobalSeq, LagRecords       uint64
	LostRecords, MissingRecords uint64
	Takeover, Stalled           time.Duration
	Refusal                     string
}

// DescribeRole adds the pair's state. A writer that has handed over no longer counts as active, even if it is not a standby yet.
func (m *Member) DescribeRole(r *Role) {
	s := m.Driver.Status()
	r.Active, r.MissingRecords = r.Active && s.Active, s.Missing
	r.Covered = r.Active && s.Covered
	r.Takeover, r.LostRecords = s.Takeover, s.Lost
}
