package dialect

// DuckDB and Go read regular expressions as RE2 does. Its classes have only ASCII. And DuckDB replaces the first
// alternative that matches, where PostgreSQL replaces the longest, so replacing and splitting are done here
// unless direct.go proves that both agree.

import (
	"fmt"
	"iter"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"
)

func (s *statement) regexpOperator(i int) {
	pattern := span{i + 1, s.valueEnd(i + 1)}
	text, isPlain := s.plainText(pattern)
	isAlike := isPlain && !strings.ContainsAny(text, `.\[?`)
	if s.endsValue(i-1) && !isAlike {
		s.wrap(pattern, "regexp")
	}
}

// regexpMatches refuses the call where PostgreSQL would return rows of matches. As a condition, only DuckDB takes it.
func (s *statement) regexpMatches(call int) {
	isCondition := s.is(call-1, "when", "and", "or", "not") || s.is(s.ends[call+1]+1, "and", "or")
	if s.isIn(call, "select") && !isCondition {
		s.refuse(RefusalError("regexp_matches is not supported as a value\n" +
			"Write x ~ pattern to test a text, and regexp_extract or regexp_extract_all to get its parts."))
	}
}

const (
	wordClass  = `\pL\p{Nd}_`
	spaceClass = `\t-\r \x{1680}\x{2000}-\x{2006}\x{2008}-\x{200A}\x{2028}\x{2029}\x{205F}\x{3000}`
)

// classes has the members that PostgreSQL's classes have in a UTF-8 locale.
var classes = map[string]string{
	`\w`: wordClass, `[:word:]`: wordClass, `\s`: spaceClass, `[:space:]`: spaceClass,
	`[:alpha:]`: `\pL`, `[:alnum:]`: `\pL\p{Nd}`, `[:upper:]`: `\p{Lu}`, `[:lower:]`: `\p{Ll}`,
	`[:punct:]`: `\pP\pS`, `[:graph:]`: `\pL\pM\pN\pP\pS`, `[:print:]`: `\pL\pM\pN\pP\pS\p{Zs}`, `[:cntrl:]`: `\p{Cc}`,
}

var (
	// bracketPart matches an escape or a class within a bracket.
	bracketPart = regexp.MustCompile(`(?s)\\.|\[:\w+:\]`)
	// leadingFlags matches the flags that a pattern gives itself.
	leadingFlags = regexp.MustCompile(`^\(\?([a-z]+)\)`)
)

const (
	errWordEdge = RefusalError(`a regular expression takes no \b, \y, \m or their kin` + "\n" + `Write (^|\W) before a word, and (\W|$) after it.`)
	errNegated  = RefusalError(`a regular expression takes no \W or \S within brackets` + "\n" + `Write alternatives such as (\W|_), or . for any character.`)
	errFlags    = RefusalError("a regular expression takes only the flags c, g, i, m, n and s\nWrite replace(x, a, b) for a plain text.")
	errLazy     = RefusalError("a regular expression has a lazy part beside greedy or overlapping ones, so the end of its match is unclear\n" +
		"End it with $, or write a class such as [^,]* in place of .*?.")
	errGroup = RefusalError("a group of a regular expression repeats, or follows or has parts that overlap, so its text is unclear\n" +
		`Put the quantifier inside the group, as in ((?:a|b)+), or write parts that exclude each other, as in (\d+(?:\.\d+)?).`)
	errCharacter  = RefusalError(`a regular expression takes no [.x.], [=x=], or \x with more than two digits` + "\nWrite the character itself.")
	errDeep       = RefusalError("a regular expression has too many brackets within each other\nWrite fewer.")
	errWholeMatch = RefusalError(`a replacement takes no \0` + "\n" + `Write \& for the whole match.`)
)

// translation is a regular expression for RE2.
type translation struct {
	flags                string // as RE2 writes them
	whole                part
	isGlobal, heedsLines bool
	err                  error
}

func (t *translation) text() string { return t.flags + t.whole.text }

func (t *translation) hasLazy() bool { return t.whole.has&shortest != 0 }

func translate(pattern, flags string) translation {
	if m := leadingFlags.FindStringSubmatch(pattern); m != nil {
		pattern, flags = pattern[len(m[0]):], flags+m[1]
	}
	var t translation
	caseFlag, lineFlag := "", "s"
	for _, flag := range flags {
		switch flag {
		case 'g':
			t.isGlobal = true
		case 'i':
			caseFlag = "i"
		case 'c':
			caseFlag = ""
		case 'm', 'n':
			lineFlag = "m"
		case 's':
			lineFlag = "s"
		default:
			t.err = errFlags
		}
	}
	t.heedsLines = lineFlag == "m"
	t.flags = "(?" + caseFlag + lineFlag + ")"
	t.whole = (&partReader{translation: &t, tokens: regexpToken.FindAllString(pattern, -1)}).choice(0)
	return t
}

var otherCharacter = regexp.MustCompile(`^\\x[[:xdigit:]]{3}|^\[.*(\[\..+\.\]|\[=.+=\]|\\x[[:xdigit:]]{3})`)

