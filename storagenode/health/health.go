// Package health says whether a cluster is healthy. Its callers observe the cluster, each in its own way, and Faults judges.
package health

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// stallMax is longer than the election of a new leader for the journal.
const stallMax = 5 * time.Second

// Cluster is what a caller has observed. It leaves out the parts that it has not asked.
type Cluster struct {
	Name    string // for the texts, if the reader could mean several clusters
	Shards  []Shard
	Writers []Writer
	Backup  string // its problem, if it has one
}

// Shard is one Raft group.
type Shard struct {
	Name         string
	HasLeader    bool
	IsHibernated bool // its members were stopped on purpose
	Members      []Member
	Foreign      string   // why it is of another history than its cluster's journal
	Warnings     []string // of the operator
}

// Member is one storage node.
type Member struct {
	ID               string
	Status           *storagepb.StatusResponse // nil unless it has answered
	Error            string                    // of the call that has asked it
	Foreign          string                    // why it does not belong to its shard
	IsVoter, IsReady bool
}

// Writer is an exchange or a sidecar.
type Writer struct {
	Name             string
	Error            string        // why it has not answered
	MissingRecords   uint64        // of its partner's outbox, for which a takeover waits
	Stalled          time.Duration // since a waiting record last became durable
	Delay            string        // why its records wait for storage
	InstrumentFaults []string
}

// Severity says how much a fault costs.
type Severity int

// The severities, from the mildest.
const (
	// Weakened means that one member is impaired. Its shard goes on while it has a leader.
	Weakened Severity = iota
	// Failing means that the cluster needs attention now.
	Failing
	// Unreachable means that no member has answered, so nothing is known of the shards.
	Unreachable
)

// Fault is one reason why a cluster is not healthy.
type Fault struct {
	Severity Severity
	Text     string
}

func failing(format string, args ...any) Fault { return Fault{Failing, fmt.Sprintf(format, args...)} }

// Faults returns all that is wrong, causes before their effects. A cluster without faults is healthy.
func Faults(c Cluster) []Fault {
	running := slices.DeleteFunc(slices.Clone(c.Shards), func(s Shard) bool { return s.IsHibernated })
	faults := slices.Concat(unreachable(running), leaderless(running))
	for _, s := range c.Shards {
		faults = append(faults, s.faults()...)
	}
	for _, w := range c.Writers {
		faults = append(faults, w.faults()...)
	}
	hasWriter := slices.ContainsFunc(c.Writers, func(w Writer) bool { return w.Error == "" })
	if len(c.Writers) > 0 && !hasWriter {
		faults = append(faults, failing("no exchange or sidecar answers: %s", c.Writers[0].Error))
	}
	if c.Backup != "" {
		faults = append(faults, failing("%s needs attention: %s", c.backupName(), c.Backup))
	}
	return faults
}

func (c Cluster) backupName() string {
	if c.Name == "" {
		return "the backup"
	}
	return "the backup of " + c.Name
}

func unreachable(shards []Shard) []Fault {
	var members []Member
	for _, s := range shards {
		members = append(members, s.Members...)
	}
	if len(members) == 0 || slices.ContainsFunc(members, func(m Member) bool { return m.Status != nil }) {
		return nil
	}
	return []Fault{{Unreachable, "no member answers: " + members[0].Error}}
}

func leaderless(shards []Shard) []Fault {
	var names []string
	for _, s := range shards {
		if !s.HasLeader {
			names = append(names, s.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	return []Fault{failing("these shards have no leader: %s", strings.Join(names, ", "))}
}

func (s Shard) faults() (faults []Fault) {
	if s.Foreign != "" {
		faults = append(faults, failing("shard %s: %s", s.Name, s.Foreign))
	}
	for _, warning := range s.Warnings {
		faults = append(faults, failing("shard %s: %s", s.Name, warning))
	}
	if s.IsHibernated {
		return faults
	}
	for _, m := range s.Members {
		if problem := m.problem(); problem != "" {
			faults = append(faults, Fault{Weakened, m.ID + " " + problem})
		}
	}
	return faults
}

// problem reads as the rest of a sentence about the member. A learner is expected to be in doubt, and not ready.
func (m Member) problem() string {
	switch {
	case m.Foreign != "":
		return "is foreign: " + m.Foreign
	case m.Error != "":
		return "does not answer: " + m.Error
	case m.Status.GetRepair() != "", m.Status.GetDamage() != "":
		return m.Status.Unsound()
	case m.Status.GetDiskFull():
		return "has a full disk"
	case !m.IsVoter:
		return ""
	case !m.IsReady:
		return "is not ready"
	}
	return m.Status.Unsound()
}

func (w Writer) faults() (faults []Fault) {
	if w.MissingRecords > 0 {
		faults = append(faults, failing("%s waits for %d records of its partner's outbox: start the partner on that outbox, "+
			"or give them up with: countinghouse takeover %[1]s --accept-loss", w.Name, w.MissingRecords))
	}
	if w.Stalled > stallMax {
		faults = append(faults, failing("no record of %s has become durable for %.0f s: check that it reaches the journal's shard, "+
			"and that its subscriber runs if it has a separate one", w.Name, w.Stalled.Seconds()))
	}
	if w.Delay != "" {
		faults = append(faults, failing("the records of %s wait for storage: %s", w.Name, w.Delay))
	}
	for _, fault := range w.InstrumentFaults {
		faults = append(faults, failing("engine %s skips an instrument: %s", w.Name, fault))
	}
	return faults
}
