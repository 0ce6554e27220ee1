package storagenode

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

const (
	problemRunesMax = 1000
	// For exportVouches after a good export, failures are not shown: they may pass, or be those of a second exporter.
	exportVouches = 10 * time.Second
	// After exporterSilence without a note, the exporter counts as gone.
	exporterSilence = time.Minute
	// failureKept outlasts the pauses between the restarts of an exporter that cannot start.
	failureKept = 6 * time.Minute
)

// exporterNotes is what exporters have told this member since it became the leader. It is safe for concurrent use.
type exporterNotes struct {
	mu              sync.Mutex
	lead            <-chan struct{} // identifies the leadership; see replica.Replica.LeadEnds
	since           time.Time       // the last good export, or else the first call in this leadership
	export, failure exporterNote
}

type exporterNote struct {
	at         time.Time
	problem    string
	unfinished uint64 // rows
}

// enter forgets the notes of an earlier leadership. The caller holds mu.
func (n *exporterNotes) enter(lead <-chan struct{}) {
	if lead != n.lead {
		n.lead, n.since, n.export, n.failure = lead, time.Now(), exporterNote{}, exporterNote{}
	}
}

func (n *exporterNotes) add(lead <-chan struct{}, req *storagepb.JournalNote) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.enter(lead)
	note := exporterNote{time.Now(), fmt.Sprintf("%.*s", problemRunesMax, req.Problem), req.UnfinishedRows}
	if req.Failed {
		n.failure = note
		return
	}
	n.export, n.since, n.failure = note, note.at, exporterNote{}
}

// describe adds what the exporters have said to a state.
func (n *exporterNotes) describe(lead <-chan struct{}, state *storagepb.JournalState) {
	state.BackupProblem = n.problem(lead, state)
	n.mu.Lock()
	defer n.mu.Unlock()
	state.UnfinishedRows = n.export.unfinished
}

// problem returns JournalState.BackupProblem.
func (n *exporterNotes) problem(lead <-chan struct{}, state *storagepb.JournalState) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.enter(lead)
	if state.End == 0 { // no exporter reports before the first record
		n.since = time.Now()
	}
	isBehind, silence := state.Exported < state.End, time.Since(n.since)
	switch {
	case time.Since(n.export.at) < exportVouches:
		return n.export.problem
	case time.Since(n.failure.at) < failureKept:
		return n.failure.problem
	case isBehind && silence >= exporterSilence && state.Exported == 0:
		return storagepb.NoBackup
	case isBehind && silence >= exporterSilence:
		return fmt.Sprintf("no exporter has reported for %v%s", silence.Round(time.Second), storagepb.RunExporter)
	}
	return n.export.problem
}

// backup returns StatusResponse.Backup. It asks no other member.
func (s *Server) backup(ctx context.Context) *storagepb.Backup {
	if !s.replica.IsLeader() {
		return nil
	}
	state, err := s.journalState(ctx, true, time.Time{})
	if err != nil { // the journal has moved away, or the status reports the damage
		return nil
	}
	s.exporters.describe(s.replica.LeadEnds(), state)
	return state.Backup()
}
