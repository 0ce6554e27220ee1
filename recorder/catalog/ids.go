package catalog

import (
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/clientid"
)

// ID is an id as an event has it. Text is a record.TextID, or 0 if the event has only the number.
type ID struct {
	Kind         IDKind
	Number, Text uint64
}

// IsAlone reports whether the event has given only a text.
func (id ID) IsAlone() bool { return id.Number == id.Text }

// IDReader finds the ids that have a text. The zero value is ready.
type IDReader struct {
	IDs []ID // of all that was read

	details record.Details
}

// Read adds the ids of the events among some records, each of which is followed by its details.
func (p *IDReader) Read(rs []*record.Record) error {
	for i, r := range rs {
		switch {
		case r.Back() != 0, r.IsNote():
		case r.Type == record.TypeOrderNamed:
			p.addClient(r.OrderNamed().ClientOrderID, r.OrderNamed().Text())
		default:
			if err := p.details.Read(r.GlobalSeq, rs[i+1:]); err != nil {
				return err
			}
			p.addEvent(r)
		}
	}
	return nil
}

func (p *IDReader) addEvent(r *record.Record) {
	switch trade, order := r.TradeExecuted(), r.OrderInsert(); {
	case r.Type.IsTradeOrBust():
		p.add(TradeID, trade.TradeID, record.TopicTradeText)
		p.add(OrderID, trade.MakerOrderID, record.TopicMakerOrderText)
		p.add(OrderID, trade.TakerOrderID, record.TopicTakerOrderText)
		p.add(AccountID, trade.MakerAccount, record.TopicMakerAccountText)
		p.add(AccountID, trade.TakerAccount, record.TopicTakerAccountText)
	case r.Type.IsAssetEntry():
		p.add(AccountID, r.AssetEntry().Account, record.TopicAccountText)
		p.add(ReferenceID, r.AssetEntry().Reference, record.TopicReferenceText)
	case r.Type == record.TypeAccountOpened, r.Type == record.TypeAccountUpdate:
		p.add(AccountID, r.AccountOpened().Account, record.TopicAccountText)
	default: // only the events of orders have these texts, and all have their ids at the same offsets
		p.add(OrderID, order.OrderID, record.TopicOrderText)
		p.add(AccountID, order.Account, record.TopicAccountText)
		p.addClient(order.ClientOrderID, string(p.details.Text(record.TopicClientOrderText)))
	}
}

func (p *IDReader) add(kind IDKind, number uint64, topic record.Topic) {
	if text := p.details.Text(topic); len(text) > 0 {
		p.IDs = append(p.IDs, ID{kind, number, record.TextID(string(text))})
	}
}

// addClient gives a text alone its record.TextID, in place of the number that is stored for it.
func (p *IDReader) addClient(number uint64, text string) {
	if text == "" {
		return
	}
	id := ID{ClientOrderID, number, record.TextID(text)}
	if derived, _ := clientid.Of(text); number == derived {
		id.Number = id.Text
	}
	p.IDs = append(p.IDs, id)
}
