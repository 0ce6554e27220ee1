package dialect

// This file reads a regular expression as PostgreSQL does. Go's parser would drop the brackets and alternatives by which
// PostgreSQL decides what a group takes.

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// preference says which of several ends a part of a pattern takes. It is also a set of preferences.
type preference uint8

const (
	longest preference = 1 << iota
	shortest
	mixed = longest | shortest
)

// groupSet has a bit for each group that a replacement can name, and the next bit for all later ones.
type groupSet uint16

const firstUnnamed = 10

func groupOf(number int) groupSet { return 1 << min(number, firstUnnamed) }

// part is a letter, an edge or a bracket with its quantifier, or a row of such parts.
type part struct {
	text        string // for RE2
	least, most int    // characters that it matches
	prefers     preference
	has         preference // its own, and those of its inner parts
	groups      groupSet   // its own, and those of its inner parts
	branches    [][]part   // of a bracket
	repeats     bool
	isNested    bool // it has alternatives, or a quantifier of more than one character
	setsFlags   bool
}

const (
	anyLength = 1 << 30
	depthMax  = 100
)

func (p part) hasOneLength() bool { return p.least == p.most }

const quantifierForm = `(?:[*+?]|\{(\d+)(,(\d*))?\})(\?)?`

var (
	// regexpToken matches an escape, a class, flags, the beginning of a bracket, a quantifier, or a character.
	regexpToken = regexp.MustCompile(`(?s)\\Q.*?\\E|\\[pPx]\{\w+\}|\\x[[:xdigit:]]+|\\[0-7]{1,3}|\\[pP]?.|\[\^?\]?(?:\[:\w+:\]|\\.|[^\]])*\]|` +
		`\((?:\?[a-zA-Z-]*[:)]|\?P?<\w+>)?|` + quantifierForm + `|.`)
	quantifier = regexp.MustCompile(`^` + quantifierForm + `$`)
)

// partReader reads tokens into parts.
type partReader struct {
	*translation
	tokens []string
	groups int // that have begun
}

// choice reads alternatives, up to the end of a bracket.
func (r *partReader) choice(depth int) part {
	if depth > depthMax {
		r.err, r.tokens = errDeep, nil
	}
	branches := [][]part{nil}
	for len(r.tokens) > 0 {
		token, branch := r.tokens[0], &branches[len(branches)-1]
		if token == ")" && depth > 0 {
			break
		}
		r.tokens = r.tokens[1:]
		switch last := len(*branch) - 1; {
		case token == "|":
			branches = append(branches, nil)
		case last >= 0 && quantifier.MatchString(token):
			(*branch)[last].quantify(token)
		default:
			*branch = append(*branch, r.atom(token, depth))
		}
	}
	return choiceOf(branches)
}

func (r *partReader) atom(token string, depth int) part {
	switch {
	case slices.Contains([]string{"^", "$", `\A`, `\z`}, token):
		return part{text: token}
	case token[0] != '(':
		return part{text: r.letter(token), least: 1, most: 1}
	case strings.HasSuffix(token, ")"):
		return part{text: token, setsFlags: true}
	}
	var own groupSet
	if !strings.HasSuffix(token, ":") {
		r.groups++
		own = groupOf(r.groups)
	}
	p := r.choice(depth + 1)
	p.text, p.groups = token+p.text, p.groups|own
	if len(r.tokens) > 0 {
		p.text, r.tokens = p.text+")", r.tokens[1:]
	}
	return p
}

// choiceOf puts the longer alternatives first, because PostgreSQL takes the longest, and RE2 the first.
func choiceOf(branches [][]part) part {
	rows := make([]part, len(branches))
	for i, branch := range branches {
		rows[i] = rowOf(branch)
	}
	whole := rows[0]
	if len(rows) > 1 {
		whole.prefers, whole.has, whole.isNested = longest, whole.has|longest, true
	}
	for _, row := range rows[1:] {
		whole.least, whole.most = min(whole.least, row.least), max(whole.most, row.most)
		whole.has, whole.groups, whole.setsFlags = whole.has|row.has, whole.groups|row.groups, whole.setsFlags || row.setsFlags
	}
	if whole.groups == 0 && !whole.setsFlags {
		slices.SortStableFunc(rows, func(a, b part) int { return b.least - a.least })
	}
	texts := make([]string, len(rows))
	for i, row := range rows {
		texts[i] = row.text
	}
	whole.text, whole.branches = strings.Join(texts, "|"), branches
	return whole
}

