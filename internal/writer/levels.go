//go:build linux

package writer

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/countinghouse/countinghouse/internal/recovery/feature"
	"github.com/countinghouse/countinghouse/record"
)

// errAskMembers means that a transaction can be judged only after the members were asked for their levels.
var errAskMembers = errors.New("the members must be asked")

// basicTypes has a bit for the types of most transactions. Every cluster takes them.
const basicTypes = 1<<record.TypeTradeExecuted | 1<<record.TypeOrderInsert | 1<<record.TypeOrderCancel | 1<<record.TypeOrderAmend | 1<<record.TypeAccountUpdate

func (e *Encoder) isBasic() bool { return e.types&^basicTypes == 0 }

func (e *Encoder) hasStagedAsSent() bool { return e.types>>record.TypeDecimalTrade != 0 }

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

// checkLevel returns an error unless the cluster takes the records of a level. The caller holds mu.
//
// The first record of a level that the cluster does not store needs fresh answers, because a member may just have been rolled back.
// So does the first one after a refusal. asked says that the caller has got them.
func (w *Writer) checkLevel(level feature.Level, asked bool) error {
	switch {
	case level <= feature.Newest:
		return nil
	case level > w.confirmed && !asked:
		return errAskMembers
	}
	if level == feature.AsSent && w.partner != 0 && w.partner < level {
		w.confirmed = min(w.confirmed, feature.Packed)
		return errNotAsSent(errors.New("the other writer of the pair runs an earlier release: upgrade it"))
	}
	if err := w.levels.Check(level); err != nil {
		w.confirmed = 0
		if level == feature.AsSent {
			return errNotAsSent(err)
		}
		if level == feature.Lifecycle {
			return fmt.Errorf("adjustments, settlements and delistings need storage nodes that are newer than v0.5: %w", err)
		}
		return fmt.Errorf("amounts of over 18 digits, and assets with long names or special characters, need storage nodes of v0.5 or later: %w", err)
	}
	w.confirmed = max(w.confirmed, level)
	return nil
}

// confirm is checkLevel for a caller that does not hold mu. It asks the members if it must.
func (w *Writer) confirm(ctx context.Context, level feature.Level) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	err := w.checkLevel(level, false)
	if !errors.Is(err, errAskMembers) {
		return err
	}
	w.mu.Unlock()
	w.askLevels(ctx)
	w.mu.Lock()
	return w.checkLevel(level, true)
}

func errNotAsSent(why error) error {
	return fmt.Errorf("fields, rejections, other events, and events or listings without a volume or tick need storage nodes and writers that are newer than v0.7: %w", why)
}

// partnerWait is how long askLevels waits for the other writer of a pair.
const partnerWait = time.Second

// askLevels gets the fresh answers that checkLevel needs. A silent partner holds nothing up, like a silent member.
func (w *Writer) askLevels(ctx context.Context) {
	w.levels.Ask(ctx)
	ask := w.recorder.Succession().PartnerLevel
	if ask == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, partnerWait)
	defer cancel()
	level, err := ask(ctx)
	if err != nil {
		level = 0
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.partner = level
}
