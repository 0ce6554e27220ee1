//go:build linux

package writer

import (
	"slices"

	"github.com/countinghouse/countinghouse/recorder/catalog"
)

const (
	// The catalog is restated once the account stream has grown by restateRecords, and by restateFactor records for
	// each instrument and owner in it. That bounds both what restating adds and what the shards must keep.
	restateRecords = 1 << 14
	restateFactor  = 16
	// restateStep is the most instruments and owners of one transaction.
	restateStep = 1 << 13
)

// restatement is the writer's progress with the catalog; see package recorder/catalog.
type restatement struct {
	described []*stream // the instruments in the catalog; a delisted one is plain, and stays while a restatement is under way
	restated  uint64    // seq of the account stream at which the last complete restatement begins, 0 for none

	// Of the restatement that is under way.
	from                  uint64 // 0 for none
	termsDone, ownersDone int
}

// restate writes the next part of a restatement, if one is due. A cluster with no terms, asset entries or delistings needs
// none. The caller holds mu.
func (w *Writer) restate() {
	if w.from == 0 {
		w.described = slices.DeleteFunc(w.described, (*stream).isPlain)
	}
	size := uint64(len(w.described) + len(w.owners.list))
	needed := len(w.described) > 0 || w.hasAssets || w.restated != 0 || w.formers.Len() > 0
	if w.from == 0 && needed && w.accounts.seq-w.restated >= restateRecords+restateFactor*size {
		w.from, w.termsDone, w.ownersDone = w.accounts.seq+1, 0, 0
	}
	if w.from == 0 || w.err != nil {
		return
	}
	streams := w.described[w.termsDone:min(len(w.described), w.termsDone+restateStep)]
	owners := w.owners.list[w.ownersDone:min(len(w.owners.list), w.ownersDone+restateStep-len(streams))]
	w.begin(nil, 0)
	for _, s := range streams {
		if !s.isPlain() {
			w.stageNotes(w.accounts, s.stated.Notes(s.symbol)...)
		}
	}
	for _, o := range owners {
		w.stageNotes(w.accounts, catalog.Owner(o.Account, o.Participant))
	}
	complete := len(streams)+len(owners) < restateStep
	if complete {
		w.stageNotes(w.accounts, catalog.Restated(w.from))
	}
	if w.commit(w.sequence, w.latest, true) != nil {
		return // without room, a later call writes it
	}
	if w.termsDone, w.ownersDone = w.termsDone+len(streams), w.ownersDone+len(owners); complete {
		w.restated, w.from = w.from, 0
	}
}