// letter translates a token that matches one character.
func (t *translation) letter(token string) string {
	switch {
	case len(token) == 1:
	case otherCharacter.MatchString(token):
		t.err = errCharacter
	case token[0] == '[':
		return t.bracket(token)
	case token == `\w`, token == `\s`:
		return "[" + classes[token] + "]"
	case token == `\W`, token == `\S`:
		return "[^" + classes[strings.ToLower(token)] + "]"
	case slices.Contains([]string{`\b`, `\B`, `\y`, `\Y`, `\m`, `\M`}, token):
		t.err = errWordEdge
	}
	return token
}

func (t *translation) bracket(bracket string) string {
	members := bracketPart.ReplaceAllStringFunc(bracket[1:len(bracket)-1], func(part string) string {
		if part == `\W` || part == `\S` {
			t.err = errNegated
		}
		if class, isKnown := classes[part]; isKnown {
			return class
		}
		return part
	})
	if t.heedsLines && strings.HasPrefix(members, "^") {
		return "[" + withPlainDash(members) + `\n]`
	}
	return "[" + members + "]"
}

// withPlainDash keeps a dash at the end of a bracket from beginning a range.
func withPlainDash(members string) string {
	if strings.HasSuffix(members, "-") && !strings.HasSuffix(members, `\-`) {
		return members[:len(members)-1] + `\-`
	}
	return members
}

// regexpText returns the pattern with which DuckDB finds the texts that PostgreSQL finds with the given one.
func regexpText(pattern string) (string, error) {
	t := translate(pattern, "")
	return t.text(), t.err
}

// Regexp replaces and splits as PostgreSQL does.
type Regexp struct {
	first *regexp.Regexp
	// later searches the rest of a text. It first takes the character before that rest, so that ^ does not match there.
	later    *regexp.Regexp
	isGlobal bool
	unclear  func() groupSet // see prover.unclearGroups
}

// CompileRegexp takes a pattern and its flags as PostgreSQL does.
func CompileRegexp(pattern, flags string) (*Regexp, error) {
	t := translate(pattern, flags)
	if t.err != nil {
		return nil, t.err
	}
	first, err := regexp.Compile(t.text())
	if err != nil {
		return nil, err
	}
	later, err := regexp.Compile("(?s:.)(" + t.text() + ")")
	if err != nil {
		return nil, err
	}
	proofs, hasOneEnd := prover{t.flags, new(int)}, t.whole.endsWithText() && !t.heedsLines
	switch {
	case !t.hasLazy():
		first.Longest()
		later.Longest()
	case !hasOneEnd && !proofs.triesPreferredFirst(t.whole):
		return nil, errLazy
	}
	unclear := sync.OnceValue(func() groupSet { return proofs.unclearGroups(t.whole) })
	return &Regexp{first: first, later: later, isGlobal: t.isGlobal, unclear: unclear}, nil
}

// matches yields the offsets of each match and of its groups. Unlike Go's own, an empty match may follow another match.
func (r *Regexp) matches(text string) iter.Seq[[]int] {
	return func(yield func([]int) bool) {
		m := r.first.FindStringSubmatchIndex(text)
		for m != nil && yield(m) {
			m = r.matchAfter(text, m[0], m[1])
		}
	}
}

func (r *Regexp) matchAfter(text string, begin, end int) []int {
	_, size := utf8.DecodeLastRuneInString(text[begin:end]) // after an empty match, the search skips a character
	from := end - size
	m := r.later.FindStringSubmatchIndex(text[from:])
	if m == nil {
		return nil
	}
	for i, offset := range m {
		if offset >= 0 {
			m[i] += from
		}
	}
	return m[2:]
}

// Replace is regexp_replace.
func (r *Regexp) Replace(text, replacement string) (string, error) {
	var b strings.Builder
	done := 0
	for m := range r.matches(text) {
		b.WriteString(text[done:m[0]])
		done = m[1]
		if err := r.expand(&b, replacement, text, m); err != nil {
			return "", err
		}
		if !r.isGlobal {
			break
		}
	}
	return b.String() + text[done:], nil
}

// expand writes the replacement of one match.
func (r *Regexp) expand(b *strings.Builder, replacement, text string, offsets []int) error {
	for {
		plain, rest, _ := strings.Cut(replacement, `\`)
		if b.Len() > textBytesMax {
			return fmt.Errorf("a result of regexp_replace has more than %d MiB", textBytesMax>>20)
		}
		if rest == "" {
			b.WriteString(replacement)
			return nil
		}
		b.WriteString(plain)
		replacement = rest[1:]
		switch group := strings.IndexByte("&123456789", rest[0]); {
		case rest[0] == '0':
			return errWholeMatch
		case rest[0] == '\\':
			b.WriteByte('\\')
		case group < 0:
			b.WriteString(`\` + rest[:1])
		case group > 0 && r.unclear()&groupOf(group) != 0:
			return errGroup
		case 2*group < len(offsets) && offsets[2*group] >= 0:
			b.WriteString(text[offsets[2*group]:offsets[2*group+1]])
		}
	}
}

// Split returns the parts of regexp_split_to_array, joined by a separator.
func (r *Regexp) Split(text, separator string) (string, error) {
	var b strings.Builder
	done := 0
	for m := range r.matches(text) {
		if m[0] < len(text) && m[1] > done { // an empty match at either end, or after another match, splits nothing
			b.WriteString(text[done:m[0]] + separator)
			done = m[1]
		}
	}
	return b.String() + text[done:], nil
}
