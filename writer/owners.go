//go:build linux

package writer

import (
	"fmt"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/catalog"
	"github.com/countinghouse/countinghouse/writer/engine"
)

// accountsMax bounds the accounts that have an owner. A writer keeps them in memory.
const accountsMax = 1 << 24

// owners has the participant of each opened account, and the value of each catalog.Label.
type owners struct {
	of   map[uint64]record.Symbol
	list []engine.Owner // the same, oldest first; committed elements never change, so a noted state shares them

	labels labelCounts
}

// add keeps an account's first owner, and returns it.
func (o *owners) add(owner engine.Owner) record.Symbol {
	if first, opened := o.of[owner.Account]; opened {
		return first
	}
	o.of[owner.Account], o.list = owner.Participant, append(o.list, owner)
	o.count(owner, 1)
	return owner.Participant
}

func (o *owners) count(owner engine.Owner, change int) {
	kind, isLabel := catalog.LabelKind(owner.Participant)
	if isLabel && int(kind) < len(o.labels) {
		o.labels[kind] += change
	}
}

// admit adds the owners of a transaction, up to the first that it refuses.
func (o *owners) admit(staged []record.Record) error {
	for i := range staged {
		owner, opens := engine.OwnerOf(&staged[i])
		if !opens {
			continue
		}
		if first := o.add(owner); first != owner.Participant {
			return fmt.Errorf("%w: entry %d: account %d belongs to %s, which cannot change: give %s another account", ErrConflict, i, owner.Account, first, owner.Participant)
		}
		if len(o.list) > accountsMax {
			return fmt.Errorf("%w: entry %d: at most %d accounts can have an owner", ErrInvalid, i, accountsMax)
		}
	}
	return nil
}

// truncate forgets all but the first n owners.
func (o *owners) truncate(n int) {
	for _, owner := range o.list[n:] {
		delete(o.of, owner.Account)
		o.count(owner, -1)
	}
	o.list = o.list[:n]
}

// commitOpenings is commit for a transaction with records in the account stream, which may open accounts.
func (w *Writer) commitOpenings(sequence uint64, at int64) (err error) {
	before := len(w.owners.list)
	if err = w.owners.admit(w.slots[:len(w.staged)]); err != nil {
		w.discard()
		err = fmt.Errorf("countinghouse: sequence %d: %w", sequence, err)
	} else {
		err = w.commit(sequence, at, true)
	}
	if err != nil {
		w.owners.truncate(before)
	}
	return err
}
