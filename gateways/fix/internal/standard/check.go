package standard

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/gateways/fix/tags"
	"github.com/countinghouse/countinghouse/gateways/fix/wire"
)

// The values of SessionRejectReason.
const (
	InvalidTag      = 0
	Missing         = 1
	NotInMessage    = 2
	NoValue         = 4
	WrongValue      = 5
	WrongFormat     = 6
	WrongCompID     = 9
	WrongTime       = 10
	InvalidMsgType  = 11
	Repeated        = 13
	OutOfOrder      = 14
	GroupOutOfOrder = 15
	WrongCount      = 16
)

// Violation is what a Reject says about a message.
type Violation struct {
	Reason, Tag int
	Text        string
}

// Violated returns a violation whose text begins with the field's name.
func Violated(reason, tag int, format string, args ...any) *Violation {
	name := fmt.Sprintf("tag %d: ", tag)
	if f := fix44().fields[tag]; f != nil {
		name = fmt.Sprintf("%s (%d): ", f.name, tag)
	}
	return &Violation{reason, tag, name + fmt.Sprintf(format, args...)}
}

// Check returns a message's first violation, or nil.
func Check(m wire.Message) *Violation {
	d, kind := fix44(), m.Get(tags.MsgType)
	of := d.messages[kind]
	if of == nil && !strings.HasPrefix(kind, "U") { // U begins the private types
		return Violated(InvalidMsgType, tags.MsgType, "%.10q is no message type of FIX 4.4", kind)
	}
	body, v := d.header.take(m)
	if v != nil {
		return v
	}
	header := m[:len(m)-len(body)]
	for len(body) > 0 && inTrailer(body[len(body)-1].Tag) {
		body = body[:len(body)-1]
	}
	for _, f := range body {
		if d.header.has(f.Tag) && header.Get(f.Tag) != "" {
			return Violated(Repeated, f.Tag, "comes twice")
		}
		if d.header.has(f.Tag) || inTrailer(f.Tag) {
			return Violated(OutOfOrder, f.Tag, "send the header first, then the body, then the trailer")
		}
	}
	if v := cmp.Or(d.checkValues(header), d.header.checkRequired(header)); v != nil || of == nil || len(of.members) == 0 {
		return v
	}
	return cmp.Or(d.checkValues(body), of.checkBody(kind, body), of.checkRequired(body))
}

// CheckLogon is Check for a Logon, to which engines add fields of their own. It checks only the standard fields' values.
func CheckLogon(m wire.Message) *Violation {
	d := fix44()
	known := slices.DeleteFunc(slices.Clone(m), func(f wire.Field) bool { return d.fields[f.Tag] == nil || f.Value == "" })
	return cmp.Or(d.checkValues(known), d.header.checkRequired(m))
}

func inTrailer(tag int) bool { return tag == tags.Signature || tag == tags.SignatureLength }

// take skips the fields that belong to a layout, up to the first that repeats one, and returns the rest.
func (l *layout) take(m wire.Message) (rest wire.Message, v *Violation) {
	seen := make([]int, 0, 16)
	for v == nil && len(m) > 0 && l.has(m[0].Tag) && !slices.Contains(seen, m[0].Tag) {
		seen = append(seen, m[0].Tag)
		m, v = l.takeMember(m)
	}
	return m, v
}

// takeMember skips the first field, and the group that it counts.
func (l *layout) takeMember(m wire.Message) (rest wire.Message, v *Violation) {
	count, group, rest := m[0], l.members[m[0].Tag], m[1:]
	if group == nil {
		return rest, nil
	}
	entries := int64(0)
	for ; len(rest) > 0 && rest[0].Tag == group.first; entries++ {
		if rest, v = group.take(rest); v != nil {
			return nil, v
		}
	}
	switch declared, _ := wire.Number(count.Value); {
	case declared == entries:
		return rest, nil
	case len(rest) > 0 && group.has(rest[0].Tag):
		return nil, Violated(GroupOutOfOrder, rest[0].Tag, "begin each entry of group %d with tag %d", count.Tag, group.first)
	}
	return nil, Violated(WrongCount, count.Tag, "%.20q, but %d entries follow", count.Value, entries)
}

// checkBody checks that each field belongs to the message, and comes once. It tolerates a group without its count.
func (l *layout) checkBody(kind string, m wire.Message) (v *Violation) {
	seen := make([]int, 0, 32)
	for v == nil && len(m) > 0 {
		switch tag := m[0].Tag; {
		case slices.Contains(seen, tag):
			return Violated(Repeated, tag, "comes twice")
		case l.has(tag):
			seen = append(seen, tag)
		case !l.nested[tag] && !tolerated(kind, tag):
			return Violated(NotInMessage, tag, "is not a field of MsgType %s", kind)
		}
		m, v = l.takeMember(m)
	}
	return v
}

// tolerated reports whether the gateway takes a field in a message that does not have it in the standard.
func tolerated(kind string, tag int) bool {
	application := kind > "A"
	return application && (tag == tags.Account || slices.Contains(tags.Ignored, tag))
}

func (l *layout) checkRequired(m wire.Message) *Violation {
	for _, tag := range l.required {
		if m.Get(tag) == "" {
			return Violated(Missing, tag, "is required")
		}
	}
	return nil
}

func (d *dictionary) checkValues(m wire.Message) *Violation {
	for _, f := range m {
		switch of := d.fields[f.Tag]; {
		case of == nil:
			return Violated(InvalidTag, f.Tag, "is no tag of FIX 4.4: leave it out")
		case f.Value == "":
			return Violated(NoValue, f.Tag, "has no value")
		case !wellFormed(of.kind, f.Value):
			return Violated(WrongFormat, f.Tag, "%.40q is not of the type %s", f.Value, of.kind)
		case !of.allows(f.Value):
			return Violated(WrongValue, f.Tag, "%.40q is none of its values in FIX 4.4", f.Value)
		}
	}
	return nil
}

func (f *field) allows(value string) bool {
	switch {
	case len(f.values) == 0 || slices.Contains(f.values, value):
		return true
	case f.kind == "INT":
		return slices.Contains(f.values, cmp.Or(strings.TrimLeft(value, "0"), "0"))
	case f.kind == "MULTIPLEVALUESTRING":
		return !slices.ContainsFunc(strings.Split(value, " "), func(one string) bool { return !slices.Contains(f.values, one) })
	}
	return false
}

func wellFormed(kind, value string) bool {
	switch kind {
	case "CHAR":
		return len(value) == 1
	case "BOOLEAN":
		return value == "Y" || value == "N"
	case "LENGTH", "NUMINGROUP", "SEQNUM":
		return digits(value)
	case "INT":
		return digits(strings.TrimPrefix(value, "-"))
	case "FLOAT", "QTY", "PRICE", "PRICEOFFSET", "AMT", "PERCENTAGE":
		whole, fraction, _ := strings.Cut(strings.TrimPrefix(value, "-"), ".")
		return digits(whole + fraction)
	case "UTCTIMESTAMP":
		_, ok := Time(value)
		return ok
	case "LOCALMKTDATE", "UTCDATEONLY":
		return len(value) == len("20060102") && digits(value)
	}
	return true
}

func digits(text string) bool {
	return text != "" && !strings.ContainsFunc(text, func(r rune) bool { return r < '0' || r > '9' })
}

// Time reads a UTCTimestamp, with any number of decimals.
func Time(text string) (at time.Time, ok bool) {
	at, err := time.Parse("20060102-15:04:05", text)
	return at, err == nil
}
