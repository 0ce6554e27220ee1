package record

import (
	"encoding/json"
	"errors"
	"maps"
	"strings"
	"testing"
)

// taggedPieces returns the pieces of the event with the global sequence number 1.
func taggedPieces(p *Packer) (pieces []*Record) {
	for p.HasPiece() {
		r := &Record{Header: Header{Type: TypeTaggedTexts, GlobalSeq: uint64(len(pieces) + 2)}}
		pieces = append(pieces, r)
		p.TakeTagged(r.TaggedTexts(), len(pieces))
	}
	return pieces
}

func TestAReaderSkipsATopicThatItDoesNotKnow(t *testing.T) {
	want := map[string]string{"a": "", "é\"": "\x00\n\\" + strings.Repeat("x", 4000)}
	var p Packer
	p.Add(TopicTradeText, "t-1")
	p.AddTagged('y', "\xff\x00")
	p.AddTagged(200, strings.Repeat("\x00", 1000))
	p.Add(TopicMakerOrderText, "m-1")
	p.AddTagged(TopicFields, string(MakeOwnFields(want)))
	pieces := taggedPieces(&p)

	var d Details
	if err := d.Read(1, pieces); err != nil {
		t.Fatal(err)
	}
	var got map[string]string
	if err := json.Unmarshal(d.Fields().AppendJSON(nil), &got); err != nil || !maps.Equal(got, want) {
		t.Errorf("the fields are %.80s: %v", d.Fields(), err)
	}
	if texts := string(d.Text(TopicTradeText)) + string(d.Text('y')) + string(d.Text(TopicMakerOrderText)); texts != "t-1m-1" {
		t.Errorf("the texts are %q", texts)
	}

	cut := d.Read(1, pieces[:len(pieces)-1])
	pieces[3].Body[40] ^= 1
	if changed := d.Read(1, pieces); !errors.Is(cut, ErrCorrupt) || !errors.Is(changed, ErrCorrupt) {
		t.Errorf("without the last piece: %v; with a changed bit: %v", cut, changed)
	}
}

func TestOwnFieldsThatNoMapGivesAreRefused(t *testing.T) {
	for _, f := range []OwnFields{`{"a":"b"}`, "\x01a", "\x01b\x00\x01a\x00", "\x01a\x00\x01a\x00", "\x01a\x01\xff", "\x00\x00", "\xff\xff\xff\xff\xff\xff"} {
		if f.Check() == nil {
			t.Errorf("%q passes", string(f))
		}
	}
}

func TestAQuantityInLots(t *testing.T) {
	for _, c := range []struct {
		quantity, lot Number
		want          int64 // -1 for none
	}{
		{Number{25, 2, true}, Number{1, 3, true}, 250},
		{Number{0, 0, true}, Number{1, 3, true}, 0},
		{Number{300, 0, true}, Number{100, 0, true}, 3},
		{Number{3, 1, true}, Number{1, 0, true}, -1},
		{Number{3, 1, true}, Number{2, 1, true}, -1},
		{Number{1e6, 0, true}, Number{1, 12, true}, -1},
		{Number{1e17, 0, true}, Number{1, 12, true}, -1},
		{Number{-1, 0, true}, Number{1, 0, true}, -1},
		{Number{1, 0, true}, Number{}, -1},
		{Number{}, Number{1, 0, true}, -1},
	} {
		if got, isWhole := c.quantity.Lots(c.lot); got != max(c.want, 0) || isWhole != (c.want >= 0) {
			t.Errorf("%s in lots of %s: %d, %t", c.quantity, c.lot, got, isWhole)
		}
	}
}
