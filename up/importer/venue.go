package importer

// A market's imports are all the venue's own, which its engine continues, or none is. Its last listing with fields says which.
// Only such a market has accounts and orders in the cluster history, because readers take those for the engine's.

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/record/imports"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/up/tradefile"
	"github.com/countinghouse/countinghouse/writer/engine"
)

// mayBeOwn is false for a public dump, and for a market that is stored apart. Only --own-venue changes that.
func (j *job) mayBeOwn(m *market) bool {
	isStored := len(m.kept) > 0 || j.replace && len(m.leaving) > 0
	isOpen := m.isOfNoDump && (!isStored || m.stored.isOwn)
	return j.engine == engine.ImportEngine && m.rows > 0 && (isOpen || j.ownVenue)
}

// inheritVenue takes a file for the venue's own in the markets where the imports that it replaces are.
func (j *job) inheritVenue(f *file, replaced []*entry) {
	for _, e := range replaced {
		for _, c := range e.Claims {
			if m := j.named[c.Instrument]; m != nil && j.terms[m.name].isOwn {
				delete(m.unproven, f.digest)
			}
		}
	}
}

// takeProofs takes a file for the venue's own if it shares a trade with the engine, and nothing speaks against that.
// Equal names of accounts show nothing, because other venues' customers choose them too. Of several engines, one may be for tests.
func (j *job) takeProofs(m *market) {
	if j.engines > 1 || !m.live.agreesThroughout(m.times) {
		return
	}
	for digest := range m.live.sharers {
		delete(m.unproven, digest)
	}
}

// isOwn reports whether the user says, or each file shows, that a market is the venue's own, which its engine continues.
func (j *job) isOwn(m *market) bool {
	return j.mayBeOwn(m) && (j.ownVenue || len(m.unproven) == 0)
}

// endsOwn reports whether a market is the venue's own after this run.
func (j *job) endsOwn(m *market) bool {
	return j.isOwn(m) || m.stored.isOwn && len(m.kept) > 0
}

// marksOf returns market.marks. --merge says nothing of the trades that an engine has yet to send.
func (j *job) marksOf(m *market) imports.Marks {
	vouches := j.merge || m.live.moved != nil && j.equalRows == equalAreDistinct
	meansUnreadEngine := j.server != "" || j.engines == 0 && len(j.undone) > 0
	switch {
	case j.engine == engine.ImportEngine && m.isOfNoDump && !j.endsOwn(m):
		return imports.Unclaimed
	case !j.endsOwn(m) || !vouches:
		return 0
	case m.live.trades != nil || meansUnreadEngine:
		return imports.Further
	case j.engines > 0:
		return imports.NotRenamed
	}
	return 0
}

// venueChanges returns the listings of the markets that become the venue's own, or cease to be.
func (j *job) venueChanges() (all []*pb.Listing) {
	for _, m := range j.markets {
		switch isOwn := j.endsOwn(m); {
		case isOwn && !m.stored.isOwn:
			all = append(all, &pb.Listing{Instrument: m.name, Fields: imports.OwnVenue()})
		case !isOwn && m.stored.isOwn:
			all = append(all, &pb.Listing{Instrument: m.name, Fields: imports.OtherVenue()})
		}
	}
	return all
}

// checkMix refuses to adopt an import whose file is not named.
func (j *job) checkMix(m *market) error {
	others := those(m.kept, func(e *entry) bool {
		return !slices.ContainsFunc(j.files, func(f *file) bool { return f.digest == e.Digest })
	})
	isAdopted := j.endsOwn(m) && !m.stored.isOwn
	if !isAdopted || len(others) == 0 || j.merge {
		return nil
	}
	return fmt.Errorf("import %d of %s has %s too, and your engine would continue both. If it is another venue's, give --undo %s, and then import it with --engine history-NAME. "+
		"If it is your own venue's too, give --merge", others[0].number, others[0].label(), m.name, numbersOf(others))
}

// checkDumps refuses to make one market of two venues' public dumps.
func (j *job) checkDumps(m *market) error {
	if j.merge || m.added == 0 {
		return nil
	}
	byVenue := make(map[string]*entry)
	for _, e := range m.kept {
		byVenue[e.Venue] = e
	}
	for _, e := range those(m.files, func(e *entry) bool { return e.Venue != "" }) {
		byVenue[e.Venue] = e
		for _, venue := range slices.Sorted(maps.Keys(byVenue)) {
			if venue == "" || venue == e.Venue {
				continue
			}
			return fmt.Errorf("%s has the layout of %s, and %s that of %s, so %s would be a market of two venues. Import the second by itself, with --engine history-%s. If it is one market, give --merge",
				byVenue[venue].label(), venue, e.label(), e.Venue, m.name, strings.ReplaceAll(strings.ToLower(e.Venue), " ", "-"))
		}
	}
	return nil
}

// checkVenue asks before accounts or orders come into history, or trades join a market of the venue's own.
func (j *job) checkVenue(m *market) error {
	hasStrangers := m.hasParties && j.engine == engine.ImportEngine && !j.dryRun && !j.endsOwn(m)
	joinsKnown := m.added > 0 && (m.live.cluster != "" || m.stored.isOwn)
	isDisowned := m.stored.isOwn && !j.endsOwn(m)
	isContested := (joinsKnown || isDisowned) && !j.isOwn(m)
	switch meansThisCluster := j.replace || len(j.undo) > 0; {
	case !hasStrangers && !isContested:
		return nil
	case meansThisCluster:
		return fmt.Errorf("nothing shows whose trades these of %s are. If they are your own venue's, give --own-venue. "+
			"Another venue's need --engine history-NAME; first take any earlier import of them back with --undo alone", m.name)
	}
	return j.askVenue(m)
}

func (j *job) askVenue(m *market) error {
	text := "whose trades are these of " + m.name + "?"
	switch markets := len(j.marketsOfFiles()); {
	case len(j.files) > 1:
		text += fmt.Sprintf(" The answer counts for all %d files, so import each venue's with a command of its own.", len(j.files))
	case markets > 1:
		text += fmt.Sprintf(" The answer counts for all %d instruments.", markets)
	}
	own := tradefile.Answer{If: "they are all your own venue's, and your engine continues their markets", Flags: []string{"--own-venue"}}
	answers := []tradefile.Answer{own}
	if j.server == "" {
		answers = append(answers, j.otherVenues()...)
	} else {
		text += " Another venue's need a sidecar of their own: start one with --engine history-other, and name it in --server."
	}
	return &tradefile.Proposal{Questions: []tradefile.Question{{Text: text, Answers: answers}}}
}
