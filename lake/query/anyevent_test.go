//go:build linux

package query

import (
	"cmp"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/countinghouse/countinghouse/lab/testkit/anyevent"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/internal/oldlake"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/writer"
	"github.com/countinghouse/countinghouse/writer/sidecar"
)

// Each field of each kind of event is in SQL and in the lake's files as it was sent, and the files give the shards' bytes.
func TestAnyEventComesBack(t *testing.T) {
	long.Scenario(t)
	w := must(writer.Open(t.Context(), writer.Options{Dir: t.TempDir(), BacklogBytes: 35 << 20}))
	defer w.Close()
	shards := must(client.New(must(client.LoadMap(w.Shards())), client.Options{}))
	defer shards.Close()
	lake := must(warehouse.Open(t.Context(), t.TempDir(), warehouse.Options{}))
	exporter := func() *export.Exporter { return export.New(export.Config{Client: shards, Lake: lake}) } // each is a restart

	source, engine, sequence := anyevent.New(2), sidecar.Publisher(w), uint64(0)
	sent := sentEvents{listings: source.Listings()}
	must(engine.List(t.Context(), &pb.ListRequest{Listings: sent.listings}))
	for round := range 3 {
		if round > 0 {
			must(exporter().Once(t.Context()))
		}
		request := &pb.PublishRequest{Durable: true}
		for range 200 {
			sequence++
			next := source.Transaction(sequence)
			request.Transactions, sent.events = append(request.Transactions, next), append(sent.events, next.Events...)
		}
		must(engine.Publish(t.Context(), request))
	}
	if names := source.Uncovered(); len(names) > 0 {
		t.Errorf("package anyevent does not cover %v: see CONTRIBUTING.md", names)
	}

	sent.checkSQL(t, "shards", openEngine(t, Config{Client: shards}))
	both := openEngine(t, Config{Lake: lake, Client: shards})
	sent.checkSQL(t, "lake and shards", both)
	sent.checkViews(t, both, sequence)
	through := must(exporter().Once(t.Context()))
	for _, table := range tables.All {
		must(exporter().Compact(t.Context(), table))
	}
	sent.checkFiles(t, "exported files", lake)
	checkReadBack(t, lake, shards, through)

	oldlake.Unfinish(t, lake, nil, tables.All...)
	sent.checkSQL(t, "unfinished lake", openEngine(t, Config{Lake: lake}))
	must(0, exporter().FinishRows(t.Context()))
	sent.checkFiles(t, "files that were finished later", lake)
	sent.checkSQL(t, "lake", openEngine(t, Config{Lake: lake}))
	checkReadBack(t, lake, shards, through)
}

type sentEvents struct {
	listings []*pb.Listing
	events   []*pb.Event
}

// home says where the events of some types are.
type home struct {
	types []string
	table *tables.Table
	where string
}

var homes = []home{
	{[]string{"trade"}, tables.Trades, "true"},
	{[]string{"bust"}, tables.Busts, "true"},
	{[]string{"order", "trigger", "amend", "cancel"}, tables.OrderEvents, "true"},
	{[]string{"rejection"}, tables.RejectedRequests, "true"},
	{[]string{"other"}, tables.OtherEvents, "true"},
	{[]string{"trading_state", "delisting"}, tables.TradingStates, "true"},
	{[]string{"settlement"}, tables.Settlements, "true"},
	{[]string{"account_update"}, tables.AccountUpdates, "true"},
	{[]string{"deposit", "withdrawal", "balance", "adjustment"}, tables.AssetEntries, "event not like '%fee'"},
	{[]string{"account_opened"}, tables.CashMovements, "event = 'open'"},
}

// columnOf has the columns that are not named like their fields in sidecar.proto.
var columnOf = map[string]string{
	"offset": "position_effect", "maker_offset": "maker_position_effect", "taker_offset": "taker_position_effect",
	"maker_fee": "maker_fee_amount", "taker_fee": "taker_fee_amount", "total": "amount", "long": "long_today", "short": "short_today",
}

var eventOf = map[string]string{
	"order": "insert", "trigger": "trigger", "amend": "amend", "cancel": "cancel",
	"deposit": "deposit", "withdrawal": "withdraw", "balance": "balance", "adjustment": "adjustment",
}

