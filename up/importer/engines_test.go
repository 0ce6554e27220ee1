package importer

import (
	"testing"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/up/tradefile"
)

func TestWhichCopiesContradictAnEnginesTrade(t *testing.T) {
	numbered, named := []string{"", "", "7", "8"}, []string{"al", "bo", "7", "8"}
	for _, c := range []struct {
		engine       []string
		side         record.Side
		maker, taker string
		want         bool
	}{
		{numbered, record.Buy, "7", "8", false},
		{numbered, 0, "8", "", false},
		{numbered, 0, "7", "", true},
		{numbered, record.Buy, "8", "7", true},
		{[]string{"", "", "", "8"}, record.Buy, "7", "80", true},
		{numbered, record.Buy, "al", "bo", false},
		{numbered, record.Sell, "7", "8", true},
		{numbered, record.Buy, "7", "80", true},
		{named, record.Buy, "al", "8", false},
		{named, record.Buy, "cy", "8", true},
	} {
		var live liveMarket
		live.add(tradefile.Trade{ID: "1", Side: record.Buy}, "", c.engine[:2], c.engine[2:])
		parties := tradefile.Pack(tradefile.Party{Account: c.maker}, tradefile.Party{Account: c.taker}, c.side == 0, "") // without a side, the buyer and the seller
		live.compare(row{Trade: tradefile.Trade{ID: "1", Side: c.side, Details: parties}})
		if got := live.differs != nil; got != c.want {
			t.Errorf("%+v: %t", c, got)
		}
	}
}
