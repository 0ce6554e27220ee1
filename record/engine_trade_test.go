package record

import (
	"math/rand/v2"
	"strings"
	"testing"
)

func TestATradeGivesItsNumbersBack(t *testing.T) {
	dice := rand.New(rand.NewPCG(1, 2))
	units := func() int64 { return dice.Int64N(numberUnitsMax+1) >> dice.IntN(64) }
	signed := func() int64 { return units() * int64(1-2*dice.IntN(2)) }
	fee := func() TradeFee {
		f := TradeFee{MinorUnits: signed() * int64(dice.IntN(2))}
		if asset := []string{"", "X", "BTC", "BTC", "usdt", "SEVENCH", "EIGHTCHR", "SIXTEEN-LETTERS."}[dice.IntN(8)]; asset != "" {
			f.Asset, f.Units, f.Decimals = MustSymbol(asset), signed()*9, uint8(dice.IntN(UnstatedDecimals+1))
		}
		return f
	}
	named := map[bool]int{}
	for range 20_000 {
		n := TradeNumbers{Price: Number{signed(), uint8(dice.IntN(13)), true}, Quantity: Number{units(), 0, true}, MakerFee: fee(), TakerFee: fee()}
		switch dice.IntN(3) {
		case 0:
			n.Unit = max(dice.Uint32(), 1)
		case 1:
			n.Quantity.Decimals, n.Lot = uint8(dice.IntN(13)), Number{1 + dice.Int64N(99_999_999), uint8(dice.IntN(13)), true}
		}
		var b EngineTrade
		hasAll := b.SetNumbers(&n)
		if !hasAll {
			n.MakerFee, n.TakerFee = TradeFee{MinorUnits: n.MakerFee.MinorUnits}, TradeFee{MinorUnits: n.TakerFee.MinorUnits}
		}
		if got := b.Numbers(); got != n || b.HasNamedFees() != (n.MakerFee.IsNamed() || n.TakerFee.IsNamed()) {
			t.Fatalf("got %+v, not %+v", got, n)
		}
		named[b.HasNamedFees()]++
	}
	if named[true] < 1000 || named[false] < 1000 {
		t.Errorf("the layouts were tried %v times", named)
	}
}

func TestUsualFeesFitTheirTrade(t *testing.T) {
	for _, fees := range [][2]TradeFee{
		{{0, MustSymbol("BTC"), 12_345_678, 8}, {0, MustSymbol("FDUSD"), 1234_56789012, 8}},
		{{0, MustSymbol("ETH"), 1_234_567_890_123_456, 18}, {0, MustSymbol("ETH"), 2_234_567_890_123_456, 18}},
		{{1234, MustSymbol("USD"), 12_3400, 4}, {-567, MustSymbol("USD"), -5_6700, 4}},
	} {
		n := TradeNumbers{Price: Number{104_321_25, 2, true}, Quantity: Number{1_23456789, 8, true}, MakerFee: fees[0], TakerFee: fees[1]}
		if !new(EngineTrade).SetNumbers(&n) {
			t.Errorf("%+v need records of their own", fees)
		}
	}
}

func TestAnyBodyOfATradeCanBeRead(t *testing.T) {
	bytes := rand.NewChaCha8([32]byte{1})
	for range 2000 {
		r := Record{Header: Header{Type: TypeEngineTrade}}
		_, _ = bytes.Read(r.Body[:])
		r.EngineTrade().numbers[layoutAt] = withNamedFees
		if earlier := r.InEarlierForm(); earlier.TradeExecuted().TakerAccount != r.EngineTrade().TakerAccount || len(r.Fields()) == 0 {
			t.Fatalf("%x", r.Body)
		}
	}
}

func TestOnlyFivePlainUUIDsShareARecord(t *testing.T) {
	const id = "0192f3a4-5b6c-7d8e-9fa0-b1c2d3e4f506"
	for _, c := range []struct {
		event   Type
		last    string
		records int
	}{{TypeEngineTrade, id, 1}, {TypeTradeExecuted, id, 2}, {TypeEngineBust, strings.ToUpper(id), 2}, {TypeEngineTrade, "sixteen letters.", 2}} {
		texts := [tradeTexts]string{"1" + id[1:], "2" + id[1:], "3" + id[1:], "4" + id[1:], c.last}
		var p Packer
		for i, text := range texts {
			p.Add(packedTopics[i], text)
		}
		var pieces []*Record
		for distance := 1; p.HasPiece(); distance++ {
			r := &Record{Header: Header{Type: p.NextType(c.event, distance), GlobalSeq: uint64(distance)}}
			p.TakeNext(r, distance)
			pieces = append(pieces, r)
		}
		var d Details
		if err := d.Read(0, pieces); err != nil || len(pieces) != c.records {
			t.Fatalf("%+v: %d records, %v", c, len(pieces), err)
		}
		for i, text := range texts {
			if got := string(d.Text(packedTopics[i])); got != text {
				t.Errorf("%+v: text %d is %q", c, i, got)
			}
		}
	}
}
