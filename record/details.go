package record

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"unicode/utf8"
)

// Back returns how many records before r the event lies that r is a detail of, or 0 if it is no detail. An event's details are
// the fees that its own record lacks, notes, and texts. They follow it without a gap.
func (r *Record) Back() uint32 {
	switch {
	case r.Type == TypePackedTexts:
		return uint32(r.PackedTexts().place & distanceMax)
	case r.Type == TypeTaggedTexts:
		return uint32(r.TaggedTexts().place >> taggedFlagBits)
	case r.Type == TypeTradeUUIDs:
		return 1
	case r.Type.IsAssetEntry():
		return r.AssetEntry().Back
	case r.IsNote() && r.Note().Topic.OfEvent():
		return r.Note().Before
	}
	return 0
}

// IsDetailOf reports whether r is a detail of the event with a global sequence number.
func (r *Record) IsDetailOf(event uint64) bool {
	back := r.Back()
	return back != 0 && r.GlobalSeq-uint64(back) == event
}

// Details is what the records after an event of a foreign engine say about it. The zero value says nothing.
type Details struct {
	MakerFee, TakerFee *AssetEntry // nil unless the fee has a record of its own; see also EngineTrade
	StatesZero         bool        // see TopicStatedZero

	text   []byte
	spans  ['z' - 'a' + 1]span // of text, by topic
	packed []byte              // the pieces so far
	awaits uint64              // the global sequence number of the next piece, or 0
}

type span struct{ from, to uint32 }

// Text returns the event's text of a topic, which is valid UTF-8, or the bytes of TopicData or TopicFields. It is empty if the event has none.
// The next Read overwrites it.
func (d *Details) Text(topic Topic) []byte {
	if !topic.OfEvent() {
		return nil
	}
	s := d.spans[topic-'a']
	return d.text[s.from:s.to:s.to]
}

// Read replaces the details with those of the event with a global sequence number. It reads each list up to the first record that is
// none of them. An error wraps ErrCorrupt or ErrVersion.
func (d *Details) Read(event uint64, lists ...[]*Record) error {
	if len(d.text) > 0 {
		d.text, d.spans = d.text[:0], [len(d.spans)]span{}
	}
	d.MakerFee, d.TakerFee, d.StatesZero, d.awaits = nil, nil, false, 0
	hasDataNotes := false
	for _, list := range lists {
		for _, r := range list {
			if err := r.verifyTexts(); err != nil { // if it is damaged, it may seem to be of another event
				return err
			}
			if !r.IsDetailOf(event) {
				break
			}
			hasDataNotes = hasDataNotes || r.IsNote() && r.Note().Topic == TopicData
			if err := d.add(r); err != nil {
				return fmt.Errorf("record %d: %w", event, err)
			}
		}
	}
	if d.awaits != 0 {
		return errDetails(event, "its packed texts lack their end")
	}
	if hasDataNotes {
		return d.decodeData(event)
	}
	return nil
}

func (r *Record) verifyTexts() error {
	switch r.Type {
	case TypePackedTexts:
		return r.PackedTexts().Verify()
	case TypeTaggedTexts:
		return r.TaggedTexts().Verify()
	}
	return nil
}

func errDetails(event uint64, fault string) error {
	return fmt.Errorf("record %d: %w: %s", event, ErrCorrupt, fault)
}

func (d *Details) add(r *Record) error {
	switch {
	case r.Type == TypePackedTexts:
		b := r.PackedTexts()
		return d.addPiece(b.GlobalSeq, b.piece[:], b.place&firstPiece != 0, b.place&lastPiece != 0)
	case r.Type == TypeTaggedTexts:
		b := r.TaggedTexts()
		return d.addPiece(b.GlobalSeq, b.piece[:], b.place&firstTagged != 0, b.place&lastTagged != 0)
	case r.Type == TypeTradeUUIDs:
		return d.addUUIDs(r.TradeUUIDs())
	case r.IsNote() && r.Note().Topic == TopicStatedZero:
		d.StatesZero = true
	case r.IsNote():
		d.addNote(r.Note())
	case r.AssetEntry().Kind == AssetMakerFee:
		d.MakerFee = r.AssetEntry()
	default:
		d.TakerFee = r.AssetEntry()
	}
	return nil
}

func (d *Details) addPiece(globalSeq uint64, piece []byte, isFirst, isLast bool) error {
	switch {
	case isFirst != (d.awaits == 0), !isFirst && globalSeq != d.awaits:
		return errMalformedTexts
	case isFirst && isLast:
		return d.unpack(piece)
	case isFirst:
		d.packed = d.packed[:0]
	}
	d.packed, d.awaits = append(d.packed, piece...), globalSeq+1
	if !isLast {
		return nil
	}
	d.awaits = 0
	return d.unpack(d.packed)
}

// keep makes the end of text, from an offset on, the text of a topic. It reports whether that is the topic's first, and valid.
func (d *Details) keep(topic Topic, from int, isChecked bool) bool {
	s := &d.spans[topic-'a']
	isFirst := s.from == s.to
	*s = span{uint32(from), uint32(len(d.text))}
	return isFirst && (isChecked || topic == TopicData || utf8.Valid(d.text[from:]))
}

func (d *Details) addNote(n *Note) {
	piece, s := bytes.TrimRight(n.piece[:], "\x00"), &d.spans[n.Topic-'a']
	if !utf8.Valid(piece) {
		piece = bytes.ToValidUTF8(piece, []byte("?"))
	}
	if end := uint32(len(d.text)); s.to != end { // the earlier pieces, if any, move to the end
		d.text, s.from = append(d.text, d.Text(n.Topic)...), end
	}
	d.text = append(d.text, piece...)
	s.to = uint32(len(d.text))
}

// decodeData undoes the base64 of notes.
func (d *Details) decodeData(event uint64) error {
	from := len(d.text)
	text, err := base64.StdEncoding.AppendDecode(d.text, d.Text(TopicData))
	if err != nil {
		return errDetails(event, "its data is not base64")
	}
	d.text, d.spans[TopicData-'a'] = text, span{uint32(from), uint32(len(text))}
	return nil
}
