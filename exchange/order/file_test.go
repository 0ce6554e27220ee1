package order

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/record"
)

func TestDefaultSet(t *testing.T) {
	set, err := DefaultSet()
	if err != nil {
		t.Fatal(err)
	}
	if set.Currency != "CNY" || set.Decimals != 2 || len(set.Instruments) != 3 {
		t.Fatalf("%+v", set)
	}
	for name, want := range map[string]struct{ tickValue, positionLimit int64 }{
		"IF2501": {6000, 5000}, "IC2501": {4000, 1200}, "IH2501": {6000, 1200},
	} {
		in := defaultInstrument(t, name)
		if in.TickValue != want.tickValue || in.PositionLimit != want.positionLimit || in.LongMargin != 120_000 || in.FeeOpen != record.MakeFee(23_000, 0) || in.FeeCloseToday != record.MakeFee(230_000, 0) || in.MaxOrderVolume != 20 {
			t.Errorf("%s: %+v", name, in)
		}
	}
}

func TestFileTakesTheNumbersOfYAML(t *testing.T) {
	want, _ := DefaultSet()
	spell := strings.NewReplacer(`"0.01"`, ".01", `"0.000023"`, "2.3e-5", `"300"`, "+300.", `"3921.4"`, "3_921.4", `"0.2"`, "2E-1")
	if got, err := ParseSet([]byte(spell.Replace(string(defaultFile)))); err != nil || !reflect.DeepEqual(got.Instruments, want.Instruments) {
		t.Errorf("%+v, %v", got, err)
	}
}

