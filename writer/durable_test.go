//go:build linux

package writer

import (
	"math/rand/v2"
	"testing"
)

func TestTheDurableSequenceFollowsTheDurablePosition(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 0))
	var e endings
	var all []ending
	var last, want ending
	for position := uint64(0); len(all) < 20_000; {
		for range rng.IntN(40) {
			last = ending{last.position + 1 + rng.Uint64N(8), last.sequence + 1 + rng.Uint64N(3)}
			all = append(all, last)
			e.add(last)
		}
		position += rng.Uint64N(last.position - position + 1)
		for _, candidate := range all[max(0, len(all)-2000):] {
			if candidate.position <= position {
				want = candidate
			}
		}
		if got := e.advance(position); got != want.sequence {
			t.Fatalf("at position %d: sequence %d, want %d", position, got, want.sequence)
		}
	}
	if cap(e.all) > 2000 {
		t.Errorf("it keeps room for %d endings", cap(e.all))
	}
}

func TestALongBacklogMakesTheDurableSequenceCoarseButNotWrong(t *testing.T) {
	var e endings
	const count = endingsMax + 100
	for n := range uint64(count) {
		e.add(ending{2 * (n + 1), n + 1})
	}
	within, atEnd := e.advance(2*count-10), e.advance(2*count)
	if len(e.all) != endingsMax || within != endingsMax-1 || atEnd != count {
		t.Errorf("%d endings, sequence %d and then %d", len(e.all), within, atEnd)
	}
}
