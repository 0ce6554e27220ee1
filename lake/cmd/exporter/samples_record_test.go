package main

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/lab/testkit/samples"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
)

// object is a JSON object of the sidecar's routes.
type object = map[string]any

// sampleEngine makes up the events of one engine.
type sampleEngine struct {
	name     string
	random   *rand.Rand
	sequence uint64
	now      time.Time
	pending  []object // transactions
}

func newSampleEngine(name string, seed uint64) *sampleEngine {
	return &sampleEngine{name: name, random: rand.New(rand.NewPCG(seed, 0)), now: time.Date(2026, 3, 2, 9, 0, 0, 0, time.UTC)}
}

// add adds a transaction, half an hour after the last one.
func (e *sampleEngine) add(events ...object) {
	e.sequence++
	e.now = e.now.Add(30*time.Minute + time.Duration(e.random.Int64N(1e9)))
	e.pending = append(e.pending, object{"sequence": e.sequence, "time": e.now.UnixNano(), "events": events})
}

func (e *sampleEngine) publish(up *runningUp) {
	up.post("publish", object{"engine": e.name, "durable": true, "transactions": e.pending})
	e.pending = nil
}

func (e *sampleEngine) list(up *runningUp, listings ...object) {
	up.post("list", object{"engine": e.name, "listings": listings})
}

func (e *sampleEngine) uuid() string {
	r := e.random
	return fmt.Sprintf("%08x-%04x-4%03x-a%03x-%012x", r.Uint32(), r.Uint32N(1<<16), r.Uint32N(1<<12), r.Uint32N(1<<12), r.Uint64N(1<<48))
}

func (e *sampleEngine) account() string { return fmt.Sprintf("user-%06d", e.random.IntN(12)) }

// spotTrade returns a trade as a spot venue has it. Its price is a multiple of 0.05.
func (e *sampleEngine) spotTrade() object {
	trade := object{
		"price": fmt.Sprintf("%d.%02d", 60000+e.random.IntN(10), 5*e.random.IntN(20)), "volume": 1 + e.random.IntN(9000),
		"takerSide": "SIDE_BUY", "tradeText": e.uuid(),
	}
	for _, side := range []string{"maker", "taker"} {
		trade[side+"OrderText"], trade[side+"AccountText"] = e.uuid(), e.account()
		trade[side+"Fee"], trade[side+"FeeAsset"] = fmt.Sprintf("0.%08d", 1+e.random.IntN(1e6)), "TOK"
	}
	return trade
}

// tradeSpot adds trades. Some come with their orders, some with the maker's new state, and some are busted.
func (e *sampleEngine) tradeSpot(instrument string, trades int) {
	on := func(kind string, body object) object { return object{"instrument": instrument, kind: body} }
	for i := range trades {
		trade := e.spotTrade()
		orderOf := func(who, side string, volume any) object {
			return object{"orderText": trade[who+"OrderText"], "accountText": trade[who+"AccountText"], "side": side, "price": trade["price"], "volume": volume}
		}
		switch i % 8 {
		case 0:
			resting, amend := orderOf("maker", "SIDE_SELL", 9500), orderOf("maker", "SIDE_SELL", 9100)
			resting["clientOrderText"] = e.uuid()
			amend["oldPrice"], amend["oldVolume"], amend["keptPriority"] = trade["price"], 9500, true
			e.add(on("order", resting))
			e.add(on("amend", amend))
			e.add(on("order", orderOf("taker", "SIDE_BUY", trade["volume"])), on("trade", trade))
			e.add(on("cancel", orderOf("maker", "SIDE_SELL", 100)))
		case 3:
			maker := trade["makerAccountText"]
			update := on("accountUpdate", object{"accountText": maker, "balance": fmt.Sprintf("%d.25", 1000+i), "fees": "1.50", "short": trade["volume"]})
			balance := object{"balance": object{"accountText": maker, "asset": "TOK", "total": "99.12345678", "locked": "0.5"}}
			e.add(on("trade", trade), update, balance)
		case 5:
			e.add(on("trade", trade))
			e.add(on("bust", trade))
		case 6:
			withData := on("trade", trade)
			withData["data"] = []byte("venue=\x00\xff")
			e.add(withData)
		default:
			e.add(on("trade", trade))
		}
	}
}

