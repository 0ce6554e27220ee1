package dialect

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"

	"github.com/countinghouse/countinghouse/lake/query/sqltext"
)

// escapeSequence matches two halves of a character, one character, or any other escape of a text such as E'\n'.
var escapeSequence = regexp.MustCompile(`(?s)\\u([dD][89abAB][[:xdigit:]]{2})\\u([[:xdigit:]]{4})|\\u([[:xdigit:]]{4})|\\U([[:xdigit:]]{8})|\\.`)

// unicodeEscapes writes out the characters that a text gives by their numbers. DuckDB would keep the digits.
func (s *statement) unicodeEscapes(i int) {
	if s.texts[i][0]|0x20 != 'e' {
		return
	}
	number := func(digits string) rune {
		n, _ := strconv.ParseInt(digits, 16, 32) // too large a number is no character
		return rune(n)
	}
	s.texts[i] = escapeSequence.ReplaceAllStringFunc(s.texts[i], func(escape string) string {
		m := escapeSequence.FindStringSubmatch(escape)
		r := number(m[3] + m[4])
		switch {
		case m[1] != "":
			r = utf16.DecodeRune(number(m[1]), number(m[2]))
		case m[3]+m[4] == "":
			return escape
		}
		if r < ' ' || r == '\'' || r == '\\' {
			return fmt.Sprintf(`\x%02x`, r)
		}
		return string(r)
	})
}

// pattern returns the values after the operator that ends at i.
func (s *statement) pattern(i int) span {
	values := s.joinedValues(i + 1)
	if len(values) == 0 {
		return span{i + 1, i}
	}
	return span{i + 1, values[len(values)-1].last}
}

// comparesText reports whether the keyword or operator at i follows a value. After a star, it selects columns.
func (s *statement) comparesText(i int) bool {
	return s.endsValue(i-1) || s.is(i-1, "not") && s.endsValue(i-2)
}

var likeOperators = map[string]string{"~~": " LIKE ", "!~~": " NOT LIKE ", "~~*": " ILIKE ", "!~~*": " NOT ILIKE "}

// like makes the backslash the escape character of LIKE and ILIKE, unless they name one.
func (s *statement) like(i int) {
	pattern := s.pattern(i)
	text, isPlain := s.plainText(pattern)
	needsNone := isPlain && !strings.Contains(text, `\`) // it lets DuckDB skip files
	if needsNone || pattern.len() == 0 || !s.comparesText(i) || s.is(pattern.last+1, "escape") {
		return
	}
	if s.at(i).Kind == sqltext.Symbol {
		s.texts[i] = likeOperators[s.texts[i]]
	}
	s.enclose(pattern, "", ` ESCAPE '\'`)
}

func (s *statement) similar(i int) {
	if s.is(i+1, "to") && s.comparesText(i) {
		s.wrap(s.pattern(i+1), "similar")
	}
}

// similarPart matches an escape, a class, or a character that a regular expression reads differently.
var similarPart = regexp.MustCompile(`(?s)\\.|\[\^?\]?(?:\[:\w+:\]|[^\]])*\]|[%_.^$]`)

// similarPattern returns the regular expression for a pattern of SIMILAR TO. It refuses one that looks like a regular
// expression itself, as DuckDB would read it.
func similarPattern(pattern string) (string, error) {
	escaped := withEscapedSigns(pattern)
	if escaped != pattern && !strings.Contains(pattern, "%") {
		return "", RefusalError(fmt.Sprintf("SIMILAR TO takes %% and _ as wildcards, but %.80q looks like a regular expression\n"+
			"Write regexp_full_match(x, pattern) for that, or a backslash before each plain . ^ and $.", pattern))
	}
	return regexpText(similarPart.ReplaceAllStringFunc(escaped, func(part string) string {
		switch part {
		case "%":
			return ".*"
		case "_":
			return "."
		}
		return part
	}))
}

// withEscapedSigns puts a backslash before each character that is plain only in SIMILAR TO.
func withEscapedSigns(pattern string) string {
	return similarPart.ReplaceAllStringFunc(pattern, func(part string) string {
		if part == "." || part == "^" || part == "$" {
			return `\` + part
		}
		return part
	})
}

// substring checks the second argument. A text there is a regular expression in PostgreSQL, and a position in DuckDB.
func (s *statement) substring(call int) {
	each := s.split(s.inside(call+1), ",", "from")
	if len(each) < 2 {
		return
	}
	start := s.split(each[1], "for")[0]
	kind := s.at(start.first).Kind
	if start.len() == 1 && kind == sqltext.String && s.is(call, "substring") {
		s.refuse(RefusalError("substring takes no text as its second argument\nWrite a position without quotes, or regexp_extract(x, pattern)."))
	}
	if start.len() > 1 || kind != sqltext.Number {
		s.enclose(start, " "+StartFunction+"(", ")")
	}
}

// splitPart keeps an empty separator from splitting a text into its characters.
func (s *statement) splitPart(call int) {
	each := s.arguments(call)
	if len(each) != 3 {
		return
	}
	if separator, _ := s.plainText(each[1]); separator == "" {
		s.texts[call] = standInPrefix + "split_part"
	}
}

func (s *statement) concat(call int) {
	for _, argument := range s.arguments(call) {
		if s.mayPrintDifferently(argument) {
			s.wrap(argument, s.printer(argument))
		}
	}
}

// printer returns the wrapper that makes a text of a value. The one that also takes lists costs more.
func (s *statement) printer(value span) string {
	if s.mayBeCompound(value) {
		return "any_text"
	}
	return "text"
}

// mayBeCompound is false for most values that are no lists, no rows and no bytes.
func (s *statement) mayBeCompound(value span) bool {
	isTable := value.len() == 1 && s.tables[strings.ToLower(s.at(value.first).Name())]
	isRow := s.is(value.first, "row") || s.is(value.first, "(") && len(s.split(s.inside(value.first), ",")) > 1
	return !s.isConstant(value) && (s.lists > 0 || s.hasBytes || isTable || isRow)
}

// mayPrintDifferently is false for most values that are no booleans and no lists.
func (s *statement) mayPrintDifferently(value span) bool {
	if s.isConstant(value) {
		return s.typeOf(s.at(value.first)) == "BOOLEAN"
	}
	isCastToText := s.is(value.last-1, "::") && s.is(value.last, "text", "varchar")
	return !isCastToText && !s.hasWord(value, "concat", "concat_ws", "format", "columns")
}

func (s *statement) format(call int) {
	s.texts[call] = FormatFunction
	for _, argument := range s.arguments(call) {
		if s.mayPrintDifferently(argument) {
			s.wrap(argument, s.printer(argument))
		} else {
			s.wrap(argument, "varchar")
		}
	}
}

// capitals keeps an ß, of which DuckDB makes ẞ.
func capitals(text string) (string, error) { return strings.ToUpper(text), nil }

// reversed moves each character alone. DuckDB keeps an accent behind its letter.
func reversed(text string) (string, error) {
	characters := []rune(text)
	slices.Reverse(characters)
	return string(characters), nil
}
