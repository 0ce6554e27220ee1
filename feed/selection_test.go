package feed

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/catalog"
)

var abc = record.MustSymbol("ABC")

// noted returns a transaction of notes and further records.
func noted(notes []record.Note, account uint64, rest ...*record.Record) (rs []*record.Record) {
	for i, n := range notes {
		n.Type, n.Account, n.Before, n.After = record.TypeOrderNamed, account, uint32(i), uint32(len(notes)+len(rest)-i-1)
		rs = append(rs, new(record.Record))
		*rs[i].Note() = n
	}
	rs = append(rs, rest...)
	for i, r := range rs {
		r.GlobalSeq, r.Instrument = uint64(10+i), abc
	}
	return rs
}

func TestWhoGetsCorrectionsActsAndRejections(t *testing.T) {
	var busted, adjusted record.Record
	*busted.TradeExecuted() = record.TradeExecuted{TradeID: 5, Price: 9, MakerAccount: 1, TakerAccount: 2, MakerFee: 3, TakerFee: 4}
	*adjusted.CashAdjusted() = record.CashAdjusted{Account: 1, Amount: -5, Balance: 100, Counterparty: 2}
	busted.Type, adjusted.Type = record.TypeTradeBusted, record.TypeCashAdjusted
	signature := (&record.Act{Author: "desk", Reason: "a\nb"}).Notes()
	bust, adjustment, alone := noted(signature, 0, &busted), noted(nil, 0, &adjusted), noted(signature, 0)
	name := strings.Repeat("é ", 18)
	notes := record.AppendNotes(nil, record.TopicRejection, (&record.Rejection{Request: "submit", Cause: "halted", Account: 1, ClientOrderText: name}).String())
	own, foreign, rejected := noted(notes, 1), noted(notes, 0), fmt.Sprintf("rejection request=submit cause=halted account=1 client_order_text=%q", name)
	const (
		everybody = 0
		ends      = "the stream ends"
		act       = ` author="desk" reason="a\nb"`
		wholeBust = "bust trade_id=5 price=9 maker_account=1 maker_fee=0.03 taker_account=2 taker_fee=0.04 currency=CNY"
		ownPart   = "adjustment account=1 asset=CNY amount=-0.05 balance=1.00"
	)
	for i, c := range []struct {
		rs          []*record.Record
		sees        uint64 // an account
		types       string
		corrections bool
		want        string
	}{
		{bust, everybody, "", false, ends},
		{bust, everybody, "trade", false, ends},
		{bust, everybody, "trade adjustment", false, ends},
		{bust, everybody, "order", false, ""},
		{bust, everybody, "order", true, ""},
		{bust, everybody, "trade", true, wholeBust + act},
		{bust, everybody, "bust", false, wholeBust + act},
		{bust[1:], everybody, "", true, wholeBust},
		{bust, 2, "", true, "bust trade_id=5 price=9 taker_account=2 taker_fee=0.04 currency=CNY"},
		{bust, 2, "", false, ends},
		{bust, 3, "", false, ""},
		{adjustment, everybody, "withdrawal", false, ends},
		{adjustment, everybody, "trade", false, ""},
		{adjustment, everybody, "deposit", true, ownPart + " counterparty=2"},
		{adjustment, 1, "", true, ownPart},
		{adjustment, 2, "", true, ""},
		{alone, everybody, "act", false, "act" + act + act},
		{alone, 1, "", false, ""},
		{bust, everybody, "act", false, ""},
		{own, 1, "", false, rejected},
		{own, 2, "", false, ""},
		{own, everybody, "order", false, ""},
		{own[1:], everybody, "", false, ""},
		{foreign, 1, "", false, ""},
		{foreign, everybody, "rejection", false, rejected},
	} {
		s, err := Source{}.selection(t.Context(), Viewer{All: c.sees == everybody}, &feedpb.FollowRequest{Types: strings.Fields(c.types), Corrections: c.corrections})
		if err != nil {
			t.Fatal(err)
		}
		s.units.scales[abc], s.units.currency = &scale{tick: 1}, catalog.NewAsset("CNY", 2)
		s.sight.since = map[uint64]uint64{1: never, 2: never}
		s.sight.since[c.sees] = 0
		tx, err := s.transaction(t.Context(), c.rs)
		got := ""
		for _, e := range tx.GetEvents() {
			if got += e.Type + Fields(e); tx.Act != nil {
				got += ActFields(tx.Act)
			}
		}
		if status.Code(err) == codes.FailedPrecondition {
			got, err = ends, nil
		}
		if got != c.want || err != nil {
			t.Errorf("case %d: %q, %v, want %q", i, got, err, c.want)
		}
	}
}
