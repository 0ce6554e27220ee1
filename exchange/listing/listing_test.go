package listing

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/record"
)

// Daily limits follow from the last settlement price. A change of their width takes effect at once.
func TestLimitsChangeAtOnce(t *testing.T) {
	list := Opening{core.New(gateway.New(gateway.NewMemory(1<<10, 0), gateway.Options{HeadroomRecords: -1})), func() int64 { return 1 }}
	x := record.MustSymbol("X")
	file := order.Instrument{Symbol: x, TickValue: 1, TickSize: 1, PriceLimit: 1000, LongMargin: 1, ShortMargin: 1, LowerLimit: 90, UpperLimit: 110, MaxOrderVolume: 9}
	change := func(lower, upper int64) {
		t.Helper()
		c, err := Difference(list, []order.Instrument{file}, true)
		if err != nil {
			t.Fatal(err)
		}
		if _, postponed, err := c.Apply(list); err != nil || postponed != nil {
			t.Fatal(postponed, err)
		}
		if c, err := Difference(list, []order.Instrument{file}, true); err != nil || c.List != nil {
			t.Errorf("the change is to be made again: %+v, %v", c, err)
		}
		if now, _ := list.Instrument(x); now.Terms.LowerLimit != lower || now.Terms.UpperLimit != upper {
			t.Errorf("the limits are %d to %d, want %d to %d", now.Terms.LowerLimit, now.Terms.UpperLimit, lower, upper)
		}
	}
	change(90, 110)
	if r := list.Settle(1, 20260115, []core.SettlementPrice{{Instrument: x, Price: 100}}); r.Reason != risk.OK {
		t.Fatal(r)
	}
	file.LowerLimit, file.UpperLimit = 180, 220 // limits for another reference price
	change(90, 110)
	file.PriceLimit = 1500
	change(85, 115)
	file.LastDay, file.LastLimit = 20260116, 2000 // the next one
	change(80, 120)
	file.LastDay = 20260119
	change(85, 115)
}

// A contract that reuses the name of an expired one waits until the old one is delisted.
func TestANameIsFreeAfterTheNextSettlement(t *testing.T) {
	list := Opening{core.New(gateway.New(gateway.NewMemory(1<<10, 0), gateway.Options{HeadroomRecords: -1})), func() int64 { return 1 }}
	file := []order.Instrument{{Symbol: record.MustSymbol("X"), TickValue: 1, TickSize: 1, PriceLimit: 1000, LongMargin: 1, ShortMargin: 1, LowerLimit: 90, UpperLimit: 110, MaxOrderVolume: 9}}
	file[0].Stated.LastDay = 20260116
	file = append(file, file[0])
	file[1].Symbol, file[1].Stated.LastDay = record.MustSymbol("Y"), 0
	apply := func(done, postponed int) {
		t.Helper()
		c, err := Difference(list, file, true)
		if err != nil {
			t.Fatal(err)
		}
		if n, later, err := c.Apply(list); err != nil || n != done || len(later) != postponed {
			t.Fatalf("%d changes, postponed: %v, %v", n, later, err)
		}
	}
	apply(2, 0)
	for _, day := range []uint32{20260116, 20260119} {
		prices := []core.SettlementPrice{{Instrument: file[1].Symbol, Price: 100}}
		if day == 20260116 {
			prices = append(prices, core.SettlementPrice{Instrument: file[0].Symbol, Price: 100})
		}
		if r := list.Settle(1, day, prices); r.Reason != risk.OK {
			t.Fatal(r)
		}
		if day == 20260116 {
			apply(0, 0) // the file still has the old contract
			file[0].Stated.LastDay = 20260220
			apply(0, 1)
		}
	}
	apply(1, 0)
}

