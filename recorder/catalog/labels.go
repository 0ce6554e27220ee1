package catalog

// An engine may give an id both as a number and as a text. Records and indexes have the number, so the catalog keeps the number of
// each such text. A label has the form of an owner's note, and is restated, saved and kept from trimming like one.

import (
	"context"
	"encoding/binary"
	"math/bits"
	"strconv"

	"github.com/countinghouse/countinghouse/record"
)

// IDKind says what an id names. Its letters are part of the format.
type IDKind byte

// The kinds of ids that may have a text.
const (
	AccountID     IDKind = 'a'
	OrderID       IDKind = 'o'
	TradeID       IDKind = 't'
	ClientOrderID IDKind = 'c'
	ReferenceID   IDKind = 'r'
)

// Claim says what a label states. Its letters are part of the format.
type Claim byte

// The claims. The first four are about one id, and the others about all ids of a kind.
const (
	HasNumber   Claim = 'n' // the first number that was given beside the text
	HasSeveral  Claim = 's' // another number was given beside it later
	HasText     Claim = 't' // with AreSplit, the first text that was given beside the number
	HasNextText Claim = 'x' // the number's next text; see TextAfter
	AreGiven    Claim = 'g' // some text has a number
	AreSplit    Claim = 'p' // some text may be stored both alone and beside a number
	AreTooMany  Claim = 'm' // further texts have numbers, which the catalog lacks
)

// Label names one statement of the catalog. ID is a record.TextID, the number in HasText, or 0 in a claim about a kind.
type Label struct {
	Kind  IDKind
	Claim Claim
	ID    uint64
}

// TextsMax bounds the texts that the catalog has for one number.
const TextsMax = 64

// TextAfter returns the label with the text of a number that follows another of its texts, or with its first if that is 0.
func TextAfter(kind IDKind, number, text uint64) Label {
	if text == 0 {
		return Label{kind, HasText, number}
	}
	return Label{kind, HasNextText, number ^ bits.RotateLeft64(text, 32)}
}

// labelMark begins the value of a label. No participant's name has it.
const labelMark = '#'

// numberBase lets any number fit into a value.
const numberBase = 36

// Key returns the account under which the label's note is found.
func (l Label) Key() uint64 {
	name := binary.BigEndian.AppendUint64(append(make([]byte, 0, 11), labelMark, byte(l.Kind), byte(l.Claim)), l.ID)
	return record.TextID(string(name)) | 1<<62
}

// Value returns what the label's note has in place of a participant.
func (l Label) Value(number uint64) (value record.Symbol) {
	value[0], value[1] = labelMark, byte(l.Kind)
	copy(value[2:], strconv.FormatUint(number, numberBase))
	return value
}

// LabelKind returns the kind of a label's value. isLabel is false for a participant.
func LabelKind(value record.Symbol) (kind IDKind, isLabel bool) {
	return IDKind(value[1]), value[0] == labelMark
}

// LabelNumber is the inverse of Label.Value.
func LabelNumber(value record.Symbol) (number uint64) {
	for _, digit := range value[2:] {
		switch {
		case digit >= 'a':
			number = number*numberBase + uint64(digit-'a') + 10
		case digit != 0:
			number = number*numberBase + uint64(digit-'0')
		}
	}
	return number
}

// FindLabel returns a label's number, and whether the catalog has that label.
func FindLabel(ctx context.Context, c Shelf, l Label) (number uint64, isStated bool, err error) {
	r, err := Opening(ctx, c, l.Key())
	if r == nil || err != nil {
		return 0, false, err
	}
	_, value, _ := OwnerOf(r)
	_, isStated = LabelKind(value)
	return LabelNumber(value), isStated, nil
}
