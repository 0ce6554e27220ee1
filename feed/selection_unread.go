package feed

// Until a writer has read the events of v0.8, the catalog lacks their labels. An event that has an account in another form
// than the filter may then be one of the filter's. The stream waits before it.

import (
	"context"
	"errors"

	"github.com/countinghouse/countinghouse/record"
)

// accountForms says whether some accounts are numbers, and whether some are texts.
type accountForms struct{ hasNumber, hasText bool }

func (f *accountForms) add(account uint64) {
	f.hasText = f.hasText || record.IsHash(account)
	f.hasNumber = f.hasNumber || account != 0 && !record.IsHash(account)
}

var errLabelsUnread = errors.New("accounts: an event may name one of them in another form, and " + causes[labelsUnread] +
	": upgrade the writer and wait for it, or follow without this filter")

// hasAccount is namesAccount, but fails while the answer depends on a label that the catalog may lack.
func (s *selection) hasAccount(ctx context.Context, rs []*record.Record) (bool, error) {
	if s.namesAccount(rs) {
		return true, nil
	}
	if s.hasAllTwins || s.units.foreign == nil || !s.mayNameTwin(rs) {
		return false, nil
	}
	isComplete, err := s.units.readCompleteness(ctx)
	if err != nil {
		return false, err
	}
	if !isComplete && !s.units.isOfImports() {
		return false, errLabelsUnread
	}
	s.hasAllTwins = true
	err = s.addTwins(ctx)
	return s.namesAccount(rs), err
}

// mayNameTwin reports whether the first record's event gives an account only in a form that one of the filter's lacks.
func (s *selection) mayNameTwin(rs []*record.Record) bool {
	r := rs[0]
	if r.Type.IsTradeOrBust() {
		trade := r.TradeExecuted()
		return s.mayBeTwin(rs, trade.MakerAccount, record.TopicMakerAccountText) || s.mayBeTwin(rs, trade.TakerAccount, record.TopicTakerAccountText)
	}
	return s.mayBeTwin(rs, accountOf(r), record.TopicAccountText)
}

func (s *selection) mayBeTwin(rs []*record.Record, account uint64, topic record.Topic) bool {
	var stored accountForms
	stored.add(account)
	mayBeTheirText, mayBeTheirNumber := stored.hasText && s.given.hasNumber, stored.hasNumber && s.given.hasText
	if !mayBeTheirText && !mayBeTheirNumber {
		return false
	}
	if err := s.details.Read(rs[0].GlobalSeq, rs[1:]); err != nil {
		return true
	}
	text := s.details.Text(topic)
	if mayBeTheirNumber {
		return len(text) == 0
	}
	return len(text) > 0 && record.TextID(string(text)) == account
}
