package dialect

// RE2 tries the ways through a pattern in a fixed order, and takes the first that fits. PostgreSQL takes the longest or the
// shortest. This file proves that both are the same, by trying all states that texts can reach.

import (
	"fmt"
	"regexp/syntax"
	"slices"
	"unicode"
)

// proofStepsMax bounds the proofs of one statement, or of one pattern while it runs. Further proofs fail.
const proofStepsMax = 1 << 20

// prover proves facts about the parts of one pattern.
type prover struct {
	flags string // see translation
	steps *int
}

// triesPreferredFirst reports whether RE2 tries the ends of a part in the order in which PostgreSQL prefers them, in every text.
func (pr prover) triesPreferredFirst(p part) bool {
	isPlainRow := !p.isNested && p.has != mixed // then the way that each quantifier prefers in turn has the preferred end
	if isPlainRow || p.hasOneLength() {
		return true
	}
	*pr.steps += len(p.text)
	if *pr.steps > proofStepsMax {
		return false
	}
	parsed, err := syntax.Parse(pr.flags+p.text, syntax.Perl)
	if err != nil {
		return false
	}
	program, err := syntax.Compile(parsed.Simplify())
	if err != nil {
		return false
	}
	for _, in := range program.Inst {
		*pr.steps += 1 + len(in.Rune)
	}
	return *pr.steps <= proofStepsMax && (&automaton{program, p.prefers, pr.steps}).endsInOrder()
}

// automaton is a compiled part.
type automaton struct {
	*syntax.Prog
	prefers preference
	steps   *int
}

// thread is one way through a part. In a list of them, RE2 tries the earlier ones first.
type thread struct {
	at uint32
	// isMisplaced is set once another thread has matched, and RE2 orders the two otherwise than PostgreSQL would if this one matched later.
	isMisplaced bool
}

// place is a state of the search between two letters.
type place struct {
	threads []thread
	before  rune // noLetter, the end of a line, or someLetter
}

const noLetter, someLetter = -1, 'a'

func (a *automaton) hasMatched(t thread) bool { return a.Inst[t.at].Op == syntax.InstMatch }

// endsInOrder reports whether no text lets a misplaced thread match.
func (a *automaton) endsInOrder() bool {
	start := []thread{{at: uint32(a.Start)}}
	places := []place{{start, noLetter}, {start, '\n'}, {start, someLetter}}
	isKnown, letters := make(map[string]bool), append(a.letters(), noLetter)
	for i := 0; i < len(places); i++ {
		for _, letter := range letters {
			threads := a.settled(places[i].threads, syntax.EmptyOpContext(places[i].before, letter))
			if !a.markMisplaced(threads) || *a.steps > proofStepsMax {
				return false
			}
			next := place{a.after(threads, letter), someLetter}
			if letter == '\n' {
				next.before = letter
			}
			key := fmt.Sprint(next)
			if letter != noLetter && !isKnown[key] {
				isKnown[key], places = true, append(places, next)
			}
		}
	}
	return true
}

// markMisplaced marks the threads on the wrong side of one that has matched. It returns false if that one is misplaced itself.
func (a *automaton) markMisplaced(threads []thread) bool {
	match := slices.IndexFunc(threads, a.hasMatched)
	if match < 0 {
		return true
	}
	misplaced := threads[match+1:]
	if a.prefers == shortest {
		misplaced = threads[:match]
	}
	for i := range misplaced {
		misplaced[i].isMisplaced = true
	}
	return !threads[match].isMisplaced
}

// settled moves threads on, at a place with some edges, until each has matched or needs a letter.
func (a *automaton) settled(threads []thread, edges syntax.EmptyOp) (settled []thread) {
	*a.steps += len(a.Inst)
	isVisited := make([]bool, len(a.Inst))
	var visit func(at uint32, isMisplaced bool)
	visit = func(at uint32, isMisplaced bool) {
		if isVisited[at] {
			return
		}
		isVisited[at] = true
		switch in := &a.Inst[at]; in.Op {
		case syntax.InstFail:
		case syntax.InstAlt, syntax.InstAltMatch:
			visit(in.Out, isMisplaced)
			visit(in.Arg, isMisplaced)
		case syntax.InstCapture, syntax.InstNop:
			visit(in.Out, isMisplaced)
		case syntax.InstEmptyWidth:
			if syntax.EmptyOp(in.Arg)&^edges == 0 {
				visit(in.Out, isMisplaced)
			}
		default:
			settled = append(settled, thread{at, isMisplaced})
		}
	}
	for _, t := range threads {
		visit(t.at, t.isMisplaced)
	}
	return settled
}

// after returns the threads that take a letter.
func (a *automaton) after(threads []thread, letter rune) (next []thread) {
	*a.steps += 1 + len(threads)
	for _, t := range threads {
		if in := &a.Inst[t.at]; in.MatchRune(letter) {
			next = append(next, thread{in.Out, t.isMisplaced})
		}
	}
	return next
}

// letters returns one of each kind of letters that the pattern tells apart, and the end of a line.
func (a *automaton) letters() (letters []rune) {
	borders := []rune{0, '\n', '\n' + 1}
	for _, in := range a.Inst {
		for _, r := range in.Rune {
			borders = append(borders, r, r+1)
			for other := unicode.SimpleFold(r); other != r && len(in.Rune) == 1; other = unicode.SimpleFold(other) {
				borders = append(borders, other, other+1)
			}
		}
	}
	slices.Sort(borders)
	isKnown, kind := make(map[string]bool), make([]byte, len(a.Inst))
	for _, letter := range slices.Compact(borders) {
		*a.steps += len(kind)
		if *a.steps > proofStepsMax {
			return nil
		}
		for i := range a.Inst {
			kind[i] = 0
			if a.Inst[i].MatchRune(letter) {
				kind[i] = 1
			}
		}
		if !isKnown[string(kind)] || letter == '\n' {
			isKnown[string(kind)], letters = letter != '\n', append(letters, letter)
		}
	}
	return letters
}
