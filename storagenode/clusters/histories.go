package clusters

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// History says whose records a lake or some shards have. Names decide. Up to v0.3 there were none, and then a record does.
// The zero value is unknown.
type History struct {
	Name lineage.Name
	// Opening returns the first record of the accounts' stream, which is never trimmed, or nil if there is none yet.
	Opening func(context.Context) (*record.Record, error)
	// Last stands in for Opening in a program that cannot read a lake's rows; see lakehead.Head.
	Last string

	shards *client.Client // can look for another history's Last
}

// OfShards returns the history of shards whose name the caller knows. It asks them only when it has to.
func OfShards(shards *client.Client, name lineage.Name) History {
	opening := func(ctx context.Context) (*record.Record, error) {
		return findRecord(ctx, shards, record.MustSymbol(record.AccountStream), 1)
	}
	return History{Name: name, Opening: opening, shards: shards}
}

// AskShards is OfShards for a history that is compared later, when the shards may be silent. It also returns how far an
// exporter has reported their lake to be complete.
func AskShards(ctx context.Context, shards *client.Client) (h History, exported uint64, err error) {
	if shards.JournalShard() == nil {
		return History{}, 0, nil
	}
	journal, err := shards.Journal(ctx)
	if err != nil {
		return History{}, 0, err
	}
	h = OfShards(shards, journal.GetIdentity().Name())
	if opening, _ := h.Opening(ctx); opening != nil { // otherwise a comparison asks again
		h.Opening = func(context.Context) (*record.Record, error) { return opening, nil }
	}
	return h, journal.GetExported(), nil
}

// findWait bounds the search for a record. It is enough for an election.
const findWait = 5 * time.Second

func findRecord(ctx context.Context, shards *client.Client, stream record.Symbol, seq uint64) (found *record.Record, err error) {
	ctx, cancel := context.WithTimeout(ctx, findWait)
	defer cancel()
	err = shards.Scan(ctx, stream, client.Range{FromSeq: seq, ToSeq: seq}, client.Replica{}, func(rs []record.Record) error {
		found = new(rs[0])
		return nil
	})
	return found, err
}

// ErrUnknown means that two histories are known neither to be the same nor to differ.
var ErrUnknown = errors.New("cannot be compared")

// ErrNoWitness is a reason for ErrUnknown that asking again does not mend.
var ErrNoWitness = errors.New(`one has no name, so "countinghouse lake verify --clusters" must compare their records`)

// isSame fails if the answer is unknown.
func isSame(ctx context.Context, a, b History) (bool, error) {
	switch {
	case a.Name != "" && b.Name != "":
		return a.Name.Root() == b.Name.Root(), nil
	case a.Opening != nil && b.Opening != nil:
		return haveSameOpening(ctx, a, b)
	case a.Last != "" && a.Last == b.Last:
		return true, nil
	case a.Last != "" && b.shards != nil:
		return holds(ctx, b.shards, a.Last)
	case b.Last != "" && a.shards != nil:
		return holds(ctx, a.shards, b.Last)
	}
	return false, ErrNoWitness
}

func haveSameOpening(ctx context.Context, a, b History) (bool, error) {
	ofA, err := a.Opening(ctx)
	if ofA == nil {
		return false, err
	}
	ofB, err := b.Opening(ctx)
	if ofB == nil {
		return false, err
	}
	return *ofA == *ofB, nil
}

// holds reports whether shards have a lake's last record. If its place is empty, they may be an older copy.
func holds(ctx context.Context, shards *client.Client, last string) (bool, error) {
	var name string
	var seq uint64
	var sum uint32
	if _, err := fmt.Sscanf(last, "%s %d %x", &name, &seq, &sum); err != nil {
		return false, fmt.Errorf("%q names no record: %w", last, err)
	}
	stream, err := record.MakeSymbol(name)
	if err != nil {
		return false, err
	}
	found, err := findRecord(ctx, shards, stream, seq)
	if found == nil {
		return false, cmp.Or(err, ErrNoWitness)
	}
	return crc32.Checksum(found.Bytes(), record.Castagnoli) == sum, nil
}

// CheckLake fails unless the cluster's lake, which has records, is known to have the history of its shards.
func (c Cluster) CheckLake(ctx context.Context, ofLake, ofShards History) error {
	switch same, err := isSame(ctx, ofLake, ofShards); {
	case err != nil:
		return fmt.Errorf("the lake %s %w with the shards of %s: %w", c.Lake, ErrUnknown, c.Name, err)
	case !same:
		return fmt.Errorf("the lake %s has history %s, and the shards of %s have another, %s: list that cluster's own lake", c.Lake, ofLake.Name.ID(), c.Name, ofShards.Name.ID())
	}
	return nil
}

// CheckEmptyLake fails unless the cluster's lake may still wait for its first export. exported comes from AskShards.
func (c Cluster) CheckEmptyLake(exported uint64) error {
	switch {
	case c.HasEnded():
		return fmt.Errorf("the lake %s holds no records, and %s has no shards: correct its entry, or bring back the volume or bucket", c.Lake, c.Name)
	case exported == 0:
		return nil
	}
	return fmt.Errorf("the lake %s holds no records, although %s has exported some: correct its entry, or bring back the volume or bucket", c.Lake, c.Name)
}

// Histories finds entries with the same records, which a reader would count twice. Its keys are the names of clusters.
type Histories map[string]History

// Add sets a cluster's history, and fails unless it is known to differ from all others.
func (all Histories) Add(ctx context.Context, cluster string, h History) (unknown error) {
	delete(all, cluster)
	others := slices.Sorted(maps.Keys(all))
	all[cluster] = h
	for _, other := range others {
		same, err := isSame(ctx, all[other], h)
		if same {
			return fmt.Errorf("it has the same history as cluster %s: remove one of them from the list", other)
		}
		isWorst := unknown == nil || errors.Is(unknown, ErrNoWitness)
		if err != nil && isWorst {
			unknown = fmt.Errorf("its history %w with that of cluster %s: %w", ErrUnknown, other, err)
		}
	}
	return unknown
}
