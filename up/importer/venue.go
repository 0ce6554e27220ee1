package importer

// A market's imports are all the venue's own, which its engine continues, or none is. Its last listing with fields says which.

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/record/imports"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/up/tradefile"
	"github.com/countinghouse/countinghouse/writer/engine"
)

// engineDelay is how long after a trade an engine may well publish it.
const engineDelay = time.Hour

// namesAccounts reports whether a trade has the accounts of both sides. Only its venue knows those, unless they are a chain's addresses.
func namesAccounts(t tradefile.Trade) bool {
	maker, taker, _, _ := t.Details.Unpack()
	return maker.Account != "" && taker.Account != "" && !strings.HasPrefix(maker.Account, "0x")
}

// mayBeOwn is false for a public dump, and for a market that is stored as another venue's. Only --own-venue changes that.
func (j *job) mayBeOwn(m *market) bool {
	isStoredApart := len(m.kept) > 0 && !m.stored.isOwn
	isOpen := m.isOfNoDump && !isStoredApart && !j.otherVenue
	return j.engine == engine.ImportEngine && m.rows > 0 && (isOpen || j.ownVenue)
}

// isOwn reports whether the files or the user say that a market is the venue's own, which its engine continues.
func (j *job) isOwn(m *market) bool {
	return j.mayBeOwn(m) && (j.ownVenue || m.sharesTrade || !m.lacksAccounts)
}

// endsOwn reports whether a market is the venue's own after this run.
func (j *job) endsOwn(m *market) bool {
	isDisowned := len(m.kept) == 0 || j.otherVenue && m.rows > 0
	return j.isOwn(m) || m.stored.isOwn && !isDisowned
}

// venueChanges returns the listings that begin or end a continuation.
func (j *job) venueChanges() (all []*pb.Listing) {
	for _, m := range j.markets {
		switch isOwn := j.endsOwn(m); {
		case isOwn && !m.stored.isOwn:
			all = append(all, &pb.Listing{Instrument: m.name, Fields: engine.OwnVenue()})
		case !isOwn && m.stored.isOwn:
			all = append(all, &pb.Listing{Instrument: m.name, Fields: engine.OtherVenue()})
		}
	}
	return all
}

// checkMix refuses to change the venue of an import whose file is not named.
func (j *job) checkMix(m *market) error {
	if j.endsOwn(m) == m.stored.isOwn || j.merge {
		return nil
	}
	others := those(m.kept, func(e *entry) bool {
		return !slices.ContainsFunc(j.files, func(f *file) bool { return f.digest == e.Digest })
	})
	switch {
	case len(others) == 0:
		return nil
	case m.stored.isOwn:
		return fmt.Errorf("import %d of %s has your own venue's %s. For another venue's trades, give --engine history-NAME. If that import is another venue's too, give --merge",
			others[0].number, others[0].label(), m.name)
	}
	return fmt.Errorf("import %d of %s has %s too, and your engine would continue both. If it is another venue's, give --undo %s, and then import it with --engine history-NAME. "+
		"If it is your own venue's too, give --merge", others[0].number, others[0].label(), m.name, numbersOf(others))
}

// checkUnnamed refuses new trades without ids that an engine may have or get unseen. Readers know a trade in both only by its id.
func (j *job) checkUnnamed(m *market) error {
	if m.unnamed == (span{}) || !j.isOwn(m) || j.merge {
		return nil
	}
	engineBegins := m.engineTimes.First
	if !m.sharesTrade { // its clock may differ
		engineBegins -= imports.ClockSlack.Nanoseconds()
	}
	var why string
	switch {
	case j.server != "":
		why = "through --server, import does not see your engine's trades"
	case m.engineTimes != span{} && m.unnamed.Last >= engineBegins:
		why = "it has traded at " + timeText(m.engineTimes.First)
	case m.unnamed.Last > time.Now().Add(-engineDelay).UnixNano():
		why = "it may yet publish trades of that time"
	default:
		return nil
	}
	return fmt.Errorf("new trades of %s up to %s have no ids, so one that your engine has too would count twice: %s. "+
		"Export them with the engine's ids. If it has none of them, and will get none, give --merge", m.name, timeText(m.unnamed.Last), why)
}

// checkVenue asks before trades join a market of the venue's own.
func (j *job) checkVenue(m *market) error {
	isContested := m.continuedBy != "" || m.stored.isOwn
	if m.added == 0 || !isContested || j.isOwn(m) || j.otherVenue {
		return nil
	}
	apart := []string{"--engine", engine.ImportEngine + "-other"}
	if j.replace || len(j.undo) > 0 { // they mean imports of this cluster
		apart = []string{"--own-venue=false"}
	}
	return &tradefile.Proposal{Questions: []tradefile.Question{{Text: "your own venue has " + m.name + " too: whose trades are these?", Answers: []tradefile.Answer{
		{If: "they are your own venue's, and continue its market", Flags: []string{"--own-venue"}},
		{If: "they are another venue's", Flags: apart},
	}}}}
}