// rowOf returns parts that follow each other as one.
func rowOf(parts []part) (row part) {
	var text strings.Builder
	for _, p := range parts {
		text.WriteString(p.text)
		row.least, row.most = min(row.least+p.least, anyLength-1), min(row.most+p.most, anyLength)
		row.has, row.groups = row.has|p.has, row.groups|p.groups
		row.isNested, row.setsFlags = row.isNested || p.isNested, row.setsFlags || p.setsFlags
		if row.prefers == 0 {
			row.prefers = p.prefers
		}
	}
	row.text = text.String()
	return row
}

func (p *part) quantify(token string) {
	m := quantifier.FindStringSubmatch(token)
	from, comma, to, isLazy := m[1], m[2], m[3], m[4] != ""
	least, most, prefers := count(from), anyLength, longest
	if isLazy {
		prefers = shortest
	}
	switch {
	case token[0] == '?':
		most = 1
	case token[0] == '+':
		least = 1
	case to != "":
		most = count(to)
	case from != "" && comma == "":
		most, prefers = least, p.prefers
	}
	isOneLetter := p.least == 1 && p.most == 1
	p.text, p.repeats, p.isNested = p.text+token, most > 1, p.isNested || !isOneLetter
	p.least, p.most = min(p.least*least, anyLength-1), min(p.most*most, anyLength)
	p.prefers, p.has = prefers, p.has|prefers
	if most == 0 {
		p.prefers, p.has = 0, 0
	}
}

// count reads the digits of a quantifier, or none. RE2 refuses a large number.
func count(digits string) int {
	n, _ := strconv.Atoi(digits)
	return min(n, anyLength)
}

// piecesOf cuts a branch as PostgreSQL does. A part is a piece of its own if it has a group, or if it would mix the
// preferences of the parts before it.
func piecesOf(branch []part) (pieces []part) {
	first, has := 0, preference(0)
	for i, p := range branch {
		has |= p.has
		if p.groups != 0 || has == mixed {
			pieces, first, has = append(pieces, rowOf(branch[first:i]), p), i+1, 0
		}
	}
	return append(pieces, rowOf(branch[first:]))
}

// unclearGroups returns the groups that may take other texts in RE2 than in PostgreSQL, where both give a part the same text.
// PostgreSQL gives each piece in turn the end that it prefers. RE2 gives it the first end that it tries.
func (pr prover) unclearGroups(p part) (unclear groupSet) {
	if p.repeats || p.groups == 0 {
		return p.groups
	}
	for _, branch := range p.branches {
		pieces := piecesOf(branch)
		lastOpen := len(pieces) - 1 // the pieces after it leave it no choice
		for lastOpen >= 0 && pieces[lastOpen].hasOneLength() {
			lastOpen--
		}
		later, isPlaced := rowOf(branch).groups, true
		for i := 0; later != 0 && i < len(pieces); i++ {
			piece := pieces[i]
			if i < lastOpen {
				isPlaced = isPlaced && pr.triesPreferredFirst(piece)
			}
			if isPlaced || i > lastOpen {
				unclear |= pr.unclearGroups(piece)
			} else {
				unclear |= piece.groups
			}
			later &^= piece.groups &^ groupOf(firstUnnamed)
		}
	}
	return unclear
}

// endsWithText reports whether each alternative of a pattern ends with $.
func (p part) endsWithText() bool {
	return !slices.ContainsFunc(p.branches, func(branch []part) bool { return len(branch) == 0 || branch[len(branch)-1].text != "$" })
}
