package venues

import (
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/account"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

func all(t *testing.T) []File {
	t.Helper()
	files, err := Files()
	if err != nil || len(files) < 8 {
		t.Fatalf("%d files: %v", len(files), err)
	}
	return files
}

// instrument returns the terms of one instrument, with the limits around a settlement price.
func instrument(t *testing.T, venue, name, reference string) (order.Set, *order.Instrument) {
	t.Helper()
	for _, f := range all(t) {
		if f.Name != venue {
			continue
		}
		set, err := order.ParseSet(f.Text)
		if err != nil {
			t.Fatal(err)
		}
		for i := range set.Instruments {
			if terms := &set.Instruments[i]; terms.Symbol.String() == name {
				terms.LowerLimit, terms.UpperLimit = terms.LimitsAround(price(t, terms, reference))
				return set, terms
			}
		}
	}
	t.Fatalf("no %s of %s", name, venue)
	return order.Set{}, nil
}

func price(t *testing.T, terms *order.Instrument, s string) int64 {
	t.Helper()
	ticks, err := terms.ParsePrice(s)
	if err != nil {
		t.Fatal(err)
	}
	return ticks
}

func TestAllFilesAreUsable(t *testing.T) {
	for _, f := range all(t) {
		if _, err := order.ParseSet(f.Text); err != nil {
			t.Errorf("%s: %v", f.Name, err)
		}
		if !strings.Contains(f.Title, " ") || strings.HasPrefix(f.Title, "#") {
			t.Errorf("%s has the title %q", f.Name, f.Title)
		}
	}
}

// Daily limits that the venues have published.
func TestPublishedLimits(t *testing.T) {
	const zinc, shares = "https://tushare.pro/document/2?doc_id=368, 2025-02-13, when the limit was 7 %", "https://tushare.pro/document/2?doc_id=183, 2019-06-25"
	for _, e := range []struct {
		source, venue, name string
		width               uint16 // basis points, 0 for that of the file
		reference           string
		lower, upper        string
	}{
		{"http://www.dce.com.cn/dceapi/forward/publicweb/tradepara/dayTradPara, a2511 on 2025-10-13", "dce", "A", 0, "3958", "3721", "4195"},
		{zinc, "shfe", "ZN", 700, "23260", "21630", "24885"},
		{zinc, "shfe", "ZN", 700, "23160", "21535", "24780"},
		{zinc, "shfe", "ZN", 700, "23265", "21635", "24890"},
		{shares, "szse", "000001", 0, "13.69", "12.32", "15.06"},
		{shares, "szse", "000002", 0, "28.13", "25.32", "30.94"},
	} {
		_, terms := instrument(t, e.venue, e.name, e.reference)
		if e.width != 0 {
			terms.PriceLimit = e.width
			terms.LowerLimit, terms.UpperLimit = terms.LimitsAround(price(t, terms, e.reference))
		}
		if lower, upper := terms.FormatPrice(terms.LowerLimit), terms.FormatPrice(terms.UpperLimit); lower != e.lower || upper != e.upper {
			t.Errorf("%s around %s: %s to %s, by %s %s to %s", e.name, e.reference, lower, upper, e.source, e.lower, e.upper)
		}
	}
}

// A step is a fill, or a settlement if it has no volume. It lists the expected gain before fees, the fee, and the margin
// afterwards. Values that the source does not state are left out.
type step struct {
	side   record.Side
	offset record.Offset
	volume int64
	price  string
	gained string
	fee    string
	margin string
}

// Worked examples from public sources.
func TestWorkedExamples(t *testing.T) {
	const buy, sell, opens, closes, closesToday = record.Buy, record.Sell, record.Open, record.Close, record.CloseToday
	for _, e := range []struct {
		source, venue, name, reference string
		steps                          []step
	}{
		{"http://www.rich17.cn/lists7/36104022.htm asks for 156,400 yuan or so at a margin of 10 %: that of 12 % is 1.2 times as much", "cffex", "IC", "7818.6", []step{
			{buy, opens, 1, "7818.6", "0.00", "", "187646.40"},
		}},
		{"http://jhq8.cn/daan/2023/09/1825574.html", "cffex", "TF", "98.880", []step{
			{sell, opens, 10, "98.880", "0.00", "30.00", ""},
			{buy, closes, 10, "98.120", "76000.00", "", ""},
		}},
		{"https://66tiku.cn/166/518869.html", "shfe", "CU", "23100", []step{
			{buy, opens, 20, "23100", "0.00", "", ""},
			{sell, closesToday, 10, "23300", "10000.00", "", ""},
			{price: "23210", gained: "5500.00"},
		}},
		{"http://www.dce.com.cn/dceapi/forward/publicweb/tradepara/dayTradPara, a2511 on 2025-10-13", "dce", "A", "3958", []step{
			{buy, opens, 1, "3958", "0.00", "2.00", "2770.60"},
		}},
		{"https://tihaiku.com/congyezige/696440.html", "dce", "P", "5180", []step{
			{sell, opens, 20, "5180", "0.00", "", ""},
			{price: "5182", gained: "-400.00"},
			{buy, closes, 10, "5050", "13200.00", "", ""},
		}},
		{"http://dfrtw.com/banjiagongsi/88945.html", "czce", "CF", "14200", []step{
			{buy, opens, 10, "14200", "0.00", "", ""},
			{sell, closes, 10, "14250", "2500.00", "", ""},
		}},
		{"https://wodefinance.com/Futuresplatform/kncivvxnve.html says that a lot is worth 411,000 yuan: its margin is 16 % of that", "ine", "SC", "411.0", []step{
			{buy, opens, 1, "411.0", "0.00", "20.00", "65760.00"},
		}},
		{"https://www.bybit.com/en/help-center/article/Order-Cost-USDT-Contract", "bybit-futures", "BTCUSDT", "50000.0", []step{
			{buy, opens, 1000, "50000.0", "0.000000", "27.500000", "5000.000000"},
		}},
		{"http://refeshop.com/fanyong/futuojituan/2015/1112/277.html", "bybit-spot", "BTCUSDT", "40000.0", []step{
			{buy, opens, 500_000, "40000.0", "-20000.00000000", "", "0.00000000"},
			{sell, closes, 500_000, "40000.0", "20000.00000000", "20.00000000", "0.00000000"},
		}},
	} {
		set, terms := instrument(t, e.venue, e.name, e.reference)
		l := account.NewLedger()
		l.AddInstrument(terms)
		if _, err := l.Open(1); err != nil || !l.Deposit(0, order.MaxAmount/2) {
			t.Fatal(err)
		}
		a := l.Account(0)
		for n, s := range e.steps {
			before, at, fee := a.Balance, price(t, terms, s.price), int64(0)
			if s.volume == 0 {
				l.Settle(0, at)
			} else {
				o := &order.Order{Side: s.side, Offset: s.offset, Price: at, Volume: s.volume, Remaining: s.volume}
				l.Freeze(0, o)
				fee = l.Fee(0, o, false, at, s.volume)
				l.Fill(0, o, s.volume, at, s.volume, fee)
			}
			for _, c := range []struct {
				what, want string
				got        int64
			}{{"gain", s.gained, a.Balance - before + fee}, {"fee", s.fee, fee}, {"margin", s.margin, a.Margin}} {
				if got := set.FormatMoney(c.got); c.want != "" && got != c.want {
					t.Errorf("%s %s, step %d: %s %s, by %s %s", e.venue, e.name, n+1, c.what, got, e.source, c.want)
				}
			}
		}
	}
}

// 10 BTC at 8,000, from http://refeshop.com/fanyong/futuojituan/2015/1112/277.html.
func TestWhoRestsPaysLess(t *testing.T) {
	set, terms := instrument(t, "bybit-futures", "BTCUSDT", "8000.0")
	l := account.NewLedger()
	l.AddInstrument(terms)
	for maker, want := range map[bool]string{true: "16.000000", false: "44.000000"} {
		if got := set.FormatMoney(l.Fee(0, &order.Order{Side: record.Buy, Offset: record.Open}, maker, price(t, terms, "8000.0"), 10_000)); got != want {
			t.Errorf("the fee is %s, want %s, of a maker: %t", got, want, maker)
		}
	}
}
