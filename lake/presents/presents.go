// Package presents keeps checkpoints of the present in a lake; see package feed/present.
//
// They are derived from the lake's records. So a reader passes over one that is damaged, missing or of another history, and any of
// them may be removed.
package presents

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/feed/present"
	"github.com/countinghouse/countinghouse/lake/readback"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
)

// Stored is what the name of a checkpoint's file says.
type Stored struct {
	Through uint64
	Latest  int64  // see present.State
	Size    int    // likewise
	branch  string // the id of its history
}

const nameFormat = "%020d_%d_%d_%s"

func storedOf(s *present.State) Stored {
	return Stored{s.Through(), s.Latest, s.Size(), s.History.ID()}
}

func (s Stored) name() string { return fmt.Sprintf(nameFormat, s.Through, s.Latest, s.Size, s.branch) }

// names leaves out the size, which is only an estimate.
func (s Stored) names(state *present.State) bool {
	return s.Through == state.Through() && s.Latest == state.Latest && s.branch == state.History.ID()
}

// IsOf reports whether a history has all of the checkpoint's records. A restore that forks before its end has others.
func (s Stored) IsOf(history lineage.Name) bool {
	for own := history; own != ""; own = own[:max(0, strings.LastIndexByte(string(own), '/'))] {
		if own.ID() == s.branch {
			return s.Through <= history.Shared(own)
		}
	}
	return false
}

// List returns a lake's checkpoints, the newest first.
func List(ctx context.Context, l *warehouse.Lake) (all []Stored, err error) {
	names, err := l.Presents(ctx)
	for _, name := range names {
		var s Stored
		_, malformed := fmt.Sscanf(name, "%d_%d_%d_%s", &s.Through, &s.Latest, &s.Size, &s.branch)
		if malformed == nil && s.name() == name {
			all = append(all, s)
		}
	}
	slices.SortFunc(all, func(a, b Stored) int { return cmp.Compare(b.Through, a.Through) })
	return all, err
}

// Load reads a checkpoint, and returns its content too.
func (s Stored) Load(ctx context.Context, l *warehouse.Lake) (*present.State, []byte, error) {
	path := l.PresentPath(s.name())
	content, err := l.Get(ctx, path)
	if err != nil {
		return nil, nil, err
	}
	state, err := present.Parse(content)
	if err == nil && !s.names(state) {
		err = fmt.Errorf("%w: it has another checkpoint than its name says", record.ErrCorrupt)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", path, err)
	}
	return state, content, nil
}

// newest returns the newest sound checkpoint of a history up to a position. Without one, it returns the state before the first record,
// and no content. It tells onDamage of each that it finds damaged.
func newest(ctx context.Context, l *warehouse.Lake, history lineage.Name, through uint64, onDamage func(Stored, error)) (*present.State, []byte, error) {
	all, err := List(ctx, l)
	if err != nil {
		return nil, nil, err
	}
	for _, s := range all {
		if s.Through > through || !s.IsOf(history) {
			continue
		}
		state, content, err := s.Load(ctx, l)
		switch {
		case errors.Is(err, record.ErrCorrupt):
			onDamage(s, err)
		case errors.Is(err, record.ErrVersion), errors.Is(err, fs.ErrNotExist):
		default:
			return state, content, err
		}
	}
	return present.New(), nil, nil
}

// Reaching returns the newest checkpoint of a lake that has a history up to a position. If that ends before least, it folds the lake's
// later records into it, which may take long. It returns nil if there is none, and least is 0.
func Reaching(ctx context.Context, l *warehouse.Lake, history lineage.Name, through, least uint64, past present.Past) ([]byte, error) {
	state, content, err := newest(ctx, l, history, through, func(Stored, error) {})
	if err != nil || state.Through() >= least {
		return content, err
	}
	contents, err := readback.Load(ctx, l)
	if err != nil {
		return nil, err
	}
	if err := catchUp(ctx, state, contents, func() error { return nil }); err != nil {
		return nil, err
	}
	return checkpointOf(ctx, state, past)
}

func checkpointOf(ctx context.Context, state *present.State, past present.Past) ([]byte, error) {
	correct, err := state.Recall(ctx, past)
	if err != nil {
		return nil, fmt.Errorf("search the earlier events of an order: %w", err)
	}
	correct()
	return state.Checkpoint(), nil
}

var errOtherHistory = errors.New("the lake has taken another history meanwhile")

// catchUp folds a lake's later records into a state, and calls each after every transaction.
func catchUp(ctx context.Context, state *present.State, from *readback.Contents, each func() error) error {
	if state.Through() > from.Through || from.History.Check("", state.History, state.Through()) != nil {
		return errOtherHistory
	}
	state.History = from.History
	return from.Transactions(ctx, state.Through(), func(transaction []*record.Record) error {
		if err := state.Apply(transaction); err != nil {
			return err
		}
		return each()
	})
}
