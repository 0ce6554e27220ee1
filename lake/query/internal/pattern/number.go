package pattern

import (
	"errors"
	"slices"
	"strings"
)

var numberKeywords = spellings("9 0 . , D G FM S MI PL SG PR L V TH RN EEEE B C SP")

// Number is a pattern for numbers.
type Number struct {
	parts            []part
	wholes, decimals int // how many digits it has before and after the point
	hasPoint         bool
	zerosFrom        int // the first place before the point that shows a leading zero; -1 for none
	decimalsMin      int // those up to the last 0
	has              map[string]bool
	signFollows      bool // S stands after the digits
	groupFollows     bool // a comma or G does
}

// OfNumber returns the pattern with a text.
func OfNumber(pattern string) (*Number, error) {
	parts, err := split(pattern, func(s string) (part, int) {
		text := prefixIn(s, numberKeywords...)
		return part{keyword: strings.ToUpper(text), text: text}, len(text)
	})
	if err != nil {
		return nil, err
	}
	n := &Number{parts: parts, zerosFrom: -1, has: make(map[string]bool)}
	for _, p := range parts {
		if err := n.add(p); err != nil {
			return nil, err
		}
	}
	signs := slices.DeleteFunc([]string{"S", "PR", "MI", "PL", "SG"}, func(sign string) bool { return !n.has[sign] })
	if len(signs) > 1 && (n.has["S"] || n.has["PR"]) {
		return nil, errors.New("a pattern cannot have both " + signs[0] + " and " + signs[1])
	}
	if n.hasPoint && n.decimals == 0 && !endsWithDigitAndPoint(parts) { // PostgreSQL drops the rest of the pattern for some numbers
		return nil, errors.New("a pattern must have a digit after its decimal point")
	}
	return n, nil
}

func endsWithDigitAndPoint(parts []part) bool {
	if len(parts) < 2 {
		return false
	}
	return slices.Contains([]string{"9.", "0.", "9D", "0D"}, parts[len(parts)-2].keyword+parts[len(parts)-1].keyword)
}

func (n *Number) add(p part) error {
	switch p.keyword {
	case "9", "0":
		if n.has["PR"] {
			return errors.New("a pattern must have its digits before PR")
		}
		n.addDigit(p.keyword == "0")
	case ".", "D":
		if n.hasPoint {
			return errors.New("a pattern has only one decimal point")
		}
		if n.groupFollows {
			return errors.New("a pattern must have a digit between a comma and its decimal point")
		}
		n.hasPoint = true
	case ",", "G":
		n.groupFollows = true
	case "S":
		if n.has["S"] {
			return errors.New("a pattern has only one S")
		}
		n.signFollows = true
	case "L", "V", "TH", "RN", "EEEE", "B", "C", "SP":
		return lacking(p.text, "numbers")
	}
	n.has[p.keyword] = true
	return nil
}

func (n *Number) addDigit(isZero bool) {
	if n.hasPoint {
		n.decimals++
		if isZero {
			n.decimalsMin = n.decimals
		}
		return
	}
	if isZero && n.zerosFrom < 0 {
		n.zerosFrom = n.wholes
	}
	n.wholes, n.signFollows, n.groupFollows = n.wholes+1, false, false
}

// Append writes a number, which is given as digits with an optional sign and point. It shows at most decimalsMax decimals.
func (n *Number) Append(b []byte, number string, decimalsMax int) []byte {
	digits, isNegative := strings.CutPrefix(number, "-")
	whole, fraction := rounded(digits, min(n.decimals, decimalsMax))
	isNegative = isNegative && strings.Trim(whole+fraction, "0") != ""
	places := n.places(whole, fraction)
	before, after := n.signs(isNegative)
	blank := " "
	if n.has["FM"] {
		blank = ""
	}
	choose := func(condition bool, yes, no string) string {
		if condition {
			return yes
		}
		return no
	}
	followsDigit := false
	for _, p := range n.parts {
		text := ""
		switch p.keyword {
		case "":
			text = p.text
		case "9", "0", ".", "D":
			place := places[0]
			places, followsDigit = places[1:], place != ' ' && place != '.' && place != omitted
			if place == ' ' {
				text = blank
			} else if place != omitted {
				text, before = before+string(place), ""
			}
			text += choose(len(places) == 0, after, "")
		case ",", "G":
			text = choose(followsDigit, ",", blank)
		case "MI":
			text = choose(isNegative, "-", blank)
		case "PL":
			text = choose(isNegative, blank, "+")
		case "SG":
			text = choose(isNegative, "-", "+")
		}
		b = append(b, text...)
	}
	return b
}

// omitted stands for a place that takes no room.
const omitted = 0

// places returns a character for each digit of the pattern, and for its point.
func (n *Number) places(whole, fraction string) []byte {
	showsPoint := fraction != ""
	if len(whole) > n.wholes {
		whole, fraction, showsPoint = strings.Repeat("#", n.wholes), strings.Repeat("#", n.decimals), n.hasPoint
	}
	if n.has["FM"] {
		fraction = fraction[:max(len(strings.TrimRight(fraction, "0")), min(n.decimalsMin, len(fraction)))]
	}
	if whole == "0" && fraction != "" && n.zerosFrom < 0 {
		whole = ""
	}
	places := make([]byte, n.wholes, n.wholes+1+n.decimals)
	for i := range places {
		places[i] = ' '
		if n.zerosFrom >= 0 && i >= n.zerosFrom {
			places[i] = '0'
		}
	}
	copy(places[n.wholes-len(whole):], whole)
	if showsPoint {
		places = append(append(places, '.'), fraction...)
	}
	if n.hasPoint {
		places = places[:cap(places)] // the rest is omitted
	}
	return places
}

// signs returns the texts that stand right before and after the digits.
func (n *Number) signs(isNegative bool) (before, after string) {
	sign := "+"
	if isNegative {
		sign = "-"
	}
	switch {
	case n.has["MI"] || n.has["SG"]:
		return "", ""
	case n.has["S"] && n.signFollows:
		return "", sign
	case n.has["S"]:
		return sign, ""
	case isNegative && n.has["PR"]:
		return "<", ">"
	case isNegative:
		return sign, ""
	case n.has["FM"]:
		return "", ""
	case n.has["PR"]:
		return " ", " "
	}
	return " ", ""
}

// rounded rounds digits half away from zero. The whole part has no leading zero, unless it is 0.
func rounded(digits string, decimals int) (whole, fraction string) {
	whole, fraction, _ = strings.Cut(digits, ".")
	fraction += strings.Repeat("0", max(decimals+1-len(fraction), 0))
	all := []byte("0" + whole + fraction[:decimals])
	for i, carries := len(all)-1, fraction[decimals] >= '5'; carries; i-- {
		carries = all[i] == '9'
		all[i] = '0' + (all[i]-'0'+1)%10
	}
	point := len(all) - decimals
	return strings.TrimLeft(string(all[:point-1]), "0") + string(all[point-1]), string(all[point:])
}
