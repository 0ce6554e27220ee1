package record

import (
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"
)

const packedEvent = 1000

// packTexts returns the pieces of an event that has no other details.
func packTexts(order []Topic, texts map[Topic]string) (pieces []*Record) {
	var p Packer
	for _, topic := range order {
		p.Add(topic, texts[topic])
	}
	for p.HasPiece() {
		r := &Record{Header: Header{Version: Version, Type: TypePackedTexts, GlobalSeq: packedEvent + 1 + uint64(len(pieces))}}
		pieces = append(pieces, r)
		p.Take(r.PackedTexts(), len(pieces))
	}
	return pieces
}

func noteTexts(order []Topic, texts map[Topic]string) (notes []*Record) {
	for _, topic := range order {
		text := texts[topic]
		if topic == TopicData {
			text = base64.StdEncoding.EncodeToString([]byte(text))
		}
		for text != "" {
			r := &Record{Header: Header{Version: Version, Type: TypeOrderNamed, GlobalSeq: packedEvent + 1 + uint64(len(notes))}}
			notes = append(notes, r)
			r.Note().Topic, r.Note().Before = topic, uint32(len(notes))
			text = text[r.Note().SetPiece(text):]
		}
	}
	return notes
}

func textsOf(d *Details) map[Topic]string {
	texts := make(map[Topic]string)
	for topic := Topic('a'); topic.OfEvent(); topic++ {
		if text := d.Text(topic); len(text) > 0 {
			texts[topic] = string(text)
		}
	}
	return texts
}

// randomText is often a UUID in some spelling, or almost one.
func randomText(rng *rand.Rand, topic Topic) string {
	id := fmt.Sprintf("%08x-%04x-%04x-%04x-%012x", rng.Uint32(), rng.IntN(1<<16), rng.IntN(1<<16), rng.IntN(1<<16), rng.Int64N(1<<48))
	if rng.IntN(2) == 0 {
		id = strings.ToUpper(id)
	}
	if rng.IntN(2) == 0 {
		id = strings.ReplaceAll(id, "-", "")
	}
	switch rng.IntN(4) {
	case 0:
		return id
	case 1:
		at := rng.IntN(len(id))
		return id[:at] + []string{"", "-", "a", "F", "7", "g", " ", "é", "{", "aa"}[rng.IntN(10)] + id[at+1:]
	}
	if topic == TopicData {
		data := make([]byte, 1+rng.IntN(PackedTextMax))
		for i := range data {
			data[i] = byte(rng.IntN(256) * rng.IntN(2))
		}
		return string(data)
	}
	letters := make([]rune, 1+rng.IntN(25))
	for i := range letters {
		letters[i] = []rune("az09-_ é以😀")[rng.IntN(10)]
	}
	return string(letters)
}

func randomTexts(rng *rand.Rand) (order []Topic, texts map[Topic]string) {
	texts = make(map[Topic]string)
	for _, i := range rng.Perm(len(packedTopics))[:1+rng.IntN(len(packedTopics))] {
		order = append(order, packedTopics[i])
		texts[packedTopics[i]] = randomText(rng, packedTopics[i])
	}
	return order, texts
}

func TestTextsComeBackFromPiecesAndFromNotes(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	var d Details
	for range 5000 {
		order, want := randomTexts(rng)
		for _, records := range [][]*Record{packTexts(order, want), noteTexts(order, want)} {
			if err := d.Read(packedEvent, records); err != nil {
				t.Fatalf("%q as %s: %v", want, records[0].Type, err)
			}
			if got := textsOf(&d); !maps.Equal(got, want) {
				t.Fatalf("as %s: got %q, want %q", records[0].Type, got, want)
			}
		}
	}
}

func TestATradeWithUUIDsAndNamedAccountsTakesOnePiece(t *testing.T) {
	const id = "0192f3a4-5b6c-7d8e-9fa0-b1c2d3e4f506"
	texts := map[Topic]string{
		TopicTradeText: id, TopicMakerOrderText: strings.ToUpper(id), TopicTakerOrderText: strings.ReplaceAll(id, "-", ""),
		TopicMakerAccountText: "user-0000123", TopicTakerAccountText: "user-0000456",
	}
	if n := len(packTexts(packedTopics[:5], texts)); n != 1 {
		t.Errorf("%d pieces", n)
	}
}

