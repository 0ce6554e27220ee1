package dialect

// DuckDB's own regexp_replace and splits are four times as quick as those of regexps.go. A call keeps them if its
// literals prove that they give PostgreSQL's answer.

import (
	"regexp"
	"regexp/syntax"
	"strings"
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
	t, isAlike := s.matchesAlike(pattern, flags)
	mayFindEmpty := t.isGlobal && t.whole.least == 0
	if !isAlike || mayFindEmpty {
		return false
	}
	var named groupSet
	for _, escape := range replacementEscape.FindAllString(replacement, -1) {
		group := strings.Index("123456789", escape[1:]) + 1
		switch {
		case len(escape) == 2 && group > 0 && t.whole.groups&groupOf(group) != 0:
			named |= groupOf(group)
		case escape != `\\`:
			return false
		}
	}
	return named == 0 || named&prover{t.flags, &s.proofSteps}.unclearGroups(t.whole) == 0
}

// textBeginning matches what may ask for the beginning of a text.
var textBeginning = regexp.MustCompile(`(^|[^\[]|\\\[)\^|\\A`)

// splitsAlike is false for a pattern with ^, because DuckDB searches the rest of a text as if it began there.
func (s *statement) splitsAlike(pattern string) bool {
	t, isAlike := s.matchesAlike(pattern, "")
	return isAlike && t.whole.least > 0 && !textBeginning.MatchString(pattern)
}

// patternBytesMax bounds the patterns that are proven while a statement is rewritten.
const patternBytesMax = 256

// matchesAlike reports whether DuckDB finds PostgreSQL's matches. That is not so for a wrong pattern, or one with flags of its own.
func (s *statement) matchesAlike(pattern, flags string) (t translation, isAlike bool) {
	if len(pattern) > patternBytesMax || leadingFlags.MatchString(pattern) || strings.Trim(flags, "gi") != "" {
		return t, false
	}
	t = translate(pattern, flags)
	_, err := syntax.Parse(t.text(), syntax.Perl)
	if err != nil || t.err != nil || t.hasLazy() {
		return t, false
	}
	return t, prover{t.flags, &s.proofSteps}.triesPreferredFirst(t.whole)
}
