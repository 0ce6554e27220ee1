package record

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
	"unsafe"
)

// TaggedTexts takes the place of PackedTexts for an event with a topic that those cannot have. Its pieces hold the same tags, and one more:
//
//	0xde  a topic, a length as a varint, and so many bytes follow; the order of the other topics goes on after it
//
// A reader skips a topic that it does not know, and the lake keeps and restores the pieces whole. So a new field needs only a new topic.
//
// The pieces of a Delisting are in AccountStream, because it must stay the last record of its own stream.
type TaggedTexts struct {
	Header
	place uint16                // 48: the distance to the event, times four, with firstTagged and lastTagged
	check uint16                // 50: see PackedTexts.checksum
	piece [taggedPieceSize]byte // 52
}

var _ = [1]struct{}{}[Size-unsafe.Sizeof(TaggedTexts{})]

const (
	taggedPieceSize         = 76
	firstTagged, lastTagged = 1 << 0, 1 << 1
	taggedFlagBits          = 2
	tagAnyTopic             = 0xde
)

// The topics that only TaggedTexts have.
const (
	TopicFields          Topic = 'f' // see OwnFields
	TopicKind            Topic = 'e' // of an OtherEvent
	TopicRequest         Topic = 'u' // what a rejection has refused, such as "submit"; its cause has TopicCause
	TopicClientOrderText Topic = 'l' // of a DecimalOrder
	TopicMarks           Topic = 's' // see Marks
)

var taggedTopics = [...]Topic{TopicFields, TopicKind, TopicRequest, TopicClientOrderText, TopicMarks}

// TaggedTexts views r, whose Type is TypeTaggedTexts.
func (r *Record) TaggedTexts() *TaggedTexts { return (*TaggedTexts)(unsafe.Pointer(r)) }

// IsTexts reports whether records of the type are PackedTexts, TaggedTexts or TradeUUIDs.
func (t Type) IsTexts() bool {
	return t == TypePackedTexts || t == TypeTaggedTexts || t == TypeTradeUUIDs
}

func (b *TaggedTexts) checksum() uint16 {
	return uint16(crc32.Update(uint32(b.place), Castagnoli, b.piece[:]))
}

// Verify returns an error unless the piece has the bytes that a Packer gave it.
func (b *TaggedTexts) Verify() error {
	if b.check != b.checksum() {
		return fmt.Errorf("record %d: %w: its tagged texts have a wrong checksum", b.GlobalSeq, ErrCorrupt)
	}
	return nil
}

func (b *TaggedTexts) fields() []Field {
	return []Field{{"back", uint64(b.place >> taggedFlagBits)}, {"packed", fmt.Sprintf("%x", b.piece)}}
}

// AddTagged adds a text of any topic and length. An empty one adds nothing, but is like Tag.
func (p *Packer) AddTagged(topic Topic, text string) {
	p.isTagged = true
	if text != "" {
		p.packed = append(binary.AppendUvarint(append(p.packed, tagAnyTopic, byte(topic)), uint64(len(text))), text...)
	}
}

// Tag makes the event's texts TaggedTexts, of which there is then at least one piece.
func (p *Packer) Tag() { p.isTagged = true }

// TakeTagged is Take for TaggedTexts. The distance may be up to 16,383.
func (p *Packer) TakeTagged(b *TaggedTexts, distance int) {
	b.place, b.piece = uint16(distance)<<taggedFlagBits, [taggedPieceSize]byte{}
	if p.taken == 0 {
		b.place |= firstTagged
	}
	p.taken += copy(b.piece[:], p.packed[p.taken:])
	if p.taken == len(p.packed) {
		b.place |= lastTagged
		p.Reset()
	}
	b.check = b.checksum()
}

// unpackTagged reads what follows tagAnyTopic, and returns the rest.
func (d *Details) unpackTagged(packed []byte) ([]byte, error) {
	if len(packed) == 0 {
		return nil, errMalformedTexts
	}
	topic := Topic(packed[0])
	text, rest, isWhole := cutSized(packed[1:])
	if !isWhole {
		return nil, errMalformedTexts
	}
	if isKnown := slices.Contains(taggedTopics[:], topic) || slices.Contains(packedTopics[:], topic); !isKnown {
		return rest, nil
	}
	from := len(d.text)
	d.text = append(d.text, text...)
	if !d.keep(topic, from, topic == TopicFields) {
		return nil, errMalformedTexts
	}
	if topic != TopicFields {
		return rest, nil
	}
	if _, _, err := d.Fields().measure(); err != nil {
		return nil, errMalformedTexts
	}
	return rest, nil
}

// Fields returns the event's own fields without a copy. The next Read overwrites them.
func (d *Details) Fields() OwnFields {
	packed := d.Text(TopicFields)
	return OwnFields(unsafe.String(unsafe.SliceData(packed), len(packed)))
}