// moveAssets adds each kind of event that changes an account without a trade.
func (e *sampleEngine) moveAssets() {
	entry := func(asset, amount string) object {
		return object{"accountText": e.account(), "asset": asset, "amount": amount, "referenceText": e.uuid()}
	}
	rebate := entry("TOK", "-0.00000125")
	rebate["reason"] = "rebate, returned"
	e.add(object{"deposit": entry("TOK", "100")}, object{"deposit": entry("", "25000.50")})
	e.add(object{"deposit": entry("a token with a long name/β", "12345678901234567890.123456789012345678")})
	e.add(object{"withdrawal": entry("BTC", "0.015")})
	e.add(object{"adjustment": rebate})
}

// tradeBare adds trades that have only numbers.
func (e *sampleEngine) tradeBare(instrument string, trades int) {
	for range trades {
		e.add(object{"instrument": instrument, "trade": object{
			"tradeId": e.sequence + 1, "price": fmt.Sprintf("%d.2", 3900+e.random.IntN(30)), "volume": 1 + e.random.IntN(9), "takerSide": "SIDE_SELL",
			"makerAccount": 1, "makerOrderId": 2*e.sequence + 1, "makerFee": "1.25", "takerAccount": 2, "takerOrderId": 2*e.sequence + 2, "takerFee": "2.50",
		}})
	}
}

// tradeAsSent adds each kind of event that has a quantity or fields. Its instrument has no listing.
func (e *sampleEngine) tradeAsSent(instrument string) {
	on := func(kind string, body object) object {
		return object{"instrument": instrument, kind: body, "fields": object{"tier": "vip", "desk": e.account()}}
	}
	for i := range 6 {
		trade := e.spotTrade()
		delete(trade, "volume")
		trade["price"], trade["quantity"] = fmt.Sprintf("0.0000%d", 1234+i), fmt.Sprintf("%d.125", 1+i)
		orderWith := func(more object) object {
			maps.Copy(more, object{"orderText": trade["makerOrderText"], "accountText": trade["makerAccountText"], "side": "SIDE_SELL", "price": trade["price"]})
			return more
		}
		e.add(on("order", orderWith(object{"quantity": "20.5", "displayQuantity": "1.5", "timeInForce": "TIME_IN_FORCE_GTD", "validUntil": 20261231})))
		e.add(on("amend", orderWith(object{"quantity": "10.25", "oldQuantity": "20.5"})))
		e.add(on("trade", trade))
		switch i {
		case 1:
			e.add(on("bust", trade))
		case 2:
			e.add(on("cancel", orderWith(object{"quantity": "7.125"})))
		}
	}
	stop := object{"orderText": e.uuid(), "accountText": e.account(), "side": "SIDE_BUY", "price": "2", "quantity": "0.5", "trigger": "TRIGGER_RISE", "triggerPrice": "1.75"}
	e.add(on("order", stop))
	e.add(on("trigger", stop))
	e.add(on("rejection", object{"request": "submit", "cause": "insufficient-funds", "accountText": e.account(), "side": "SIDE_BUY", "price": "3", "quantity": "0.25"}))
	e.add(on("tradingState", object{"halted": true}))
	e.add(on("other", object{"kind": "recall-request", "accountText": e.account()}))
	e.add(object{"deposit": object{"accountText": e.account(), "asset": "TOK", "amount": "5"}, "fields": object{"chain": "testnet"}})
}

// joinedFiles returns the files of trades in which a day's row groups were copied together.
func joinedFiles(t *testing.T, lake string) (found []string) {
	check(t, filepath.WalkDir(filepath.Join(lake, "exchange", "trades"), func(path string, entry fs.DirEntry, err error) error {
		if err == nil && strings.Contains(entry.Name(), "joined-") {
			found = append(found, path)
		}
		return err
	}))
	return found
}

var bitcoin = object{"instrument": "BTC/USDT", "tick": "0.05", "base": "BTC", "quote": "USDT", "lot": "0.00001"}