func TestAChangedByteInAPieceIsAnError(t *testing.T) {
	pieces := packTexts([]Topic{TopicTradeText, TopicData}, map[Topic]string{
		TopicTradeText: "0192f3a4-5b6c-7d8e-9fa0-b1c2d3e4f506", TopicData: strings.Repeat("data", 20),
	})
	var d Details
	for n, r := range pieces {
		for at := range r.Body {
			for change := 1; change < 256; change++ {
				r.Body[at] ^= byte(change)
				if err := d.Read(packedEvent, pieces); !errors.Is(err, ErrCorrupt) {
					t.Fatalf("piece %d, byte %d changed by %#x: %v, with %q", n, at, change, err, textsOf(&d))
				}
				r.Body[at] ^= byte(change)
			}
		}
	}
}

func TestAMissingOrRepeatedPieceIsAnError(t *testing.T) {
	pieces := packTexts([]Topic{TopicData}, map[Topic]string{TopicData: strings.Repeat("x", PackedTextMax)})
	var d Details
	for i := range pieces {
		for _, damaged := range [][]*Record{slices.Delete(slices.Clone(pieces), i, i+1), slices.Insert(slices.Clone(pieces), i, pieces[i])} {
			if err := d.Read(packedEvent, damaged); !errors.Is(err, ErrCorrupt) {
				t.Errorf("%d pieces, at %d: %v, with %q", len(damaged), i, err, textsOf(&d))
			}
		}
	}
}

func TestALaterTagIsNoDamage(t *testing.T) {
	for name, packed := range map[string][]byte{
		"length":         {shortTextMax + 1, 'a'},
		"topic":          {tagTopic + byte(len(packedTopics)), 1, 'a'},
		"topic in order": {tagTopic + byte(len(packedTopics)) - 1, 1, 'a', 1, 'b'},
		"form of a UUID": {tagUUID + byte(uuidForms), 1},
	} {
		r := &Record{Header: Header{Type: TypePackedTexts, GlobalSeq: packedEvent + 1}}
		(&Packer{packed: packed}).Take(r.PackedTexts(), 1)
		if err := new(Details).Read(packedEvent, []*Record{r}); !errors.Is(err, ErrVersion) || errors.Is(err, ErrCorrupt) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// FuzzPackedTexts takes the input as a text, and as packed bytes with right checksums.
func FuzzPackedTexts(f *testing.F) {
	rng := rand.New(rand.NewPCG(3, 4))
	for range 20 {
		f.Add([]byte(randomText(rng, TopicOrderText)))
		f.Add(packTexts(randomTexts(rng))[0].PackedTexts().piece[:])
	}
	f.Fuzz(func(t *testing.T, input []byte) {
		if len(input) == 0 || len(input) > PackedTextMax {
			return
		}
		var d Details
		want := map[Topic]string{TopicData: string(input)}
		if err := d.Read(packedEvent, packTexts([]Topic{TopicData}, want)); err != nil || !maps.Equal(textsOf(&d), want) {
			t.Fatalf("%q comes back as %q, %v", input, textsOf(&d), err)
		}
		var pieces []*Record
		for p := (Packer{packed: input}); p.HasPiece(); {
			r := &Record{Header: Header{Type: TypePackedTexts, GlobalSeq: packedEvent + 1 + uint64(len(pieces))}}
			pieces = append(pieces, r)
			p.Take(r.PackedTexts(), len(pieces))
		}
		err := d.Read(packedEvent, pieces)
		if err != nil && errors.Is(err, ErrCorrupt) == errors.Is(err, ErrVersion) {
			t.Fatal(err)
		}
		for topic, text := range textsOf(&d) {
			if isValid := topic == TopicData || utf8.ValidString(text); err == nil && !isValid {
				t.Errorf("topic %c has the text %q", topic, text)
			}
		}
	})
}
