// Package whole decides which records of a history count: those of whole transactions that no history cut voids. It is
// the rule for all who read records in order. history.Cuts answers the same for one stream.
package whole

import (
	"fmt"

	"github.com/countinghouse/countinghouse/record"
)

// Tracker takes records in ascending order of their global sequence numbers. It keeps none of them.
type Tracker struct {
	Through uint64 // the last record of the last transaction that counts
	Last    uint64 // the last record taken
	// Broken is set when a record is missing, or a history cut has no end. No later transaction counts until a history cut
	// voids the records in between.
	Broken bool
	// Cut is the place of the last record in the transaction of a history cut, from 1. It is 0 if the record is no cut,
	// or if an earlier one of that transaction is missing.
	Cut int

	cutTo uint64
}

// After returns a tracker that begins after the end of a transaction.
func After(globalSeq uint64) Tracker { return Tracker{Through: globalSeq, Last: globalSeq} }

// Add takes a record. If that ends a transaction that counts, it returns its length. Any other records since the one
// before are then void.
func (t *Tracker) Add(r *record.Record) (length int, err error) {
	begin := t.Through
	if r.Type == record.TypeHistoryCut {
		if err := t.addCut(r); err != nil {
			return 0, err
		}
		begin = t.cutTo
	} else {
		t.Broken, t.Cut = t.Broken || r.GlobalSeq != t.Last+1, 0
	}
	if t.Last = r.GlobalSeq; r.Flags&record.FlagLast == 0 || t.Broken && t.Cut == 0 {
		return 0, nil
	}
	t.Through, t.Broken = t.Last, false
	return int(t.Last - begin), nil
}

func (t *Tracker) addCut(r *record.Record) error {
	cut := r.HistoryCut()
	if cut.From != t.Through {
		return &CutError{From: cut.From, Through: t.Through}
	}
	if !t.Broken || cut.To != t.cutTo { // an earlier cut has ended, or was not stored whole
		t.Cut = 0
	}
	if t.Cut++; r.GlobalSeq != cut.To+uint64(t.Cut) {
		t.Cut = 0
	}
	t.Broken, t.cutTo = true, cut.To
	return nil
}

// CutError means that a history cut does not begin after the tracker's last transaction.
type CutError struct{ From, Through uint64 }

func (e *CutError) Error() string {
	return fmt.Sprintf("a history cut after record %d, but the last whole transaction ends with record %d", e.From, e.Through)
}
