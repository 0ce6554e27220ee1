package exchange

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/listing"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// contracts returns the text of an instrument file with the given names; a name may be followed
// by its last trading day.
func contracts(names ...string) string {
	text := "currency: CNY\nminor_unit: \"0.01\"\ninstruments:\n"
	for _, name := range names {
		name, day, ends := strings.Cut(name, " ")
		text += "  - name: " + name + `
    tick: "0.2"
    multiplier: "300"
    long_margin: "0.12"
    short_margin: "0.12"
    closing: today-first
    fees: {per: turnover, open: "0.000023", close: "0.000023", close_today: "0.00023"}
    reference_price: "3921.4"
    price_limit: "0.10"
    max_order_volume: 20
    position_limit: 5000
`
		if ends {
			text += "    last_trading_day: \"" + day + "\"\n"
		}
	}
	return text
}

// contractFile is an instrument file that a test replaces.
type contractFile struct {
	t    *testing.T
	path string
}

func (f contractFile) write(text string) {
	f.t.Helper()
	if err := os.WriteFile(f.path+".new", []byte(text), 0o644); err != nil {
		f.t.Fatal(err)
	}
	if err := os.Rename(f.path+".new", f.path); err != nil {
		f.t.Fatal(err)
	}
}

// awaitListed waits until exactly these instruments are listed, in the order of their listing. A
// name may be followed by its last trading day.
func awaitListed(t *testing.T, x *Exchange, want ...string) {
	t.Helper()
	for end := time.Now().Add(30 * time.Second); ; time.Sleep(10 * time.Millisecond) {
		var got []string
		for _, v := range x.Router().Instruments() {
			name := v.Terms.Symbol.String()
			if v.Expired {
				name += " expired"
			}
			got = append(got, name)
		}
		if strings.Join(got, ",") == strings.Join(want, ",") {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("%q are listed, want %q", got, want)
		}
	}
}