func TestLoadSet(t *testing.T) {
	path := filepath.Join(t.TempDir(), "instruments.yaml")
	if _, err := LoadSet(path); !errors.Is(err, os.ErrNotExist) || !errors.Is(err, ErrFile) {
		t.Errorf("missing file: %v", err)
	}
	if err := os.WriteFile(path, defaultFile, 0o600); err != nil {
		t.Fatal(err)
	}
	if set, err := LoadSet(path); err != nil || len(set.Instruments) != 3 {
		t.Errorf("%+v, %v", set, err)
	}
	if err := os.WriteFile(path, make([]byte, maxFileBytes+1), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := LoadSet(path); !errors.Is(err, ErrFile) {
		t.Errorf("huge file: %v", err)
	}
}

func TestFeesByLot(t *testing.T) {
	text := strings.Replace(string(defaultFile), `{per: turnover, open: "0.000023", close: "0.000023", close_today: "0.00023"}`,
		`{per: lot, open: "1.5", close: "2", close_today: "0"}`, 1)
	set, err := ParseSet([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	in := set.Instruments[0]
	if in.FeeOpen != record.MakeFee(0, 150) || in.FeeClose != record.MakeFee(0, 200) || in.FeeCloseToday != 0 {
		t.Errorf("%+v", in)
	}
}

// Brokers charge a share of the turnover and an amount for each lot, such as those that
// OpenCTP's dictionary has for IF2601.
func TestFeesOfBothKinds(t *testing.T) {
	text := strings.Replace(string(defaultFile), `{per: turnover, open: "0.000023", close: "0.000023", close_today: "0.00023"}`,
		`{per: turnover, open: "0.0000238", close: "0.0000238", close_today: "0.0002308", per_lot: {open: "0.01", close: "0.01", close_today: "0"}}`, 1)
	set, err := ParseSet([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	in := set.Instruments[0]
	price, err := in.ParsePrice("4600.0")
	if err != nil {
		t.Fatal(err)
	}
	// 4600 × 300 × 0.0000238 = 32.844, and 0.01 for a lot
	if got := in.Fee(record.Open, price, 1); got != 3285 {
		t.Errorf("opening a lot costs %d", got)
	}
	if got := in.Fee(record.Close, price, 2); got != 6571 { // 65.688 + 0.02
		t.Errorf("closing two lots costs %d", got)
	}
	if got := in.Fee(record.CloseToday, price, 1); got != 31850 { // 318.504
		t.Errorf("closing today's lot costs %d", got)
	}
}

// Instruments share calendars by name.
func TestCalendars(t *testing.T) {
	text := strings.Replace(string(defaultFile), "instruments:\n", `calendars:
  day: {time_zone: Asia/Shanghai, days_off: ["2025-01-01"], sessions: [{auction: "09:25-09:29", match: "09:30"}, {continuous: "09:30-15:00"}]}
instruments:
`, 1)
	text = strings.ReplaceAll(text, "  - name: I", "  - calendar: day\n    name: I")
	set, err := ParseSet([]byte(strings.Replace(text, "  - calendar: day\n    name: IC2501", "  - name: IC2501", 1)))
	if err != nil {
		t.Fatal(err)
	}
	first, none := set.Calendars[set.Instruments[0].Symbol], set.Calendars[set.Instruments[1].Symbol]
	if first == nil || none != nil || first != set.Calendars[set.Instruments[2].Symbol] {
		t.Errorf("%v", set.Calendars)
	}
	for old, says := range map[string]string{"calendar: day": "IF2501: calendar: \"night\" is not the name of one of calendars", "time_zone: Asia": "calendars: day: time_zone: unknown"} {
		next := map[string]string{"calendar: day": "calendar: night", "time_zone: Asia": "time_zone: Asien"}[old]
		if _, err := ParseSet([]byte(strings.Replace(text, old, next, 1))); !errors.Is(err, ErrFile) || !strings.Contains(err.Error(), says) {
			t.Errorf("%v, want %s", err, says)
		}
	}
}

// Every mistake gives an error that names the field and says what would be right.
func TestFileErrors(t *testing.T) {
	for _, c := range []struct{ old, becomes, says string }{
		{`close_today: "0.00023"}`, `close_today: "0.00023", per_lot: {open: "0.001", close: "0", close_today: "0"}}`, "fees.per_lot.open: must be a whole number of 1/100"},
		{`{per: turnover, open: "0.000023", close: "0.000023", close_today: "0.00023"}`, `{per: lot, open: "1", close: "1", close_today: "1", per_lot: {open: "1"}}`, "fees.per_lot: fees.per says"},
		{`tick: "0.2"`, `tick: "0,2"`, "tick: \"0,2\": not a decimal number"},
		{`tick: "0.2"`, `tick: "0"`, "tick: must be above zero"},
		{`tick: "0.2"`, ``, "tick: missing"},
		{`tick: "0.2"`, `tick: "0.0000000000001"`, "tick: must be above zero with at most 12 decimals"},
		{`tick: "0.2"`, "tick: \"0.2\"\n    tick: \"0.4\"", "already set"},
		{`tick: "0.2"`, "tick: \"0.2\"\n    colour: red", "unknown field \"colour\""},
		{`multiplier: "300"`, `multiplier: "300.0001"`, "choose a smaller minor_unit"},
		{`multiplier: "300"`, `multiplier: "-300"`, "multiplier:"},
		{`long_margin: "0.12"`, `long_margin: "1.2"`, "must not be above \"1\""},
		{`long_margin: "0.12"`, `long_margin: "0.1234567"`, "long_margin: must be a whole number of 1/1000000"},
		{`long_margin: "0.12"`, `long_margin: "-0.1"`, "long_margin:"},
		{`long_margin: "0.12"`, `long_margin: "0"`, "long margin must be above 0"},
		{`margin_group: index`, `margin_group: stock index`, "margin_group: instrument \"stock index\""},
		{`price_limit: "0.10"`, "price_limit: \"0.10\"\n    price_limit_rounding: up", "price_limit_rounding: \"up\" is neither"},
		{`price_limit: "0.10"`, "price_limit: \"0.10\"\n    below_zero: true\n    price_limit_rounding: down", "price_limit_rounding: applies only to a price_limit"},
		{`price_limit: "0.10"`, "price_limit_amount: \"0.2\"\n    price_limit_rounding: down", "price_limit_rounding: applies only to a price_limit"},
		{`close_today: "0.00023"}`, `close_today: "0.00023", maker: "0"}`, "fees: give either maker and taker"},
		{`{per: turnover, open: "0.000023", close: "0.000023", close_today: "0.00023"}`, `{per: turnover, maker: "0"}`, "fees.taker: missing"},
		{"long_margin: \"0.12\"\n    short_margin: \"0.12\"\n    margin_group: index\n    closing: today-first", "spot: true\n    closing: today-first", "closing: \"today-first\" is not \"next-day\""},
		{`per: turnover`, `per: hand`, "fees.per: \"hand\" is neither"},
		{`open: "0.000023"`, `open: "0.0000000005"`, "fees.open:"},
		{`reference_price: "3921.4"`, `reference_price: "3921.5"`, "reference_price: price 3921.5 of IF2501: price is not a multiple of the tick"},
		{`reference_price: "3921.4"`, `reference_price: "0"`, "reference_price: is zero; if prices may be so, say below_zero: true"},
		{`price_limit: "0.10"`, "price_limit: \"0.10\"\n    price_limit_amount: \"5\"", "price_limit_amount: price_limit is a share"},
		{`price_limit: "0.10"`, `price_limit_amount: "0.1"`, "price_limit_amount: price 0.1 of IF2501: price is not a multiple of the tick"},
		{`price_limit: "0.10"`, `price_limit_amount: "-5"`, "price_limit_amount: must be 1 to 65535 ticks"},
		{`long_margin: "0.12"`, "long_margin: \"0.12\"\n    margin_per_lot: {long: \"1\", short: \"1\"}", "margin_per_lot: long_margin and short_margin are shares"},
		{"long_margin: \"0.12\"\n    short_margin: \"0.12\"", `margin_per_lot: {long: "1", short: "0.001"}`, "margin_per_lot.short: must be a whole number of 1/100"},
		{"long_margin: \"0.12\"\n    short_margin: \"0.12\"", `margin_per_lot: {long: "1", short: "0"}`, "margin_per_lot.short: must be 1 to 4294967295 minor units"},
		{`long_margin: "0.12"`, "long_margin: \"0.12\"\n    spot: true", "spot: buyers pay in full"},
		{`price_limit: "0.10"`, `price_limit: "0"`, "price_limit: must be at least"},
		{`price_limit: "0.10"`, `price_limit: "7"`, "price_limit: must be at least"},
		{`price_limit: "0.10"`, "price_limit: \"0.10\"\n    last_day_price_limit: \"0.20\"", "last_day_price_limit: say when the last day is"},
		{`price_limit: "0.10"`, "price_limit: \"0.10\"\n    last_trading_day: \"2025-01-17\"\n    last_day_price_limit: \"0\"", "last_day_price_limit: must be at least"},
		{`price_limit: "0.10"`, "price_limit_amount: \"5\"\n    last_trading_day: \"2025-01-17\"\n    last_day_price_limit: \"0.1\"", "last_day_price_limit: price 0.1 of IF2501: price is not"},
		{`max_order_volume: 20`, `max_order_volume: 0`, "max_order_volume: must be above zero"},
		{`max_order_volume: 20`, `max_order_volume: 9000000000000000000`, "max_order_volume: the largest order"},
		{`max_order_volume: 20`, `max_order_volume: "20"`, "max_order_volume"},
		{`position_limit: 5000`, `position_limit: -1`, "position limit must not be negative"},
		{`name: IC2501`, `name: IF2501`, "IF2501 is listed twice"},
		{`name: IC2501`, `name: IC 2501`, "name: instrument \"IC 2501\""},
		{`name: IC2501`, `name: __ACCOUNT__`, "reserved"},
		{`minor_unit: "0.01"`, `minor_unit: "0.05"`, "minor_unit: must be 1 or a negative power of ten"},
		{`minor_unit: "0.01"`, ``, "minor_unit: missing"},
		{`currency: CNY`, `currency: ""`, "currency:"},
		{`instruments:`, `things:`, "unknown field \"things\""},
	} {
		text := strings.Replace(string(defaultFile), c.old, c.becomes, 1)
		if _, err := ParseSet([]byte(text)); !errors.Is(err, ErrFile) || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s for %s: error %v; want one that says %q", c.becomes, c.old, err, c.says)
		}
	}
	second := string(defaultFile) + "---\n" + string(defaultFile)
	for _, text := range []string{second, string(defaultFile) + "---\n", second + "\x00"} {
		if _, err := ParseSet([]byte(text)); !errors.Is(err, ErrFile) || !strings.Contains(err.Error(), "more than one YAML document") {
			t.Errorf("two documents: %v", err)
		}
	}
	if _, err := ParseSet([]byte("---\n" + string(defaultFile) + "...\n")); err != nil {
		t.Errorf("one document between its marks: %v", err)
	}
	for _, text := range []string{"", "currency: CNY\nminor_unit: \"1\"\ninstruments: []\n", "- 1", "\x00", "a: &a [*a]"} {
		if _, err := ParseSet([]byte(text)); !errors.Is(err, ErrFile) {
			t.Errorf("%q: %v, want ErrFile", text, err)
		}
	}
}

// No text makes ParseSet panic, and it accepts only terms that pass Check.
func FuzzParseSet(f *testing.F) {
	f.Add(defaultFile)
	f.Add([]byte(bitcoinFile))
	f.Add([]byte("currency: X\nminor_unit: \"1\"\ninstruments: [{name: A, tick: \"1\"}]"))
	f.Fuzz(func(t *testing.T, text []byte) {
		set, err := ParseSet(text)
		if err != nil {
			if !errors.Is(err, ErrFile) {
				t.Fatalf("error %v does not wrap ErrFile", err)
			}
			return
		}
		for i := range set.Instruments {
			in := &set.Instruments[i]
			if err := in.Check(); err != nil {
				t.Fatalf("unusable terms were taken: %v", err)
			}
			if back, err := in.ParsePrice(in.FormatPrice(in.UpperLimit)); err == nil && back != in.UpperLimit {
				t.Fatalf("price %d reads back as %d", in.UpperLimit, back)
			}
		}
	})
}

func TestQuotesAreOptional(t *testing.T) {
	quoted := strings.NewReplacer("IF2501", `"000001"`, "IC2501", `"ON"`).Replace(string(defaultFile))
	want, err := ParseSet([]byte(quoted))
	got, bare := ParseSet([]byte(strings.ReplaceAll(quoted, `"`, "")))
	if err != nil || bare != nil {
		t.Fatal(err, bare)
	}
	for i := range want.Instruments {
		if got.Instruments[i] != want.Instruments[i] {
			t.Errorf("%+v, want %+v", got.Instruments[i], want.Instruments[i])
		}
	}
}
