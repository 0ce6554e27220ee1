package feed

// This file lets a filter find what is named by a text: an account that has a number too, and a name with a comma.

import (
	"context"
	"iter"
	"unsafe"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/catalog"
)

// accountTexts has the accounts of a filter that may be texts. Its maps are nil if there are none.
type accountTexts struct {
	ids  map[uint64]bool // by record.TextID
	keys map[uint64]bool // of their labels
}

func labelOfAccount(text uint64) catalog.Label {
	return catalog.Label{Kind: catalog.AccountID, Claim: catalog.HasNumber, Text: text}
}

// addText lets the account with a record.TextID pass.
func (s *selection) addText(id uint64) {
	if s.texts.ids == nil {
		s.texts = accountTexts{make(map[uint64]bool), make(map[uint64]bool)}
	}
	s.accounts[id], s.texts.ids[id], s.texts.keys[labelOfAccount(id).Key()] = true, true, true
}

// findNumbers lets the numbers pass that the catalog has for the filter's texts.
func (s *selection) findNumbers(ctx context.Context) error {
	if s.texts.ids == nil {
		return nil
	}
	_, areGiven, err := s.units.findLabel(ctx, catalog.Label{Kind: catalog.AccountID, Claim: catalog.AreGiven})
	if err != nil || !areGiven {
		return err
	}
	for id := range s.texts.ids {
		number, isStated, err := s.units.findLabel(ctx, labelOfAccount(id))
		if err != nil {
			return err
		}
		if isStated {
			s.accounts[number] = true
		}
	}
	return nil
}

func (s Source) findLabel(ctx context.Context, l catalog.Label) (number uint64, isStated bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, answerWait)
	defer cancel()
	return catalog.FindLabel(ctx, s.Storage, l)
}

// accountOrText is account for an id that may be a record.TextID, and so may stand for another number.
func (s *sight) accountOrText(ctx context.Context, id uint64, isText bool) (bool, error) {
	own, err := s.account(ctx, id)
	if own || err != nil || !isText {
		return own, err
	}
	number, _, err := s.findLabel(ctx, labelOfAccount(id))
	if err != nil {
		return false, err
	}
	return s.account(ctx, number)
}

// learnNumber is findNumbers for a label that passes.
func (s *selection) learnNumber(r *record.Record) {
	if r.IsNote() && s.texts.keys[r.Note().Account] {
		_, value, _ := catalog.OwnerOf(r)
		s.accounts[catalog.LabelNumber(value)] = true
	}
}

// namesText reports whether the first record's event has one of the filter's texts, whatever number it has. The catalog lacks the
// labels of v0.8 and earlier, and all but the first number of a text.
func (s *selection) namesText(rs []*record.Record) bool {
	if s.texts.ids == nil || s.units.foreign == nil {
		return false
	}
	if err := s.details.Read(rs[0].GlobalSeq, rs[1:]); err != nil {
		return true // the conversion reports the damage
	}
	for _, topic := range [...]record.Topic{record.TopicAccountText, record.TopicMakerAccountText, record.TopicTakerAccountText} {
		text := s.details.Text(topic)
		if len(text) > 0 && s.texts.ids[record.TextID(unsafe.String(&text[0], len(text)))] {
			return true
		}
	}
	return false
}

// textBytesMax is the most bytes of a textual id. No name has more.
const textBytesMax = 100

// withCommas yields each name that neighbouring values make with commas between them. A URL or a flag has split such a name.
func withCommas(values []string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for i, name := range values {
			for _, next := range values[i+1:] {
				name += "," + next
				if len(name) > textBytesMax {
					break
				}
				if !yield(name) {
					return
				}
			}
		}
	}
}
