package recorded

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/record"
)

func read(t *testing.T, o Options, files ...string) *Recording {
	t.Helper()
	r, err := Read(o, files, func(string) {})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func fileOf(t *testing.T, rows string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "day.csv")
	if err := os.WriteFile(file, []byte("id,timestamp,exchange.timestamp,price,volume,action,direction\n"+rows), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// The instrument file for an external exchange lets every account buy and sell, and uses lots that keep volumes small.
func TestInstrumentFile(t *testing.T) {
	coins := fileOf(t, "1,1,0,236.47,150000000,created,bid\n2,2,0,236.48,9,created,ask\n3,3,0,99999.99,900000000,created,ask\n")
	for _, c := range []struct {
		options              Options
		file                 string
		lot                  string
		value, upper, volume int64
	}{
		{Options{Format: L3, PriceDecimals: 2, VolumeDecimals: 8}, coins, "0.01", 1, 165536, 900},
		{Options{Format: L3, PriceDecimals: 2, VolumeDecimals: 0}, coins, "1000000", 10_000, 165536, 900},
		{Options{Format: Lobster, PriceDecimals: 2, VolumeDecimals: 8}, "../lobster/testdata/message.csv", "1", 1, 409822, 30},
	} {
		c.options.ReadableLots, c.options.Names = true, []string{"IT"}
		r := read(t, c.options, c.file)
		set, err := order.ParseSet([]byte(r.File()))
		if err != nil {
			t.Fatalf("%v\n%s", err, r.File())
		}
		in := set.Instruments[0]
		if r.Instruments[0].Lot() != c.lot || in.Symbol.String() != "IT" || in.Spot() || in.TickValue != c.value || in.UpperLimit != c.upper || in.LowerLimit != 1 || in.MaxOrderVolume != c.volume {
			t.Errorf("%s of %+v:\n%s\n%+v", c.file, c.options, r.File(), in)
		}
	}
}

// book is an exchange that only remembers its orders.
type book struct {
	live  map[uint64]*order.Stop
	asked []int64 // volumes submitted or amended to, 0 for a cancel
}

func (b *book) Submit(n *core.NewOrder) core.Result {
	id := uint64(len(b.asked) + 1)
	b.live[id] = &order.Stop{Order: order.Order{ID: id, Volume: n.Volume, Remaining: n.Volume}}
	b.asked = append(b.asked, n.Volume)
	return core.Result{Status: core.Resting, OrderID: id}
}

func (b *book) Cancel(c *core.CancelOrder) core.Result {
	delete(b.live, c.OrderID)
	b.asked = append(b.asked, 0)
	return core.Result{Status: core.Canceled}
}

func (b *book) Amend(a *core.AmendOrder) core.Result {
	b.asked = append(b.asked, a.Volume)
	return core.Result{Status: core.Resting}
}

func (b *book) Order(_ record.Symbol, _, id uint64) (order.Stop, bool) {
	o, ok := b.live[id]
	if !ok {
		return order.Stop{}, false
	}
	return *o, true
}

// Orders that somebody else has filled, or that were lost with an exchange, do not end a flow.
func TestOrdersThatAreGone(t *testing.T) {
	rows := "1,1,0,10.00,500000000,created,bid\n2,2,0,10.00,600000000,created,bid\n" +
		"1,3,0,10.00,400000000,changed,bid\n1,4,0,10.00,400000000,deleted,bid\n2,5,0,10.00,600000000,deleted,bid\n"
	f, err := read(t, Options{Format: L3, PriceDecimals: 2, VolumeDecimals: 8, ReadableLots: true}, fileOf(t, rows)).Play(1)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	f.Follow = true
	b := &book{live: map[uint64]*order.Stop{}}
	for more := true; more; {
		if len(b.asked) == 2 {
			b.live[1].Remaining = 450 // somebody has bought 50 lots that the recorded market did not trade
			delete(b.live, 2)
		}
		if more, err = f.Step(b); err != nil {
			t.Fatal(err)
		}
	}
	if want := []int64{500, 600, 450, 0}; !slices.Equal(b.asked, want) || f.Gone != 1 || len(f.Refused) != 0 {
		t.Errorf("%v, %d gone, %v refused; want %v and 1 gone", b.asked, f.Gone, f.Refused, want)
	}
}

// A full outbox delays recorded orders and loses none.
func TestAFullOutbox(t *testing.T) {
	f := &Flow{Refused: map[risk.Reason]uint64{}}
	answers := []risk.Reason{risk.BacklogFull, risk.BacklogFull, risk.OK}
	f.retry(func() core.Result {
		r := core.Result{Reason: answers[0]}
		answers = answers[1:]
		return r
	})
	if len(answers) != 0 || len(f.Refused) != 0 {
		t.Errorf("%v left, %v refused", answers, f.Refused)
	}
}

func TestTwoFilesOfOneName(t *testing.T) {
	file := fileOf(t, "1,1,0,10.00,5,created,bid\n")
	if _, err := Read(Options{Format: L3, PriceDecimals: 2}, []string{file, file}, func(string) {}); err == nil || !strings.Contains(err.Error(), "--names") {
		t.Errorf("got %v", err)
	}
}

// An order with an absurd price or volume is left outside the instrument's limits. The other orders are within them.
func TestAnOutlierDoesNotSpoilAFile(t *testing.T) {
	const usual = "1,1,0,236.47,20000000000,created,bid\n2,2,0,236.48,9,created,ask\n3,3,0,350.00,20000000000,created,ask\n"
	const usualLots = 40_000_000_009
	for _, outlier := range []string{
		"4,4,0,999999999.00,1000000,created,ask\n",
		"4,4,0,576460.75,20000000000,created,ask\n", // the highest price at which one such order fits
		"1,4,0,999999999.00,20000000000,changed,bid\n",
		"4,4,0,0.01,900000000000000000,created,bid\n",
	} {
		for _, readable := range []bool{false, true} {
			r := read(t, Options{Format: L3, PriceDecimals: 2, VolumeDecimals: 8, ReadableLots: readable}, fileOf(t, usual+outlier))
			if terms := r.Instruments[0].Terms; terms.UpperLimit < 350_00 || terms.MaxOrderVolume < 20_000_000_000 {
				t.Errorf("%s: prices up to %d, volumes up to %d", outlier, terms.UpperLimit, terms.MaxOrderVolume)
			}
			if upper := r.Instruments[0].Terms.UpperLimit; upper > order.MaxAmount/usualLots {
				t.Errorf("%s: at a limit of %d, one account cannot hold the other orders", outlier, upper)
			}
			if !readable {
				continue
			}
			if _, err := order.ParseSet([]byte(r.File())); err != nil {
				t.Errorf("%s: %v", outlier, err)
			}
		}
	}
}