// rowFor returns the columns that SQL must have of an event.
func rowFor(e *pb.Event, table *tables.Table) anyevent.Values {
	want := make(anyevent.Values)
	for name, value := range anyevent.Want(e) {
		want[cmp.Or(columnOf[name], name)] = value
	}
	kind := want["type"]
	delete(want, "type")
	if event := eventOf[kind]; event != "" {
		want["event"] = event
	}
	if kind == "cancel" && want["reason"] != "" { // its word is not its name
		want["reason"] = record.CancelReason(pb.CancelReason_value[want["reason"]]).String()
	}
	switch table {
	case tables.AssetEntries:
		want["for_instrument"], want["instrument"] = e.Instrument, record.AccountStream
	case tables.CashMovements:
		want["instrument"] = record.AccountStream
	case tables.TradingStates:
		want["delisted"] = map[bool]string{true: "true"}[kind == "delisting"]
	}
	return want
}

// addQuantities gives each volume of a row its quantity. A lot that was not stated counts as 1.
func addQuantities(want anyevent.Values) {
	lot := big.NewRat(1, 1)
	if want["instrument"] == anyevent.WithLot {
		lot.SetString(anyevent.Lot)
	}
	for volume, quantity := range map[string]string{"volume": "quantity", "old_volume": "old_quantity", "display": "display_quantity"} {
		if lots, has := new(big.Rat).SetString(want[volume]); has {
			want[quantity] = anyevent.Plain(lots.Mul(lots, lot).FloatString(tables.PriceDecimals))
		}
	}
}

func (s *sentEvents) checkSQL(t *testing.T, source string, session *Session) {
	for _, h := range homes {
		from := h.table.Name
		if h.table == tables.RejectedRequests {
			from = "rejections"
		}
		s.compare(t, source, session, h, from, func(want anyevent.Values) {
			addQuantities(want)
			if from == "rejections" {
				want["client_order_text"] = cmp.Or(want["client_order_text"], want["client_order_id"])
			}
		})
	}
	for _, l := range append(slices.Clone(s.listings), &pb.Listing{Instrument: "UNLISTED"}) {
		_, rows, err := rowsOf(t, session, "from instruments where instrument = "+quote(l.Instrument))
		if err != nil || len(rows) != 1 {
			t.Fatalf("%s: %d instruments are %s: %v", source, len(rows), l.Instrument, err)
		}
		want := anyevent.Values{"tick_size": l.Tick, "base": l.Base, "quote": l.Quote, "lot": l.Lot, "fields": ""}
		if l.Fields != nil {
			want["fields"] = record.MakeOwnFields(l.Fields).String()
		}
		if fault := differs(rows[0], want); fault != "" {
			t.Errorf("%s: instrument %s: %s", source, l.Instrument, fault)
		}
	}
}

// checkFiles reads the files as another engine would, by the rules of docs/reference/lake.md.
func (s *sentEvents) checkFiles(t *testing.T, source string, lake *warehouse.Lake) {
	session := openEngine(t, Config{Lake: lake})
	for _, h := range homes {
		var paths []string
		for _, f := range must(lake.Files(t.Context(), h.table)) {
			path, _ := warehouse.LocalPath(f.Path)
			paths = append(paths, path)
		}
		columns := "*"
		switch h.table {
		case tables.OrderEvents:
			columns = `* replace (if(lacks_price or stated_in is null and states_zero is null and price = 0 and (event = 'cancel' or kind = 'market'), null, price) as price,
				if(stated_in is null and states_zero is null, nullif(old_price, 0), old_price) as old_price,
				nullif(side, 'none') as side, nullif(position_effect, 'none') as position_effect), stated_old_quantity as old_quantity, stated_display as display_quantity`
		case tables.Trades, tables.Busts:
			columns = "* replace (" + feeInFiles("maker", record.ZeroMakerFee, record.LacksMakerFee) + ", " + feeInFiles("taker", record.ZeroTakerFee, record.LacksTakerFee) +
				fmt.Sprintf(`, case when taker_side <> 'none' then taker_side when marks & %d <> 0 then null when marks & %d <> 0 or maker_account <> 0 and taker_account <> 0 then 'none' end as taker_side,
				nullif(maker_position_effect, 'none') as maker_position_effect, nullif(taker_position_effect, 'none') as taker_position_effect)`, record.UnknownSide, record.NoTaker)
		case tables.AccountUpdates:
			var stated []string
			for name, mark := range lacking {
				stated = append(stated, fmt.Sprintf("if(marks & %d <> 0, null, %s) as %[2]s", mark, name))
			}
			columns = "* replace (" + strings.Join(stated, ", ") + ")"
		case tables.TradingStates:
			columns = fmt.Sprintf("* replace (if(marks & %d <> 0, null, phase) as phase)", record.LacksPhase)
		case tables.AssetEntries:
			columns = "* replace (nullif(asset, 'XXX') as asset, if(amount_decimals = 19, null, amount) as amount, if(locked_decimals = 19, null, locked) as locked)"
		case tables.RejectedRequests, tables.OtherEvents:
			columns = "* replace (for_instrument as instrument)"
		}
		s.compare(t, source, session, h, fmt.Sprintf("(select %s from read_parquet(%s))", columns, list(paths)), func(want anyevent.Values) {
			hasLot := want["instrument"] == anyevent.WithLot && h.table != tables.RejectedRequests
			if hasLot && want["volume"] != "" && want["quantity"] == "" {
				lots := anyevent.Values{"instrument": anyevent.WithLot, "volume": want["volume"]}
				addQuantities(lots)
				want["quantity"] = lots["quantity"]
			}
		})
	}
}

