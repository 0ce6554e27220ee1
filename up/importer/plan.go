package importer

import (
	"cmp"
	"maps"
	"slices"

	"github.com/countinghouse/countinghouse/up/tradefile"
)

// adoptStoredNames keeps a name with a no-break space, as v0.6 has stored it. Under the plain name its trades would count twice.
func (j *job) adoptStoredNames() {
	for _, stored := range slices.Sorted(maps.Keys(j.terms)) {
		plain := tradefile.PlainName(stored)
		_, isStoredPlain := j.terms[plain]
		if m := j.named[plain]; m != nil && !isStoredPlain {
			delete(j.named, plain)
			m.name, j.named[stored] = stored, m
		}
	}
}

// staying returns the imports that stand after this run.
func (j *job) staying() []*entry {
	return those(j.ledger.entries, func(e *entry) bool { return e.stands() && !slices.Contains(j.undone, e) })
}

// plan decides which stored trades matter: it sets each market's window, reach and owners.
func (j *job) plan() {
	staying := j.staying()
	for _, e := range j.ledger.entries {
		j.byDigest[e.Digest] = e
	}
	for _, m := range j.markets {
		m.cover(m.times)
		for _, e := range staying {
			j.coverLookalikes(m, e)
		}
	}
	for _, e := range j.undone {
		j.coverUndone(e)
	}
	for _, m := range j.markets {
		m.stored, m.leaving = j.terms[m.name], m.ownersAmong(j.undone)
		m.kept = those(staying, func(e *entry) bool {
			return e.run.isFinished && e.claimOn(m.name) != nil || e.run.isUnlisted && m.stored != terms{}
		})
		if len(m.leaving) > 0 {
			m.staying = m.ownersAmong(staying)
		}
	}
}

func (j *job) coverUndone(e *entry) {
	for _, c := range e.Claims {
		j.market(c.Instrument).cover(c.span)
	}
	if e.run.isUnlisted {
		for name := range j.terms {
			j.market(name).cover(allTimes)
		}
	}
}

// coverLookalikes is for an earlier import that may have the files' trades at other times.
func (j *job) coverLookalikes(m *market, e *entry) {
	c, mayRepeat := e.claimOn(m.name), m.High != "" && j.looksForRepeats(m)
	if mayRepeat && e.run.isUnlisted {
		m.reach.cover(allTimes)
	}
	if c == nil {
		return
	}
	if mayRepeat && c.mayMeet(m.idRange) {
		m.reach.cover(c.span)
	}
	lacksZone := e.LacksZone || m.lacksZone
	if lacksZone && c.meets(m.times.widened(zoneMax)) {
		m.byFirst[c.First%zoneStep] = append(m.byFirst[c.First%zoneStep], owner{e, c})
	}
}

func (m *market) ownersAmong(entries []*entry) (owners []owner) {
	for _, e := range entries {
		c := e.claimOn(m.name)
		isNear := c != nil && c.meets(m.reach)
		if isNear || e.run.isUnlisted {
			owners = append(owners, owner{e, c})
		}
	}
	return owners
}

// neededRuns returns the runs that may have trades or busts within the markets' reach.
func (j *job) neededRuns() (needed []*run) {
	isNear := func(e *entry) bool {
		return e.run.isUnlisted || slices.ContainsFunc(e.Claims, func(c claim) bool {
			m := j.named[c.Instrument]
			return m != nil && c.meets(m.reach)
		})
	}
	for _, r := range j.ledger.runs {
		// Without its last note, nothing says which times a run has.
		if !r.isFinished || slices.ContainsFunc(r.stores, isNear) || slices.ContainsFunc(r.undoes, isNear) {
			needed = append(needed, r)
		}
	}
	return needed
}

// newEntries returns the files that the ledger lacks, or has only as interrupted.
func (j *job) newEntries() (entries []*entry) {
	last := len(j.ledger.entries)
	for _, f := range j.files {
		e := f.entry()
		same := those(j.staying(), e.hasSameTrades)
		interrupted := those(same, func(old *entry) bool { return !old.run.isFinished })
		isCopy := slices.ContainsFunc(entries, e.hasSameTrades)
		isListed := isCopy || len(same) > len(interrupted)
		if len(interrupted) > 0 && !isCopy {
			e.Continues = interrupted[0].number
		}
		isNews := f.addsTrades() || !isListed || e.Continues != 0
		if e.Rows == 0 || !isNews {
			continue
		}
		if e.Continues == 0 {
			last++
		}
		e.number, entries = cmp.Or(e.Continues, last), append(entries, e)
	}
	return entries
}
