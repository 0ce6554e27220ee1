// Package sqltext splits SQL into tokens, for code that changes a statement without
// parsing all of it.
package sqltext

import "strings"

// Kind says what a token is.
type Kind int

// The kinds of tokens.
const (
	Word      Kind = iota // a keyword or a name without quotes
	Quoted                // a name in double quotes
	String                // any form of string literal
	Number                // a numeric literal
	Parameter             // $1, or a question mark
	Symbol                // an operator, a bracket or other punctuation
)

// Token is a part of a statement.
type Token struct {
	Kind  Kind
	Text  string // as written in the statement
	Space string // white space and comments before it
}

// Is reports whether the token is a keyword or symbol. s must be in lower case.
func (t Token) Is(s string) bool {
	return (t.Kind == Word || t.Kind == Symbol) && strings.EqualFold(t.Text, s)
}

// Name returns the name that a token stands for: a quoted name without its quotes, an
// unquoted one in lower case. It is empty for other tokens.
func (t Token) Name() string {
	switch t.Kind {
	case Word:
		return strings.ToLower(t.Text)
	case Quoted:
		return strings.ReplaceAll(strings.Trim(t.Text, `"`), `""`, `"`)
	}
	return ""
}

// Join returns the text of the tokens.
func Join(tokens []Token) string {
	var b strings.Builder
	for _, t := range tokens {
		b.WriteString(t.Space)
		b.WriteString(t.Text)
	}
	return b.String()
}

// Statements splits tokens at semicolons and omits empty statements.
func Statements(tokens []Token) (out [][]Token) {
	begin := 0
	for i := 0; i <= len(tokens); i++ {
		if i < len(tokens) && !tokens[i].Is(";") {
			continue
		}
		if i > begin {
			out = append(out, tokens[begin:i:i])
		}
		begin = i + 1
	}
	return out
}

// Tokens splits a text. It never fails: an unterminated string extends to the end of the
// text, and the database reports the error.
func Tokens(text string) (out []Token) {
	for {
		space := spaceLen(text)
		if space == len(text) {
			return out
		}
		rest := text[space:]
		kind, n := next(rest)
		out = append(out, Token{Kind: kind, Text: rest[:n], Space: text[:space]})
		text = rest[n:]
	}
}

func next(s string) (Kind, int) {
	c := s[0]
	switch {
	case c == '\'':
		return String, quotedLen(s, '\'', false)
	case c == '"':
		return Quoted, quotedLen(s, '"', false)
	case len(s) > 1 && s[1] == '\'' && strings.ContainsRune("eExXbB", rune(c)):
		return String, 1 + quotedLen(s[1:], '\'', c|0x20 == 'e')
	case c == '?':
		return Parameter, 1
	case c == '$':
		return dollar(s)
	case isDigit(c) || c == '.' && len(s) > 1 && isDigit(s[1]):
		return Number, numberLen(s)
	case isLetter(c):
		return Word, run(s, func(c byte) bool { return isLetter(c) || isDigit(c) || c == '$' })
	case strings.HasPrefix(s, "::") || strings.HasPrefix(s, ":="):
		return Symbol, 2
	case isOperator(c):
		return Symbol, operatorLen(s)
	}
	return Symbol, 1
}

// spaceLen returns the length of the white space and comments that s begins with.
func spaceLen(s string) int {
	for i := 0; ; {
		switch {
		case i < len(s) && strings.IndexByte(" \t\r\n\f\v", s[i]) >= 0:
			i++
		case strings.HasPrefix(s[i:], "--"):
			end := strings.IndexAny(s[i:], "\r\n")
			if end < 0 {
				return len(s)
			}
			i += end
		case strings.HasPrefix(s[i:], "/*"):
			i += commentLen(s[i:])
		default:
			return i
		}
	}
}

// commentLen returns the length of a comment. Comments can be nested.
func commentLen(s string) int {
	depth := 0
	for i := 0; i < len(s); {
		switch {
		case strings.HasPrefix(s[i:], "/*"):
			depth++
			i += 2
		case strings.HasPrefix(s[i:], "*/"):
			depth--
			i += 2
			if depth == 0 {
				return i
			}
		default:
			i++
		}
	}
	return len(s)
}

// quotedLen returns the length of a quoted string or name. Doubled quotes inside do not
// end it.
func quotedLen(s string, quote byte, backslashes bool) int {
	for i := 1; i < len(s); i++ {
		switch {
		case backslashes && s[i] == '\\':
			i++
		case s[i] == quote && i+1 < len(s) && s[i+1] == quote:
			i++
		case s[i] == quote:
			return i + 1
		}
	}
	return len(s)
}

// dollar reads a parameter such as $1 or a string such as $tag$text$tag$.
func dollar(s string) (Kind, int) {
	if n := run(s[1:], isDigit); n > 0 {
		return Parameter, 1 + n
	}
	tag := 1 + run(s[1:], func(c byte) bool { return isLetter(c) || isDigit(c) })
	if tag == len(s) || s[tag] != '$' {
		return Symbol, 1
	}
	tag++
	end := strings.Index(s[tag:], s[:tag])
	if end < 0 {
		return String, len(s)
	}
	return String, tag + end + tag
}

func numberLen(s string) int {
	i := 0
	for i < len(s) && (isDigit(s[i]) || isLetter(s[i]) || s[i] == '.') {
		if exponent := s[i]|0x20 == 'e'; exponent && i+1 < len(s) && (s[i+1] == '+' || s[i+1] == '-') {
			i++
		}
		i++
	}
	return i
}

// operatorBytesMax is the longest operator of PostgreSQL. Without a bound, a run of signs would take quadratic time.
const operatorBytesMax = 63

func operatorLen(s string) int {
	i := 1
	for i < min(len(s), operatorBytesMax) && isOperator(s[i]) && !strings.HasPrefix(s[i:], "--") && !strings.HasPrefix(s[i:], "/*") {
		i++
	}
	// As in PostgreSQL, a sign after another operator is a separate token: a=-1.
	for whole := strings.ContainsAny(s[:i], "~!@#%^&|`"); !whole && i > 1 && (s[i-1] == '-' || s[i-1] == '+'); {
		i--
	}
	return i
}

func run(s string, in func(byte) bool) int {
	i := 0
	for i < len(s) && in(s[i]) {
		i++
	}
	return i
}

func isDigit(c byte) bool    { return c >= '0' && c <= '9' }
func isLetter(c byte) bool   { return c == '_' || c >= 0x80 || c|0x20 >= 'a' && c|0x20 <= 'z' }
func isOperator(c byte) bool { return strings.IndexByte("+-*/<>=~!@#%^&|`", c) >= 0 }
