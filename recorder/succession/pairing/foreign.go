package pairing

import (
	"context"
	"errors"
	"time"

	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/recorder/ordered"
	"github.com/countinghouse/countinghouse/recorder/pairrules"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
)

// Owed is the position of pairrules.Remember, and the history in which it counts.
type Owed struct {
	Through uint64
	History lineage.Name
}

// checkHistory fails if a position that the partner has reached means nothing in the history own. A position on a later
// branch counts: the follower has yet to see that branch.
func checkHistory(part string, own, found lineage.Name, position uint64) error {
	switch {
	case found.Continues(own):
		return nil
	case found == "" && own != "" && position > own.NamedAfter():
		return &lineage.ForeignError{Part: part, Own: own}
	}
	return own.Check(part, found, position)
}

// history returns what this exchange writes or follows, if it does. The caller holds mu.
func (d *Driver) history() lineage.Name {
	switch {
	case d.active != nil:
		return d.active.History()
	case d.standby != nil:
		return d.standby.History()
	}
	return ""
}

// partnerIsForeign reports whether the partner could not continue this active exchange's records. The caller holds mu.
func (d *Driver) partnerIsForeign() bool {
	return d.active != nil && checkHistory("", d.partnerFollows, d.active.History(), d.active.Published()) != nil
}

// stepOwing is stepLocked for an event that may change what is owed, in a history.
func (d *Driver) stepOwing(e pairrules.Event, in lineage.Name) pairrules.Action {
	before := d.owed.Through
	rest := d.stepLocked(e)
	if d.owed.Through != before {
		d.owed.History = in
	}
	return rest
}

// takeAnswer passes an answer to the rules. A partner of another history grants no lease, and knows of nothing owed.
func (d *Driver) takeAnswer(as pb.PairRole, sent time.Time, answer *pb.HeartbeatResponse) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.partnerFollows = lineage.Name(answer.History); d.partnerIsForeign() {
		return
	}
	a := answerOf(answer)
	in, err := lineage.FromText(answer.BacklogHistory)
	own := d.history()
	if own == "" && d.owed.Through > 0 {
		own = d.owed.History
	}
	if err != nil || checkHistory("", own, in, a.Owed) != nil {
		a.Owed = 0
	}
	d.stepOwing(pairrules.Answered{Answer: a, As: pairrules.Role(as), Sent: sent}, in)
}

// forgetForeign forgets the partner's positions if they count in another history than the one in storage.
func (d *Driver) forgetForeign(stored lineage.Name) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, heard := range []Owed{d.owed, d.partnerReached} {
		if err := checkHistory("the other exchange's position", stored, heard.History, heard.Through); err != nil && heard.Through > 0 {
			d.Log.Warn("a noted position does not hold up a takeover", "because", err)
			d.partnerReached = Owed{}
			d.stepLocked(pairrules.Forget{})
			return
		}
	}
}

// blamesFiles reports whether an error says that this exchange's files contradict storage. If they only show that
// storage has lost records, a partner that knows less must not be invited to go on without them.
func blamesFiles(err error) bool {
	return errors.Is(err, journal.ErrDiverged) && !errors.Is(err, journal.ErrMissing) && !errors.Is(err, ordered.ErrGap)
}

// giveWay lets a live partner go first, because this exchange's files contradict storage. A process that exits and is
// restarted at once would claim its turn again and again. giveWay reports whether the partner trades. Only then may this
// exchange stand by, which sets its files aside: storage may be the wrong side.
func (d *Driver) giveWay(ctx context.Context, cause error) (trades bool) {
	d.Log.Error("this exchange does not start; it stands by if the other one trades", "because", cause)
	d.Become(pb.PairRole_PAIR_ROLE_STARTING, nil)
	d.step(pairrules.Start{Random: d.tieBreaker()})
	for began, heard := d.Host.Now(), d.Host.Now(); !trades && d.Host.Sleep(ctx, d.rules.Interval()); {
		if d.Host.Since(began) > d.rules.Patience() || d.Host.Since(heard) > 2*d.TakeoverAfter {
			return false
		}
		if _, err := d.Ask(ctx, pb.PairRole_PAIR_ROLE_UNSPECIFIED); err == nil {
			heard = d.Host.Now()
		}
		asking, cancel := d.Host.WithTimeout(ctx, d.TakeoverAfter/3)
		trades = d.Partner.Takes(asking)
		cancel()
	}
	return trades
}
