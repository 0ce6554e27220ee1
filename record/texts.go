package record

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"strings"
	"unsafe"
)

// PackedTexts is a piece of the texts and the data of one event. The pieces follow the event and its other details, in its
// stream. Together they hold one tag for each text, most of them with bytes after them, and then zeros:
//
//	   1 to 200  a text of that many bytes follows
//	       0xdf  a byte with the length less one follows, and then the text
//	0xe0 + i     the next text has the topic packedTopics[i]; otherwise the topics come in that order
//	0xf0 + form  the 16 bytes of a UUID follow; see uuidForm
type PackedTexts struct {
	Header
	place byte                  // 48: the distance to the event, with firstPiece and lastPiece
	check [2]byte               // 49: see checksum
	piece [packedPieceSize]byte // 51
}

var _ = [1]struct{}{}[Size-unsafe.Sizeof(PackedTexts{})]

const (
	packedPieceSize = 77
	// PackedTextMax is the maximum length of a text in PackedTexts.
	PackedTextMax = 256

	firstPiece, lastPiece = 1 << 6, 1 << 7
	distanceMax           = firstPiece - 1

	shortTextMax = 200
	tagLong      = 0xdf
	tagTopic     = 0xe0
	tagUUID      = 0xf0
)

// packedTopics is part of the format. A trade's five texts come first, so they need no tag for their topics.
var packedTopics = [...]Topic{
	TopicTradeText, TopicMakerOrderText, TopicTakerOrderText, TopicMakerAccountText, TopicTakerAccountText,
	TopicOrderText, TopicAccountText, TopicData, TopicReferenceText, TopicCause, TopicInstrument,
}

// PackedTexts views r, whose Type is TypePackedTexts.
func (r *Record) PackedTexts() *PackedTexts { return (*PackedTexts)(unsafe.Pointer(r)) }

// checksum is the lower half of the piece's CRC32C, seeded with its place. A packed text is no longer legible, so a changed
// bit would pass for another id.
func (b *PackedTexts) checksum() uint16 {
	return uint16(crc32.Update(uint32(b.place), Castagnoli, b.piece[:]))
}

// Verify returns an error unless the piece has the bytes that a Packer gave it.
func (b *PackedTexts) Verify() error {
	if binary.LittleEndian.Uint16(b.check[:]) != b.checksum() {
		return fmt.Errorf("record %d: %w: its packed texts have a wrong checksum", b.GlobalSeq, ErrCorrupt)
	}
	return nil
}

// fields shows the texts by their topics' letters, if this is their only piece.
func (b *PackedTexts) fields() []Field {
	var texts []string
	var d Details
	isWhole := b.place&firstPiece != 0 && b.place&lastPiece != 0
	if isWhole && b.Verify() == nil && d.unpack(b.piece[:]) == nil {
		for _, topic := range packedTopics {
			if text := d.Text(topic); len(text) > 0 {
				texts = append(texts, fmt.Sprintf("%c:%q", topic, text))
			}
		}
	}
	return []Field{{"back", uint64(b.place & distanceMax)}, {"texts", strings.Join(texts, ",")}, {"packed", fmt.Sprintf("%x", b.piece)}}
}

// Packer packs the texts of one event after the other. The zero value is ready.
type Packer struct {
	packed []byte
	taken  int // bytes of packed that are in pieces
	next   int // the index of the topic that needs no tag

	isTagged bool // see AddTagged
}

// Reset drops the texts that were added and not taken.
func (p *Packer) Reset() { *p = Packer{packed: p.packed[:0]} }

// Add adds a text of 1 to PackedTextMax bytes. It must be valid UTF-8, except for TopicData. The topic must be of an event, and
// neither TopicAsset nor TopicTakerAsset. Add panics for another length or topic.
func (p *Packer) Add(topic Topic, text string) {
	if text == "" || len(text) > PackedTextMax {
		panic("record: a packed text is empty or too long") //nolint:forbidigo // the caller has checked the length
	}
	p.turnTo(topic)
	id, form, isUUID := parseUUID(text)
	switch {
	case isUUID:
		p.packed = append(append(p.packed, tagUUID+byte(form)), id[:]...)
	case len(text) <= shortTextMax:
		p.packed = append(append(p.packed, byte(len(text))), text...)
	default:
		p.packed = append(append(p.packed, tagLong, byte(len(text)-1)), text...)
	}
}