func feeInFiles(side string, zero, lacks record.Marks) string {
	return fmt.Sprintf(`if(marks & %[3]d <> 0 or %[1]s_fee_amount = 0 and %[1]s_fee_asset = 'XXX' and coalesce(marks, 0) & %[2]d = 0, null, %[1]s_fee_amount) as %[1]s_fee_amount,
		nullif(%[1]s_fee_asset, 'XXX') as %[1]s_fee_asset`, side, zero, lacks)
}

// compare checks the rows of one table. adjust changes what is expected of a row.
func (s *sentEvents) compare(t *testing.T, source string, session *Session, h home, from string, adjust func(anyevent.Values)) {
	t.Helper()
	_, rows, err := rowsOf(t, session, fmt.Sprintf("from %s where %s order by global_seq", from, h.where))
	events := slices.DeleteFunc(slices.Clone(s.events), func(e *pb.Event) bool { return !slices.Contains(h.types, anyevent.Want(e)["type"]) })
	if err != nil || len(rows) != len(events) || len(rows) == 0 {
		t.Errorf("%s: %s has %d rows for %d events: %v", source, h.table.Name, len(rows), len(events), err)
		return
	}
	for i, e := range events {
		want := rowFor(e, h.table)
		adjust(want)
		if fault := differs(rows[i], want); fault != "" {
			t.Errorf("%s: %s: %s in %.500v", source, h.table.Name, fault, e)
			return
		}
	}
}

func differs(got row, want anyevent.Values) (fault string) {
	for name, value := range want {
		stored, has := got[name]
		if !has {
			return "there is no column " + name
		}
		text := valueText(name, stored)
		isWord := text != "" && strings.HasSuffix(value, "_"+strings.ToUpper(strings.ReplaceAll(text, "-", "_")))
		if text != value && !isWord {
			return fmt.Sprintf("%s is %.200q, not %.200q", name, text, value)
		}
	}
	return ""
}

// valueText returns a column's value in the form of anyevent.Values.
func valueText(column string, v any) string {
	switch v := v.(type) {
	case duckdb.Decimal:
		unit := new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(v.Scale)), nil)
		return anyevent.Plain(new(big.Rat).SetFrac(v.Value, unit).FloatString(int(v.Scale)))
	case []byte:
		return fmt.Sprintf("%x", v)
	case time.Time:
		return v.Format("20060102")
	case string:
		return v
	case int64:
		if column == "client_order_id" && v != 0 { // the files have no unsigned integers
			return fmt.Sprint(uint64(v))
		}
		if strings.HasSuffix(column, "_today") {
			return fmt.Sprint(v)
		}
	}
	if text := fmt.Sprint(v); !slices.Contains([]string{"<nil>", "0", "false"}, text) {
		return text
	}
	return ""
}

// checkViews asks the views that unite all kinds of events.
func (s *sentEvents) checkViews(t *testing.T, session *Session, transactions uint64) {
	count := map[string]int{}
	for _, e := range s.events {
		if len(e.Fields) > 0 {
			count[anyevent.Want(e)["type"]]++
		}
	}
	for kind, event := range map[string]string{"order": "insert", "rejection": "rejection", "other": "other", "trade": "trade", "deposit": "deposit"} {
		if got := one[int](t, session, "select count(distinct global_seq) from audit_trail where fields is not null and event = "+quote(event)); got != count[kind] {
			t.Errorf("audit_trail has %d of %d events %s with fields", got, count[kind], event)
		}
	}
	if got, want := one[string](t, session, "select concat_ws(' ', count(*), max(sequence)) from transactions"), fmt.Sprint(transactions, transactions); got != want {
		t.Errorf("the count and the last number of the transactions are %s, not %s", got, want)
	}
}