// A file that is being written is not read.
func TestAFileIsReadWhenItIsWritten(t *testing.T) {
	path := filepath.Join(t.TempDir(), "instruments.yaml")
	write := func(text string, at time.Time) {
		t.Helper()
		if err := errors.Join(os.WriteFile(path, []byte(text), 0o644), os.Chtimes(path, at, at)); err != nil {
			t.Fatal(err)
		}
	}
	const one = `{currency: CNY, minor_unit: "0.01", instruments: [{name: %s, tick: "1", multiplier: "1", long_margin: "0.1", short_margin: "0.1", fees: {per: lot, open: "0", close: "0", close_today: "0"}, reference_price: "100", price_limit: "0.1", max_order_volume: 1}]}`
	synctest.Test(t, func(t *testing.T) { // its clock stands still, so a fresh file stays fresh on a busy machine
		f, long := File{Path: path}, time.Now().Add(-time.Minute)
		for i, c := range []struct {
			name string
			at   time.Time
			read bool
		}{{"A", time.Now(), true}, {"A", long, true}, {"B", time.Now().Add(100 * time.Millisecond), false}, {"B", long.Add(time.Second), true}} {
			write(fmt.Sprintf(one, c.name), c.at)
			set, changed, err := f.Next()
			if err != nil || changed != c.read || changed && set.Instruments[0].Symbol.String() != c.name {
				t.Errorf("step %d: read %t, %v, %v", i, changed, set.Instruments, err)
			}
		}
	})
}

// quoted returns an exchange with a day order at 105 in X, and X's terms.
func quoted(t *testing.T) (Opening, order.Instrument) {
	t.Helper()
	list := Opening{core.New(gateway.New(gateway.NewMemory(1<<10, 0), gateway.Options{HeadroomRecords: -1})), func() int64 { return 1 }}
	x := order.Instrument{Symbol: record.MustSymbol("X"), TickValue: 1, TickSize: 1, PriceLimit: 1000, LongMargin: 1, ShortMargin: 1, LowerLimit: 90, UpperLimit: 110, MaxOrderVolume: 9}
	if _, err := list.ListInstrument(x); err != nil {
		t.Fatal(err)
	}
	list.Settle(1, 20260114, []core.SettlementPrice{{Instrument: x.Symbol, Price: 100}})
	list.OpenAccount(1, 1)
	list.Deposit(1, 1, 1000, 1)
	if r := list.Submit(1, &core.NewOrder{Instrument: x.Symbol, Account: 1, Side: record.Buy, Offset: record.Open, Price: 105, Volume: 1}); r.Status != core.Resting {
		t.Fatalf("%+v", r)
	}
	return list, x
}

func TestAWaitingChangeHoldsUpNoOther(t *testing.T) {
	for name, c := range map[string]struct {
		edit  func(*order.Instrument)
		upper int64
	}{
		"margin":            {func(x *order.Instrument) { x.LongMargin, x.PriceLimit = 2, 2000 }, 120},
		"limits":            {func(x *order.Instrument) { x.PriceLimit = 100 }, 110},
		"margin and limits": {func(x *order.Instrument) { x.LongMargin, x.LastLimit = 2, 100 }, 110},
	} {
		list, file := quoted(t)
		file.LastDay, file.MaxOrderVolume, file.PositionLimit = 20260115, 5, 3
		c.edit(&file)
		for _, want := range []int{1, 0} { // a retry records nothing
			changes, _ := Difference(list, []order.Instrument{file}, true)
			if done, postponed, err := changes.Apply(list); done != want || len(postponed) != 1 || err != nil {
				t.Fatalf("%s: %d changes, postponed: %v, %v", name, done, postponed, err)
			}
		}
		if x, _ := list.Instrument(file.Symbol); x.Terms.LongMargin != 1 || x.Terms.UpperLimit != c.upper || x.Terms.MaxOrderVolume != 5 || x.Terms.PositionLimit != 3 {
			t.Errorf("%s: %+v", name, x.Terms)
		}
		if r := list.Settle(1, 20260115, []core.SettlementPrice{{Instrument: file.Symbol, Price: 100}}); len(r.Expired) != 1 {
			t.Errorf("%s: it has not expired: %+v", name, r)
		}
	}
}

func TestALastDayThatIsOverIsReported(t *testing.T) {
	list, file := quoted(t)
	file.LastDay = 20260114
	changes, _ := Difference(list, []order.Instrument{file}, true)
	if done, postponed, err := changes.Apply(list); done != 0 || err != nil || !strings.Contains(fmt.Sprint(postponed), "20260114 is settled") {
		t.Errorf("%d changes, postponed: %v, %v", done, postponed, err)
	}
}
