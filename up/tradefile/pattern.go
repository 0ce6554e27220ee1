package tradefile

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Pattern reads times that are written as strftime would. Go's layouts cannot have a fraction without a point.
type Pattern struct {
	text       string
	form       *regexp.Regexp
	directives []string // of its groups
	digits     int      // if it is only a fixed number of digits, of which a file may lack the leading zeros
	hasDate    bool
	hasZone    bool
}

// directives has what each one matches, and its piece of a Go layout. Right before or after another, one with a width must have that many digits.
var directives = map[string]struct {
	form, layout string
	width        int
}{
	"Y": {`\d{4}`, "2006", 4}, "y": {`\d\d`, "06", 2}, "m": {`\d\d?`, "1", 2}, "d": {` ?\d\d?`, "2", 2}, "b": {`\pL{3,}`, "Jan", 0}, "a": {`\pL+`, "", 0},
	"H": {`\d\d?`, "15", 2}, "I": {`\d\d?`, "3", 2}, "M": {`\d\d?`, "4", 2}, "S": {`\d\d?`, "5", 2}, "p": {`[AaPp][Mm]`, "PM", 0}, "s": {`\d{1,5}`, "15:4:5", 0},
	"f": {`\d{1,9}`, ".9", 0}, "2f": {`\d{2}`, ".9", 2}, "3f": {`\d{3}`, ".9", 3}, "6f": {`\d{6}`, ".9", 6}, "9f": {`\d{9}`, ".9", 9},
	"z": {`Z|UTC|GMT|[+-]\d\d(?::?\d\d)?`, "-0700", 0},
}

var (
	synonyms     = strings.NewReplacer("%F", "%Y-%m-%d", "%T", "%H:%M:%S", "%B", "%b", "%A", "%a", "%e", "%d", "%Z", "%z", "%.f", ".%f", "%-", "%")
	patternPiece = regexp.MustCompile(`\.%f|%\d?.?|.`)
)

// ParsePattern takes a text like %d.%m.%Y %H:%M:%S.%f.
func ParsePattern(text string) (*Pattern, error) {
	p, form := &Pattern{text: text}, "^"
	pieces := patternPiece.FindAllString(synonyms.Replace(text), -1)
	isNumber := func(i int) bool {
		return i >= 0 && i < len(pieces) && pieces[i][0] == '%' && directives[pieces[i][1:]].width > 0
	}
	isAllDigits := true
	for i, piece := range pieces {
		_, name, isDirective := strings.Cut(piece, "%")
		d, isKnown := directives[name]
		isAllDigits, p.digits = isAllDigits && isNumber(i), p.digits+d.width
		hasNeighbour := isNumber(i-1) || isNumber(i+1)
		switch {
		case !isDirective:
			form += regexp.QuoteMeta(piece)
			continue
		case !isKnown:
			return nil, fmt.Errorf("%s is unknown: use %%Y %%y %%m %%b %%d %%a %%H %%I %%p %%M %%S %%f %%3f %%6f %%9f %%z, or %%s for the seconds since midnight", piece)
		case piece == ".%f": // programs leave out a fraction of 0
			form += `(?:\.(` + d.form + `))?`
		case d.width > 0 && hasNeighbour:
			form += fmt.Sprintf(`(\d{%d})`, d.width)
		default:
			form += "(" + d.form + ")"
		}
		p.directives = append(p.directives, name)
	}
	if err := p.check(); err != nil {
		return nil, err
	}
	if !isAllDigits || p.hasDate {
		p.digits = 0
	}
	var err error
	p.form, err = regexp.Compile(form + "$")
	return p, err
}

func (p *Pattern) check() error {
	all := strings.Join(p.directives, "")
	has := func(anyOf string) bool { return strings.ContainsAny(all, anyOf) }
	p.hasDate, p.hasZone = has("Yy") && has("mb") && has("d"), has("z")
	for _, name := range p.directives {
		if strings.Count(all, name) > 1 {
			return fmt.Errorf("it has %%%s twice: %%m is the month, and %%M the minute", name)
		}
	}
	switch {
	case !p.hasDate && !has("HIs"):
		return errors.New("write it like %d.%m.%Y %H:%M:%S.%f")
	case !p.hasDate && has("Yymbd"):
		return errors.New("a date needs the year, the month and the day")
	case has("I") != has("p"):
		return errors.New("%I and %p need each other")
	}
	return nil
}

// parse reads a text. day is like 2025-01-31, and counts only if the pattern has no date.
func (p *Pattern) parse(text, day string) (at time.Time, ok bool) {
	groups := p.form.FindStringSubmatch(strings.Repeat("0", max(p.digits-len(text), 0)) + text)
	if groups == nil || text == "" {
		return at, false
	}
	var layout, value string
	if !p.hasDate {
		layout, value = time.DateOnly, day
	}
	for i, name := range p.directives {
		layout, value = layout+"|"+directives[name].layout, value+"|"+respell(name, strings.TrimSpace(groups[i+1]))
	}
	at, err := time.Parse(layout, value)
	return at, err == nil
}

// respell fits the text of a directive to its layout.
func respell(directive, text string) string {
	switch directive[len(directive)-1] {
	case 'a':
		return ""
	case 'b':
		return text[:len("Jan")]
	case 'p':
		return strings.ToUpper(text)
	case 'f':
		return "." + text + "0"
	case 's':
		seconds, _ := strconv.Atoi(text) // it has only digits
		return fmt.Sprintf("%d:%d:%d", seconds/3600, seconds/60%60, seconds%60)
	case 'z':
		if !strings.ContainsAny(text, "+-") {
			return "+0000"
		}
		return (strings.Replace(text, ":", "", 1) + "00")[:len("+0000")]
	}
	return text
}
