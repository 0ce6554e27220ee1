package dialect

// DuckDB's own regexp_replace and splits are four times as quick as those of regexps.go. A call keeps them if its
// literals prove that they give PostgreSQL's answer.

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"
)

func (s *statement) regexpReplace(call int) {
	each := s.arguments(call)
	if literals := s.literals(each[1:]); len(literals) == 2 || len(literals) == 3 {
		pattern, replacement, flags := literals[0], literals[1], strings.Join(literals[2:], "")
		if s.replacesAlike(pattern, replacement, flags) {
			s.wrap(each[1], "regexp")
			return
		}
	}
	s.texts[call] = standInPrefix + "regexp_replace"
}

func (s *statement) regexpSplit(call int) {
	each := s.arguments(call)
	if literals := s.literals(each[1:]); len(literals) == 1 && s.splitsAlike(literals[0]) {
		s.wrap(each[1], "regexp")
		return
	}
	s.texts[call] = standInPrefix + s.at(call).Name()
}

// literals returns the texts of some values, or nil unless all are texts in plain quotes.
func (s *statement) literals(values []span) (texts []string) {
	for _, value := range values {
		text, isPlain := s.plainText(value)
		if !isPlain {
			return nil
		}
		texts = append(texts, text)
	}
	return texts
}

var replacementEscape = regexp.MustCompile(`(?s)\\.?`)

func (s *statement) replacesAlike(pattern, replacement, flags string) bool {
	if strings.Trim(flags, "gi") != "" {
		return false
	}
	a := s.automaton(pattern, flags)
	if a == nil || strings.Contains(flags, "g") && a.matchesEmpty() {
		return false
	}
	for _, escape := range replacementEscape.FindAllString(replacement, -1) {
		group := strings.Index("123456789", escape[1:]) + 1
		isGroup := len(escape) == 2 && group > 0 && 2*group < a.NumCap
		if !isGroup && escape != `\\` {
			return false
		}
	}
	hasUnclearGroups := groupReference.MatchString(replacement) && withChoicesReversed(translate(pattern, flags).text) != ""
	return !hasUnclearGroups && a.findsLongest()
}

// splitsAlike is false for a pattern with ^, because DuckDB searches the rest of a text as if it began there.
func (s *statement) splitsAlike(pattern string) bool {
	a := s.automaton(pattern, "")
	return a != nil && a.edges&syntax.EmptyBeginText == 0 && !a.matchesEmpty() && a.findsLongest()
}

// These bound the work of a proof.
const patternBytesMax, instructionsMax, statesMax = 256, 256, 256

// automaton is a compiled pattern.
type automaton struct {
	*syntax.Prog
	edges syntax.EmptyOp // that the pattern asks for
	steps *int
}

// proofStepsMax bounds the proofs of one statement. Later calls get the stand-ins.
const proofStepsMax = 1 << 20

const textEdges = syntax.EmptyBeginText | syntax.EmptyEndText

// automaton returns nil for a pattern that is wrong or large, has flags of its own, or asks for the edges of lines.
func (s *statement) automaton(pattern, flags string) *automaton {
	if len(pattern) > patternBytesMax || leadingFlags.MatchString(pattern) || s.proofSteps > proofStepsMax {
		return nil
	}
	t := translate(pattern, flags)
	parsed, err := syntax.Parse(t.text, syntax.Perl)
	if err != nil || t.err != nil || t.hasLazy {
		return nil
	}
	program, err := syntax.Compile(parsed.Simplify())
	if err != nil {
		return nil
	}
	a := &automaton{Prog: program, steps: &s.proofSteps}
	for _, in := range a.Inst {
		s.proofSteps += 1 + len(in.Rune)
		if in.Op == syntax.InstEmptyWidth {
			a.edges |= syntax.EmptyOp(in.Arg)
		}
	}
	if len(a.Inst) > instructionsMax || a.edges&^textEdges != 0 {
		return nil
	}
	return a
}

// thread is one way through a pattern. In a list of them, DuckDB prefers the earlier ones.
type thread struct {
	at uint32
	// isDropped is set once a preferred thread has matched. PostgreSQL still follows it, and DuckDB does not.
	isDropped bool
}

func (a *automaton) start() []thread { return []thread{{at: uint32(a.Start)}} }

func (a *automaton) matchesEmpty() bool {
	return slices.ContainsFunc(a.settled(a.start(), textEdges), a.hasMatched)
}

func (a *automaton) hasMatched(t thread) bool { return a.Inst[t.at].Op == syntax.InstMatch }

// findsLongest reports whether no text has a match that only a dropped thread finds. It tries all states that texts can reach.
func (a *automaton) findsLongest() bool {
	isMissed := func(t thread) bool { return t.isDropped && a.hasMatched(t) }
	states := [][]thread{a.settled(a.start(), 0), a.settled(a.start(), syntax.EmptyBeginText)}
	isKnown, letters := make(map[string]bool), a.letters()
	for i := 0; i < len(states); i++ {
		if i == statesMax || *a.steps > proofStepsMax {
			return false
		}
		for _, letter := range letters {
			next := a.after(states[i], letter)
			key := fmt.Sprint(next)
			if isKnown[key] {
				continue
			}
			isKnown[key] = true
			inText, atEnd := a.settled(next, 0), a.settled(next, syntax.EmptyEndText)
			if slices.ContainsFunc(inText, isMissed) || slices.ContainsFunc(atEnd, isMissed) {
				return false
			}
			states = append(states, inText)
		}
	}
	return true
}

// settled moves threads on, at a place with some edges, until each has matched or needs a letter.
func (a *automaton) settled(threads []thread, edges syntax.EmptyOp) (settled []thread) {
	isVisited, hasMatch := make([]bool, len(a.Inst)), false
	var visit func(at uint32, isDropped bool)
	visit = func(at uint32, isDropped bool) {
		if isVisited[at] {
			return
		}
		isVisited[at] = true
		switch in := &a.Inst[at]; in.Op {
		case syntax.InstFail:
		case syntax.InstAlt, syntax.InstAltMatch:
			visit(in.Out, isDropped)
			visit(in.Arg, isDropped)
		case syntax.InstCapture, syntax.InstNop:
			visit(in.Out, isDropped)
		case syntax.InstEmptyWidth:
			if syntax.EmptyOp(in.Arg)&^edges == 0 {
				visit(in.Out, isDropped)
			}
		default:
			settled = append(settled, thread{at, isDropped || hasMatch})
			hasMatch = hasMatch || in.Op == syntax.InstMatch
		}
	}
	for _, t := range threads {
		visit(t.at, t.isDropped)
	}
	return settled
}

// after returns the threads that take a letter.
func (a *automaton) after(threads []thread, letter rune) (next []thread) {
	*a.steps += 1 + len(threads)
	for _, t := range threads {
		if in := &a.Inst[t.at]; in.MatchRune(letter) {
			next = append(next, thread{in.Out, t.isDropped})
		}
	}
	return next
}

// letters returns one of each kind of letters that the pattern tells apart.
func (a *automaton) letters() (letters []rune) {
	borders := []rune{0}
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
		for i := range a.Inst {
			kind[i] = 0
			if a.Inst[i].MatchRune(letter) {
				kind[i] = 1
			}
		}
		if !isKnown[string(kind)] {
			isKnown[string(kind)], letters = true, append(letters, letter)
		}
	}
	return letters
}
