//go:build linux

package writer

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/countinghouse/countinghouse/internal/recovery/feature"
	"github.com/countinghouse/countinghouse/record"
)

// errAskMembers means that a transaction can be judged only after the members were asked for their levels.
var errAskMembers = errors.New("the members must be asked")

// basicTypes has a bit for the types of most transactions. Every cluster takes them.
const basicTypes = 1<<record.TypeTradeExecuted | 1<<record.TypeOrderInsert | 1<<record.TypeOrderCancel | 1<<record.TypeOrderAmend | 1<<record.TypeAccountUpdate

func (e *Encoder) isBasic() bool { return e.types&^basicTypes == 0 }

// stagedLevel returns the feature level that the staged records need. Packed texts count as the notes that they replace,
// because the encoder makes them only if it may.
func (e *Encoder) stagedLevel() (level feature.Level) {
	for i := range e.staged {
		needed := feature.Of(&e.slots[i])
		if needed == feature.Packed {
			needed = feature.Named
		}
		level = max(level, needed)
	}
	return level
}

// checkLevel returns an error unless the cluster takes the staged records. The caller holds mu.
//
// The first record of a level that the cluster does not store needs fresh answers, because a member may just have been rolled back.
// So does the first one after a refusal. asked says that the caller has got them.
func (w *Writer) checkLevel(asked bool) error {
	level := w.stagedLevel()
	switch {
	case level <= feature.Journal: // no writer opens below it
		return nil
	case !w.upgraded():
		return w.errNotUpgraded("texts, data, assets, busts, settlements and delistings")
	case level <= w.recorder.Level():
		return nil
	case level > w.confirmed && !asked:
		return errAskMembers
	}
	if err := w.levels.Check(level); err != nil {
		w.confirmed = 0
		if level == feature.Lifecycle {
			return fmt.Errorf("adjustments, settlements and delistings need storage nodes that are newer than v0.5: %w", err)
		}
		return fmt.Errorf("amounts of over 18 digits, and assets with long names or special characters, need storage nodes of v0.5 or later: %w", err)
	}
	w.confirmed = max(w.confirmed, level)
	return nil
}

// upgraded reports whether the cluster has reached feature.Named.
func (w *Writer) upgraded() bool { return w.recorder.Level() >= feature.Named }

func (w *Writer) errNotUpgraded(what string) error {
	why := cmp.Or(w.levels.Check(feature.Named), errors.New("try again once all are upgraded, and answer"))
	return fmt.Errorf("%s need storage nodes of v0.4 or later: %w", what, why)
}
