package client

import (
	"errors"
	"slices"
	"testing"

	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// The leader is lost after it has sent some matches. The caller gets the same kind of answer as from one stream: no
// duplicates, no more than the limit, and ErrTrimmed if matches may be missing.
func TestAResumedGet(t *testing.T) {
	for name, c := range map[string]struct {
		limit         uint64
		breakAfter    int
		before, after uint64 // trimmed records on the first and on the second leader
		want          []uint64
		err           error
	}{
		"nothing trimmed":           {limit: 3, breakAfter: 3, want: []uint64{1, 2, 3}},
		"before the limit":          {limit: 3, breakAfter: 1, before: 2, after: 2, want: []uint64{3, 4, 5}, err: rpcerr.ErrTrimmed},
		"at the limit":              {limit: 3, breakAfter: 3, before: 2, after: 2, want: []uint64{3, 4, 5}, err: rpcerr.ErrTrimmed},
		"trimmed meanwhile":         {limit: 3, breakAfter: 2, after: 4, want: []uint64{1, 2, 5}, err: rpcerr.ErrTrimmed},
		"trimmed meanwhile, no end": {breakAfter: 2, after: 7, want: []uint64{1, 2, 8, 9}, err: rpcerr.ErrTrimmed},
	} {
		t.Run(name, func(t *testing.T) {
			g, fakes, client := startGroup(t, 2)
			g.add(9)
			g.mu.Lock()
			fakes[0].trimmed, fakes[1].trimmed = c.before, c.after
			fakes[0].getBreaks, fakes[0].successor = c.breakAfter, fakes[1]
			g.mu.Unlock()
			var got []uint64
			err := client.Get(bounded(t), testSymbol, ByID{Order: 1, Limit: c.limit}, Replica{}, seqs(&got))
			if !errors.Is(err, c.err) || !slices.Equal(got, c.want) {
				t.Errorf("got %v, %v; want %v, %v", got, err, c.want, c.err)
			}
		})
	}
}