func (p *Packer) turnTo(topic Topic) {
	for i, packed := range packedTopics {
		if packed != topic {
			continue
		}
		if i != p.next {
			p.packed = append(p.packed, tagTopic+byte(i))
		}
		p.next = i + 1
		return
	}
	panic("record: texts of this topic cannot be packed") //nolint:forbidigo // the caller's constant is wrong
}

// HasPiece reports whether the texts need another record.
func (p *Packer) HasPiece() bool { return len(p.packed) > 0 || p.isTagged }

// NextType returns the type of that record, which lies so many records after an event of some type.
func (p *Packer) NextType(event Type, distance int) Type {
	switch {
	case p.isTagged:
		return TypeTaggedTexts
	case event.IsEngineTrade() && distance == 1 && p.hasOnlyUUIDs():
		return TypeTradeUUIDs
	}
	return TypePackedTexts
}

// TakeNext fills the body of a record that has the NextType.
func (p *Packer) TakeNext(r *Record, distance int) {
	switch r.Type {
	case TypeTaggedTexts:
		p.TakeTagged(r.TaggedTexts(), distance)
	case TypeTradeUUIDs:
		p.takeUUIDs(r.TradeUUIDs())
	default:
		p.Take(r.PackedTexts(), distance)
	}
}

// Take fills the body of the next piece, which lies 1 to 63 records after its event. After the last piece the Packer is empty.
func (p *Packer) Take(b *PackedTexts, distance int) {
	b.place, b.piece = byte(distance), [packedPieceSize]byte{}
	if p.taken == 0 {
		b.place |= firstPiece
	}
	p.taken += copy(b.piece[:], p.packed[p.taken:])
	if p.taken == len(p.packed) {
		b.place |= lastPiece
		p.Reset()
	}
	binary.LittleEndian.PutUint16(b.check[:], b.checksum())
}

var (
	errMalformedTexts = fmt.Errorf("%w: its packed texts are malformed", ErrCorrupt)
	errLaterTexts     = fmt.Errorf("%w: a tag or topic in its packed texts", ErrVersion)
)

// unpack reads the joined pieces of an event, whose checksums are right.
func (d *Details) unpack(packed []byte) (err error) {
	for next := 0; len(packed) > 0 && packed[0] != 0; {
		if packed[0] == tagAnyTopic {
			if packed, err = d.unpackTagged(packed[1:]); err != nil {
				return err
			}
			continue
		}
		if jump := int(packed[0]) - tagTopic; 0 <= jump && jump < len(packedTopics) {
			next, packed = jump, packed[1:]
		}
		if next == len(packedTopics) {
			return errLaterTexts
		}
		if len(packed) < 2 {
			return errMalformedTexts
		}
		tag, length, from := packed[0], int(packed[0]), len(d.text)
		isUUID := tag >= tagUUID && uuidForm(tag-tagUUID) < uuidForms
		packed = packed[1:]
		switch {
		case isUUID:
			length = uuidSize
		case tag == tagLong:
			length, packed = int(packed[0])+1, packed[1:]
		case tag == 0:
			return errMalformedTexts
		case tag > shortTextMax:
			return errLaterTexts
		}
		if length > len(packed) {
			return errMalformedTexts
		}
		if isUUID {
			d.text = appendUUID(d.text, (*[uuidSize]byte)(packed), uuidForm(tag-tagUUID))
		} else {
			d.text = append(d.text, packed[:length]...)
		}
		if !d.keep(packedTopics[next], from, isUUID) {
			return errMalformedTexts
		}
		packed, next = packed[length:], next+1
	}
	return nil
}
