package feed

import (
	"context"
	"testing"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/record"
)

func TestAnImportedSideIsFoundOnlyWhereTheEngineHasNoOther(t *testing.T) {
	const buy = feedpb.Side_SIDE_BUY
	byAccount, byOrder := Question{Lookup: Fills, ID: 1}, Question{Lookup: OrderEvents, ID: 10}
	for name, c := range map[string]struct {
		q             Question
		imported, own *feedpb.Trade // the question finds the imported maker
		isFound       bool
	}{
		"the engine has no account":  {byAccount, &feedpb.Trade{MakerAccount: 1}, &feedpb.Trade{TakerAccount: 2}, true},
		"it has another account":     {byAccount, &feedpb.Trade{MakerAccount: 1}, &feedpb.Trade{MakerAccount: 2}, false},
		"it has the other role":      {byAccount, &feedpb.Trade{MakerAccount: 1}, &feedpb.Trade{TakerAccount: 1}, false},
		"it has the other's role":    {byAccount, &feedpb.Trade{MakerAccount: 1, TakerAccount: 2}, &feedpb.Trade{MakerAccount: 2}, true},
		"it has half a self-trade":   {byAccount, &feedpb.Trade{MakerAccount: 1, TakerAccount: 1}, &feedpb.Trade{TakerAccount: 1}, true},
		"its taker is another buyer": {byAccount, &feedpb.Trade{MakerAccount: 1, NoTaker: true}, &feedpb.Trade{TakerAccount: 2, TakerSide: buy}, false},
		"it has no order":            {byOrder, &feedpb.Trade{MakerAccount: 1, MakerOrderId: 10}, &feedpb.Trade{MakerAccount: 1}, true},
		"it has another order":       {byOrder, &feedpb.Trade{MakerOrderId: 10}, &feedpb.Trade{MakerOrderId: 20}, false},
		"the order is another's":     {byOrder, &feedpb.Trade{MakerAccount: 1, MakerOrderId: 10}, &feedpb.Trade{MakerAccount: 2}, false},
		"a number may mean the text": {
			byOrder, &feedpb.Trade{MakerAccount: record.TextID("al"), MakerAccountText: "al", MakerOrderId: 10}, &feedpb.Trade{MakerAccount: 2}, true,
		},
		"the number has another text": {
			byOrder, &feedpb.Trade{MakerAccount: record.TextID("al"), MakerAccountText: "al", MakerOrderId: 10}, &feedpb.Trade{MakerAccount: 2, MakerAccountText: "bo"}, false,
		},
	} {
		copyOf := func(trade *feedpb.Trade) origin {
			trade.TradeId = 1
			return &traded{trades: []*feedpb.Event{{GlobalSeq: 1, Time: 17e17, Instrument: "A", Body: &feedpb.Event_Trade{Trade: trade}}}}
		}
		history, engine := copyOf(c.imported).(searchable), copyOf(c.own).(searchable)
		found, err := history.sheet(t.Context(), Viewer{All: true}, &Question{Lookup: Fills}, newest)
		if err == nil {
			err = markTradesOf(t.Context(), history, engine, &c.q, found.entries)
		}
		if err != nil || found.entries[0].isLeftOut == c.isFound {
			t.Errorf("%s: it should be found: %t; %v", name, c.isFound, err)
		}
	}
}

func TestAnotherVenuesSaleIsNotTheEnginesPurchase(t *testing.T) {
	for side, isFound := range map[feedpb.Side]bool{0: false, feedpb.Side_SIDE_BUY: false, feedpb.Side_SIDE_SELL: true} {
		history, engine, q := tradesOf(t, "A,1,5,1"), tradesOf(t, "A,1,5,1"), &Question{Lookup: Trades, Instrument: "A"}
		history.trades[0].GetTrade().TakerSide, engine.trades[0].GetTrade().TakerSide = side, feedpb.Side_SIDE_BUY
		found, err := history.sheet(t.Context(), Viewer{All: true}, q, newest)
		if err == nil {
			err = markTradesOf(t.Context(), history, engine, q, found.entries)
		}
		if err != nil || found.entries[0].isLeftOut == isFound {
			t.Errorf("with the side %v, it should be found: %t; %v", side, isFound, err)
		}
	}
}

// busted is a cluster whose trades were all undone.
type busted struct{ *traded }

func (c busted) sheet(ctx context.Context, v Viewer, q *Question, before rank) (*sheet, error) {
	found, err := c.traded.sheet(ctx, v, q, before)
	for i := range found.entries {
		found.entries[i].found.Bust = &feedpb.Event{GlobalSeq: 9}
	}
	return found, err
}

func TestAnImportedSideHasTheBustOfTheEnginesCopy(t *testing.T) {
	history, engine, q := tradesOf(t, "A,1,5,1"), tradesOf(t, "A,1,5,1"), &Question{Lookup: Fills, ID: 1}
	engine.trades[0].GetTrade().MakerAccount = 0
	found, err := history.sheet(t.Context(), Viewer{All: true}, q, newest)
	if err == nil {
		err = markTradesOf(t.Context(), history, busted{engine}, q, found.entries)
	}
	if e := found.entries[0]; err != nil || e.isLeftOut || e.found.Bust.GetGlobalSeq() != 9 {
		t.Errorf("%+v, %v", e, err)
	}
}
