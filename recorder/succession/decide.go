package succession

import (
	"fmt"

	"github.com/countinghouse/countinghouse/internal/fact"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/recorder/ordered"
)

// facts is all that a start decides by.
type facts struct {
	init, acceptLoss bool
	takeover         bool
	engine           bool // see Config.Engine
	dir              string

	label             Label
	oldest, published uint64 // the outbox keeps the records after oldest
	crashed           bool   // the outbox may lack its end
	noStateFile       bool

	// The state that the replay starts from: a checkpoint's, or the standby's.
	base        uint64
	baseHistory lineage.Name

	stored *stored // nil if storage does not answer
}

// stored is what a survey has found.
type stored struct {
	sound    bool // the journal is open, and nothing casts doubt on it
	history  lineage.Name
	end      uint64 // the highest position stored
	final    uint64 // the highest position that storage knows to have been durable
	replica  bool
	promoted bool // by force, and the history has not branched since
}

// route is the way from the facts to the first order.
type route int

const (
	offline   route = iota // replay the outbox, trade, and fence when storage is back
	resume                 // fence in the journal, and replay it
	establish              // fence, bring all shards to one end, and begin the journal there
)

// plan is a decision.
type plan struct {
	route    route
	history  lineage.Name // empty if this start is to give the first name
	cuts     bool         // stored records after a gap may be voided
	branches bool         // final records may be abandoned, so the history goes on under a new id
}

// decide gathers the conditions of the start's decision tables, and puts their outcome into words.
func (f *facts) decide() (plan, error) {
	s := f.stored
	if s == nil {
		if why := f.needsStorage(); why != "" {
			return plan{}, errNeeded(why)
		}
		return plan{route: offline, history: f.label.History}, nil
	}
	name, err := f.history()
	p := plan{route: establish, history: name}
	if err != nil {
		return p, err
	}
	left, final := max(s.end, f.published), max(s.final, f.base)
	c := conditions{
		init: f.init, acceptLoss: f.acceptLoss, takeover: f.takeover,
		isReplica: s.replica, isPromoted: s.promoted, storageHasRecords: s.end > 0, storageHasName: s.history != "",
		outboxHasRecords: f.published > 0, outboxHasName: f.label.History != "", storageIsAhead: s.end > f.published,
		outboxIsWhole: f.isWhole(), journalIsSound: fact.Of(s.sound),
		hasFinalRecords: fact.Of(final <= left), hasAllThatStorageKnew: fact.Of(s.final <= left),
	}
	switch c.refusal() {
	case isReplica:
		return p, ErrReplica
	case isNoFirstStart:
		return p, refuse("--init declares a first start, but the shards hold records up to global sequence number %d: start without it to continue from there", s.end)
	case wasSucceeded:
		return p, refuse("the shards hold records up to global sequence number %d, the outbox %s ends with %d although the machine did not go down: "+
			"%w; "+journal.AdviceMoveOutbox, s.end, f.dir, f.published, journal.ErrAnotherHasWritten)
	case awaitsMigration:
		return p, errAwaitsMigration
	case lacksFinalRecords:
		return p, refuse("%w: records %d to %d were durable, and are lost: bring back the outbox that has them, correct the shard map, or restore the shard's data "+
			"from its volumes or the lake. Only if no copy is left, "+journal.AdviceAcceptLoss, ordered.ErrGap, left+1, final)
	}
	if c.journalIsSound == fact.Yes && name != "" {
		p.route = resume
		return p, nil
	}
	p.cuts, p.branches = c.acceptLoss, c.mustBranch()
	return p, nil
}

// isWhole is never No: an outbox cannot know what it has lost.
func (f *facts) isWhole() fact.Truth {
	if f.crashed {
		return fact.Unknown
	}
	return fact.Yes
}

// history returns the name of the history that the start continues. Storage decides. Where it has no name, the outbox's
// counts, once the records are compared.
func (f *facts) history() (lineage.Name, error) {
	own, there := f.label.History, f.stored.history
	switch {
	case there == "":
		return own, nil
	case own.Continues(there) && f.label.Provisional: // this outbox was about to branch
		return there, nil
	case own.Continues(there) && !f.stored.sound: // the journal's volume is from before the branch
		return own, nil
	}
	return there, foreignOutbox(there.Check("the outbox "+f.dir, own, f.published))
}

func foreignOutbox(err error) error {
	if err == nil {
		return nil
	}
	return refuse("%w: what the shards hold is not what the outbox has; put back the right volume, "+journal.AdviceMoveOutbox+", or "+journal.AdviceOwnShards, err)
}

const emptyOutbox = "the outbox is empty; if this is the cluster's first start and nothing is stored, declare it with --init"

// needsStorage returns why the exchange's own files are not enough, or "".
func (f *facts) needsStorage() string {
	isUnnamedPart := f.baseHistory == "" && f.base <= f.label.History.NamedAfter()
	c := ownFiles{
		engine: f.engine, init: f.init, outboxHasRecords: f.published > 0, outboxHasName: f.label.History != "",
		outboxIsWhole: f.isWhole(), hasStateFile: fact.Of(!f.noStateFile),
		outboxBeginsInTime: fact.Of(f.oldest <= f.base), outboxReachesCheckpoint: fact.Of(f.published >= f.base),
		checkpointIsOwn: fact.Of(isUnnamedPart || f.base <= f.label.History.Shared(f.baseHistory)),
	}
	switch c.need() {
	case forEngine:
		return "only they know how far the engine has got"
	case forLostEnd:
		return "the machine went down since the outbox was last checked, or its volume may have, and only the shards know what it lost"
	case forEmptyOutbox:
		return emptyOutbox
	case forName:
		return "the outbox does not name its history, and only a start with the shards can do that"
	case forStateFile:
		return "the state file is missing, which would say whether the machine went down"
	case forOlderRecords:
		return fmt.Sprintf("the outbox holds no records before %d any more", f.oldest+1)
	case forShortOutbox:
		return fmt.Sprintf("the outbox ends with record %d, before the checkpoint of record %d", f.published, f.base)
	case forOtherCheckpoint:
		return fmt.Sprintf("the checkpoint is of history %s, and the outbox of history %s", f.baseHistory.ID(), f.label.History.ID())
	}
	return ""
}

func errNeeded(why string) error {
	return fmt.Errorf("%w, and this start needs them: %s", ErrShards, why)
}

func refuse(format string, args ...any) error {
	return fmt.Errorf("%w: %w", journal.ErrDiverged, fmt.Errorf(format, args...))
}