// A contract is listed, changed, expires and is delisted, and its successor is listed, all during trading and without a
// restart. A rebuild from the shards gives the same state.
func TestInstrumentsFollowTheirFile(t *testing.T) {
	long.Scenario(t)
	storage := startStorage(t, 1)
	shards := make(chan *client.Map, 1)
	config := testConfig(t, storage.Map())
	file := contractFile{t, filepath.Join(t.TempDir(), "instruments.yaml")}
	file.write(contracts("IF2501 2025-01-17", "IC2501"))
	config.InstrumentFile = file.path
	config.Follow = func(ctx context.Context, c *client.Client) {
		for {
			select {
			case m := <-shards:
				c.Extend(m)
			case <-ctx.Done():
				return
			}
		}
	}
	x := open(t, config)
	awaitListed(t, x, "IF2501", "IC2501") // not IH2501 of config.Instruments
	fund(t, x)
	buy := core.NewOrder{Instrument: symbols[0], Account: 1, Side: record.Buy, Offset: record.Open, Price: 19607, Volume: 2}
	sell := buy
	sell.Account, sell.Side = 2, record.Sell
	if r := []core.Result{x.Router().Submit(&buy), x.Router().Submit(&sell)}; r[1].Status != core.Filled {
		t.Fatalf("%+v", r)
	}

	// A faulty file changes nothing. A new contract waits for its shard. Then unused instruments are delisted, and
	// those with positions stay.
	file.write("instruments: [")
	file.write(contracts("IF2502"))
	awaitStats(t, x.Stats, faultyFile)
	awaitListed(t, x, "IF2501", "IC2501")
	grown := storage.Map()
	grown.Shards[0].Instruments = append(grown.Shards[0].Instruments, "IF2502")
	if _, err := x.Client().AssignInstruments(t.Context(), grown.Shards[0].Name, grown.Shards[0].Instruments); err != nil {
		t.Fatal(err)
	}
	shards <- grown
	awaitListed(t, x, "IF2501", "IF2502")

	// The average of the index is 3921.43. One lot is worth 1,176,429.00 and cost 1,176,420.00.
	next := record.MustSymbol("IF2502")
	r := x.Router().Settle(20250117, []core.SettlementPrice{{Instrument: symbols[0], Final: order.FinalPrice{Units: 392143, Decimals: 2}}, {Instrument: next, Price: 19610}})
	if r.Reason != risk.OK || len(r.Expired) != 1 || r.Expired[0] != symbols[0] {
		t.Fatalf("%+v", r)
	}
	before, _ := x.Router().Account(1)
	if before.Margin != 0 || before.Positions[0].Realised != 2*900 || before.Balance != 1_000_000_000_00+2*900-before.Positions[0].Fees {
		t.Errorf("%+v", before)
	}
	buy.Instrument, sell.Instrument = next, next
	if r := []core.Result{x.Router().Submit(&buy), x.Router().Submit(&sell)}; r[1].Status != core.Filled {
		t.Fatalf("%+v", r)
	}
	if r := x.Router().Settle(20250120, []core.SettlementPrice{{Instrument: next, Price: 19610}}); r.Reason != risk.OK {
		t.Fatalf("%+v", r)
	}
	awaitListed(t, x, "IF2502")

	// A shard that is new itself is in the map before it runs. Meanwhile nobody waits for it.
	more := startShards(t, []localcluster.Shard{{Name: "s3", Instruments: []string{"IF2503"}, Replicas: 1}})
	member := more.Members()[0].ID
	if err := more.StopNode(member); err != nil {
		t.Fatal(err)
	}
	grown = &client.Map{Cluster: "test", Shards: append(slices.Clone(grown.Shards), more.Map().Shards...)}
	shards <- grown
	file.write(contracts("IF2502", "IF2503"))
	for end := time.Now().Add(3 * time.Second); time.Now().Before(end); {
		if r := x.Router().Deposit(1, 1, 0); r.Reason != risk.OK {
			t.Fatal(r.Reason)
		} else if err := x.WaitDurable(t.Context(), r.GlobalSeq); err != nil {
			t.Fatal(err)
		}
	}
	awaitListed(t, x, "IF2502")
	if err := more.StartNode(t.Context(), member); err != nil {
		t.Fatal(err)
	}
	awaitListed(t, x, "IF2502", "IF2503")
	buy.Instrument = record.MustSymbol("IF2503")
	r2 := x.Router().Submit(&buy)
	if err := x.WaitDurable(t.Context(), r2.GlobalSeq); err != nil || r2.Reason != risk.OK {
		t.Fatal(r2, err)
	}
	last := closeDrained(t, x)
	config.Shards = grown
	mustRebuild(t, grown, last)

	// The file lists the expired contract again, as if nobody had cleaned it up.
	file.write(contracts("IF2501 2025-01-17", "IF2502", "IF2503"))
	x = open(t, config)
	if r := x.Recovery(); r.Listed != 0 || len(r.Postponed) != 0 {
		t.Errorf("%+v", r)
	}
	mustEqual(t, "the state after another start", last, state(t, x))

	// A different currency or minor unit would revalue all balances. Without an earlier file, the start is refused.
	closeDrained(t, x)
	if err := os.Remove(config.instrumentCopy()); err != nil {
		t.Fatal(err)
	}
	for was, now := range map[string]string{"CNY": "USD", `"0.01"`: `"0.001"`} {
		file.write(strings.Replace(contracts("IF2503"), was, now, 1))
		if _, err := Open(t.Context(), config); !errors.Is(err, recorder.ErrConfig) || !strings.Contains(err.Error(), "in place of CNY with 2:") {
			t.Errorf("%s for %s: %v", now, was, err)
		}
	}
}

// A restarted cluster accepts new instruments and keeps its existing ones.
func TestClusterTakesNewInstruments(t *testing.T) {
	dir := t.TempDir()
	shards := testShards(1)
	for _, names := range [][]string{{"IF2501", record.AccountStream}, {"IF2502", "IC2501"}, {"IF2503"}} {
		shards[0].Instruments = names
		storage := startShardsIn(t, dir, shards)
		if _, err := storage.WriteMap(); err != nil {
			t.Fatal(err)
		}
		m := storage.Map()
		if names[0] != "IF2503" {
			storage.Close()
			continue
		}
		if got, want := fmt.Sprint(m.Shards[0].Instruments, m.Shards[1].Instruments), "[IF2501 __ACCOUNT__ IF2502 IF2503] [IC2501 IH2501]"; got != want {
			t.Errorf("the shards have %s, want %s", got, want)
		}
		c, err := client.New(m, client.Options{})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		for _, name := range []string{"IF2501", "IF2502", "IF2503", "IC2501", "IH2501"} {
			if _, err := c.OpenStream(t.Context(), record.MustSymbol(name), 1); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
}

// Changed terms carry the price limits of the day on which they were compared.
func TestTermsThatASettlementOvertakes(t *testing.T) {
	config := storageless(testConfig(t, noStorage()))
	x := open(t, config)
	settle(t, x, 20250102)
	list := sameDay{x.router, x.router.Day()}
	view, _ := x.router.Instrument(symbols[0])
	view.Terms.MaxOrderVolume++
	settle(t, x, 20250103)
	changes := listing.Changes{List: []order.Instrument{view.Terms}}
	if done, postponed, err := changes.Apply(list); done != 0 || len(postponed) != 1 || err != nil {
		t.Error(done, postponed, err)
	}
}