func recordVenue(t *testing.T, dir string) samples.Shown {
	spot, futures := newSampleEngine("spot", 1), newSampleEngine("futures", 2)
	up := startUp(t, *programs, dir, "--engine", "spot,currency=USDT", "--engine", "futures,currency=CNY,instrument=IF2603=0.2,instrument=IF2606=0.2")
	spot.list(up, bitcoin, object{"instrument": "WBTC/USDT", "tick": "0.05"})
	spot.add(object{"accountOpened": object{"accountText": "user-000001", "participant": "broker"}})
	spot.moveAssets()
	spot.tradeSpot("BTC/USDT", 48)
	spot.tradeSpot("WBTC/USDT", 8)
	spot.publish(up)
	futures.tradeBare("IF2603", 10)
	futures.publish(up)
	up.stop()

	up = startUp(t, *programs, dir)
	spot.list(up, object{"instrument": "BTC/USDT", "tick": "0.01"}, object{"instrument": "WBTC/USDT", "tick": "0.05", "base": "WBTC", "quote": "USDT", "lot": "0.001"})
	spot.tradeSpot("WBTC/USDT", 8)
	spot.tradeSpot("BTC/USDT", 24)
	spot.moveAssets()
	spot.publish(up)
	futures.tradeBare("IF2606", 10)
	futures.add(object{"instrument": "IF2603", "settlement": object{"day": 20260302, "price": "3911.37", "final": true}})
	futures.add(object{"instrument": "IF2603", "delisting": object{}})
	futures.publish(up)
	up.stop()

	for range 2 { // each run leaves a file of the same day
		up = startUp(t, *programs, dir)
		spot.list(up, object{"instrument": "BTC/USDT", "fields": object{"segment": "main"}})
		spot.tradeAsSent("A token with a long name/USDT")
		spot.publish(up)
		up.stop()
	}
	up = startUp(t, *programs, dir)
	wait.Limit(time.Minute).Until(t, "a day is joined", func() bool { return len(joinedFiles(t, filepath.Join(dir, "spot", "lake"))) > 0 })
	up.stop()

	for _, file := range sampleImports {
		importSample(t, *programs, dir, file)
	}
	check(t, importRig{t, *programs}.command("countinghouse", "import", "--dir", dir, "--undo", "1").Run())
	return showAll(t, dir, "spot", "futures")
}

// sampleImports are the files that were imported into the venue. They have the trade 3 in common.
var sampleImports = []string{
	"time,price,amount,side,id\n" +
		"2016-05-25 12:00:00,320.5,0.1,buy,1\n2016-05-25 13:00:00,318,0.25,sell,2\n2016-05-26 09:00:00,319.25,2,buy,3\n",
	"time,price,amount,side,id\n" +
		"2016-05-26 09:00:00,319.25,2,buy,3\n2016-05-27 10:00:00,321,0.5,sell,4\n",
}

// importSample imports a file with these contents, and returns how many of its trades were new.
func importSample(t *testing.T, bin, dir, contents string) int {
	file := filepath.Join(t.TempDir(), "btc-gbp.csv")
	check(t, os.WriteFile(file, []byte(contents), 0o600))
	var result struct{ New int }
	out, err := importRig{t, bin}.command("countinghouse", "import", "--dir", dir, "-o", "json", "--time-zone", "UTC", "--columns", "quantity=amount,side=side", file).Output()
	check(t, err, json.Unmarshal(out, &result))
	return result.New
}

func recordAlone(t *testing.T, dir string) samples.Shown {
	spot := newSampleEngine("spot", 3)
	up := startUp(t, *programs, dir, "--currency", "USDT")
	spot.list(up, bitcoin)
	spot.tradeSpot("BTC/USDT", 2)
	spot.publish(up)
	up.stop()
	return showAll(t, dir, "spot")
}

// showAll returns what the release's up says about a directory.
func showAll(t *testing.T, dir string, engines ...string) samples.Shown {
	up := startUp(t, *programs, dir)
	defer up.stop()
	shown := samples.Shown{Sequences: map[string]uint64{}, Tables: map[string]samples.Table{}}
	for _, engine := range engines {
		shown.Sequences[engine] = up.sequence(engine)
	}
	shown.Feed, shown.Position = up.follow("")
	sql := connectSQL(t, up.SQL)
	for _, row := range sql.table("select table_schema || '.' || table_name from information_schema.tables").Rows {
		shown.Tables[*row[0]] = sql.table("select * from " + *row[0])
	}
	return shown
}

// recordUp records the directories that package samples describes.
func recordUp(t *testing.T) {
	sample := t.TempDir()
	for name, record := range map[string]func(*testing.T, string) samples.Shown{samples.Venue: recordVenue, samples.Alone: recordAlone} {
		text, err := json.Marshal(record(t, filepath.Join(sample, name)))
		check(t, err, os.WriteFile(filepath.Join(sample, name+".json"), text, 0o644))
	}
	lake := exportToBucket(t, "--data-dir", filepath.Join(sample, samples.Venue, "spot"))
	check(t, os.CopyFS(filepath.Join(sample, samples.Bucket), lake))
	check(t, filepath.WalkDir(sample, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type() == fs.ModeSocket {
			return os.Remove(path)
		}
		return err
	}))
	samples.Pack(t, filepath.Join("../../../lab/testkit/samples/testdata/up", *recordAs+".zip"), os.DirFS(sample))
}
