package samples

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

var (
	recordAs  = flag.String("record", "", "record a sample of this `name`, instead of opening the samples")
	programs  = flag.String("programs", "", "with -record, or one release of TestUpgradeUnderLoad: the `directory` of the release's programs")
	nodeFlags = flag.String("node-flags", "", "with -record: further `flags` of the storage node")
)

// One instrument has fees by turnover, the other by lot.
const instruments = `currency: CNY
minor_unit: "0.01"
instruments:
- {name: IF2501, tick: "0.2", multiplier: "300", long_margin: "0.12", short_margin: "0.13", reference_price: "200.0", price_limit: "0.10",
   max_order_volume: 20, fees: {per: turnover, open: "0.000023", close: "0.000031", close_today: "0.00023"}}
- {name: IC2501, tick: "1", multiplier: "10", long_margin: "0.07", short_margin: "0.07", reference_price: "1000", price_limit: "0.05",
   max_order_volume: 20, fees: {per: lot, open: "1.50", close: "2.00", close_today: "6.00"}}
`

// recordSample leaves records in tables, in a snapshot, in the log, and undelivered in the outbox. The node has been
// recovered from a lost quorum once. The files statement and records say what the release itself made of all that.
func recordSample(t *testing.T) {
	v, flags := newVenue(t, t.TempDir(), *programs), strings.Fields(*nodeFlags)
	v.write("instruments.yaml", []byte(instruments))
	v.startNode(flags...)()
	stopNode := v.startNode(append(flags, "--recover=sample")...)
	stopExchange := v.startExchange()
	v.openAccounts()
	v.trade(1)
	v.settle(20250102)
	v.awaitDelivery()
	must(v.shards.Snapshot(v.ctx, "s1", "s1-0"))(t)
	if _, err := os.Stat(filepath.Join(*programs, "gateway")); err == nil { // the first release had none
		v.recordFIX()
	}
	v.trade(2)
	v.awaitDelivery()
	stopExchange() // it writes a checkpoint, if the release has them
	stopExchange = v.startExchange()
	stopNode()
	v.trade(3)
	statement := v.statement()
	stopExchange()

	for _, socket := range must(filepath.Glob(v.path("outbox/wake-*")))(t) {
		check(t, os.Remove(socket))
	}
	sample := t.TempDir()
	check(t, os.CopyFS(sample, os.DirFS(v.dir)))
	v.startNode(flags...)
	v.startExchange()
	v.awaitDelivery()
	v.dir = sample
	v.write("statement", []byte(statement))
	v.write("records", v.stored(v.state().Published))
	Pack(t, filepath.Join("testdata", *recordAs+".zip"), os.DirFS(sample))
}
