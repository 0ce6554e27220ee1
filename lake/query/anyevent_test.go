//go:build linux

package query

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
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
	t.Parallel()
	w := must(writer.Open(t.Context(), writer.Options{Dir: t.TempDir(), BacklogBytes: 35 << 20}))
	defer w.Close()
	shards := must(client.New(must(client.LoadMap(w.Shards())), client.Options{}))
	defer shards.Close()
	lake := must(warehouse.Open(t.Context(), t.TempDir(), warehouse.Options{}))
	exporter := func() *export.Exporter { return export.New(export.Config{Client: shards, Lake: lake}) } // each is a restart

	source, engine, sequence := anyevent.New(2), sidecar.Publisher(w), uint64(0)
	sent := sentEvents{listings: source.Listings(), busted: make(map[*pb.Event]bool)}
	must(engine.List(t.Context(), &pb.ListRequest{Listings: sent.listings}))
	for round := range 3 {
		if round > 0 {
			must(exporter().Once(t.Context()))
		}
		request := &pb.PublishRequest{Durable: true}
		for range 200 {
			sequence++
			next := source.Transaction(sequence)
			sent.bustSome(next)
			request.Transactions, sent.events = append(request.Transactions, next), append(sent.events, next.Events...)
		}
		must(engine.Publish(t.Context(), request))
	}
	if names := source.Uncovered(); len(names) > 0 {
		t.Errorf("package anyevent does not cover %v: see CONTRIBUTING.md", names)
	}

	sent.checkPublic(t, "shards", openEngine(t, Config{Client: shards}))
	both := openEngine(t, Config{Lake: lake, Client: shards})
	sent.checkPublic(t, "lake and shards", both)
	sent.checkStored(t, both)
	sent.checkViews(t, both, sequence)
	through := must(exporter().Once(t.Context()))
	for _, table := range tables.All {
		must(exporter().Compact(t.Context(), table))
	}
	sent.checkFiles(t, "exported files", lake)
	checkReadBack(t, lake, shards, through)

	oldlake.Unfinish(t, lake, nil, tables.All...)
	sent.checkPublic(t, "unfinished lake", openEngine(t, Config{Lake: lake}))
	must(0, exporter().FinishRows(t.Context()))
	sent.checkFiles(t, "files that were finished later", lake)
	sent.checkPublic(t, "lake", openEngine(t, Config{Lake: lake}))
	checkReadBack(t, lake, shards, through)
}

type sentEvents struct {
	listings []*pb.Listing
	events   []*pb.Event
	busted   map[*pb.Event]bool // has the trades that were undone, and their busts
}

// bustSome adds a bust to some transactions that begin with a trade. The busts of the source fit no trade.
func (s *sentEvents) bustSome(t *pb.Transaction) {
	if e := t.Events[0]; e.GetTrade() != nil && t.Sequence%4 == 0 {
		bust := &pb.Event{Instrument: e.Instrument, Body: &pb.Event_Bust{Bust: e.GetTrade()}, Fields: map[string]string{"why": "mistyped"}}
		t.Events, s.busted[e], s.busted[bust] = append(t.Events, bust), true, true
	}
}

// withItsTrade returns a bust of bustSome with the data of its trade, and the fields of both.
func (s *sentEvents) withItsTrade(bust *pb.Event) *pb.Event {
	trade := s.events[slices.IndexFunc(s.events, func(e *pb.Event) bool { return e.GetTrade() == bust.GetBust() })]
	whole := &pb.Event{Instrument: bust.Instrument, Body: bust.Body, Data: trade.Data, Fields: make(map[string]string)}
	maps.Copy(whole.Fields, trade.Fields)
	maps.Copy(whole.Fields, bust.Fields)
	return whole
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

func typeOfEvent(e *pb.Event) string {
	m := e.ProtoReflect()
	return string(m.WhichOneof(m.Descriptor().Oneofs().ByName("body")).Name())
}

// valuesOf is anyevent.Want, with the word for a cancel's reason, which is not its name.
func valuesOf(e *pb.Event) anyevent.Values {
	want := anyevent.Want(e)
	if reason := e.GetCancel().GetReason(); reason != 0 {
		want["reason"] = record.CancelReason(reason).String()
	}
	return want
}

// rowFor returns the columns that a stored table must have of an event.
func rowFor(e *pb.Event, table *tables.Table) anyevent.Values {
	want := make(anyevent.Values)
	for name, value := range valuesOf(e) {
		want[cmp.Or(columnOf[name], name)] = value
	}
	kind := want["type"]
	delete(want, "type")
	if event := eventOf[kind]; event != "" {
		want["event"] = event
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

var quantityOf = map[string]string{"volume": "quantity", "old_volume": "old_quantity", "display": "display_quantity"}

// lotIn returns the lot of a row's instrument. One that was not stated counts as 1.
func lotIn(want anyevent.Values) *big.Rat {
	lot := big.NewRat(1, 1)
	if want["instrument"] == anyevent.WithLot {
		lot.SetString(anyevent.Lot)
	}
	return lot
}

// addQuantities gives each volume of a row its quantity.
func addQuantities(want anyevent.Values) {
	for volume, quantity := range quantityOf {
		if lots, has := new(big.Rat).SetString(want[volume]); has {
			want[quantity] = anyevent.Plain(lots.Mul(lots, lotIn(want)).FloatString(tables.PriceDecimals))
		}
	}
}

// addVolumes is the reverse of addQuantities.
func addVolumes(want anyevent.Values) {
	for volume, quantity := range quantityOf {
		if size, has := new(big.Rat).SetString(want[quantity]); has {
			want[volume] = anyevent.Plain(size.Quo(size, lotIn(want)).FloatString(tables.PriceDecimals))
		}
	}
}

func (s *sentEvents) checkStored(t *testing.T, session *Session) {
	for _, h := range homes {
		s.compare(t, "stored", session, h, "stored."+h.table.Name, func(want anyevent.Values) {
			if h.table != tables.RejectedRequests {
				addQuantities(want)
			}
		})
	}
}

// publicHomes has the types of the events in each table of public.
var publicHomes = map[string]string{
	"trades": "trade", "busts": "bust", "orders": "order", "order_events": "order trigger amend cancel", "rejections": "rejection", "other_events": "other",
	"trading_states": "trading_state delisting", "settlements": "settlement", "account_updates": "account_update",
	"asset_entries": "deposit withdrawal balance adjustment", "accounts": "account_opened",
}

// unsentColumns are the only columns of public whose values do not come from their event.
var unsentColumns = []string{"time", "global_seq", "trading_day", "base", "quote"}

var publicNames = strings.NewReplacer("offset", "position_effect", "total", "amount")

// publicRow returns all that a table of public may show of an event.
func publicRow(e *pb.Event, table string) anyevent.Values {
	want := make(anyevent.Values)
	for name, value := range valuesOf(e) {
		want[publicNames.Replace(name)] = value
	}
	for id, kind := range idKindOf {
		if text := want[textColumn(id)]; text != "" && want[id] == fmt.Sprint(kind.numberOf(text)) {
			want[id] = text
		}
	}
	addQuantities(want)
	for _, flag := range []string{"halted", "final", "kept_priority"} { // the request cannot leave them out
		if value, has := want[flag]; has {
			want[flag] = cmp.Or(value, "false")
		}
	}
	switch table {
	case "order_events", "asset_entries":
		want["event"] = want["type"]
	case "trading_states":
		want["delisted"] = fmt.Sprint(want["type"] == "delisting")
	case "orders":
		if effect := e.GetOrder().Offset; effect != 0 {
			want["reduce_only"] = fmt.Sprint(effect == pb.Offset_OFFSET_REDUCE || effect == pb.Offset_OFFSET_CLOSE_POSITION)
		}
	}
	if table == "rejections" {
		want["requests"], want["only_counted"] = "1", "false"
		if want["quantity"] == "0" && e.Instrument == anyevent.WithLot { // only whole lots count here
			want["volume"] = "0"
		}
	} else {
		addVolumes(want)
	}
	delete(want, "type")
	return want
}

// differsInPublic is differs, and also finds a value that nobody has sent.
func differsInPublic(got row, want anyevent.Values) (fault string) {
	maps.DeleteFunc(want, func(_, value string) bool { return value == "" })
	texts := make(row)
	for name, value := range got {
		if _, isSent := want[name]; !isSent && value != nil && !slices.Contains(unsentColumns, name) {
			return fmt.Sprintf("%s is %.200q, which nobody has sent", name, fmt.Sprint(value))
		}
		if value != nil {
			texts[name] = cmp.Or(valueText(name, value), fmt.Sprint(value))
		}
	}
	return differs(texts, want)
}

func (s *sentEvents) checkPublic(t *testing.T, source string, session *Session) {
	for table, types := range publicHomes {
		events := slices.DeleteFunc(slices.Clone(s.events), func(e *pb.Event) bool {
			kind := typeOfEvent(e)
			return !slices.Contains(strings.Fields(types), kind) || s.busted[e] != (kind == "bust")
		})
		_, rows, err := rowsOf(t, session, "from "+table+" order by global_seq")
		if err != nil || len(rows) != len(events) || len(rows) == 0 {
			t.Errorf("%s: %s has %d rows for %d events: %v", source, table, len(rows), len(events), err)
			continue
		}
		for i, e := range events {
			if table == "busts" {
				var fields map[string]string // a merged object has other escapes
				must(0, json.Unmarshal([]byte(rows[i]["fields"].(string)), &fields))
				e, rows[i]["fields"] = s.withItsTrade(e), record.MakeOwnFields(fields).String()
			}
			if fault := differsInPublic(rows[i], publicRow(e, table)); fault != "" {
				t.Errorf("%s: %s: %s in %.500v", source, table, fault, e)
				break
			}
		}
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
	events := slices.DeleteFunc(slices.Clone(s.events), func(e *pb.Event) bool { return !slices.Contains(h.types, typeOfEvent(e)) })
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
			count[typeOfEvent(e)]++
		}
	}
	for _, event := range []string{"order", "rejection", "other", "trade", "deposit", "withdrawal", "account_opened", "delisting"} {
		if got := one[int](t, session, "select count(distinct global_seq) from audit_trail where fields is not null and event = "+quote(event)); got != count[event] {
			t.Errorf("audit_trail has %d of %d events %s with fields", got, count[event], event)
		}
	}
	if got, want := one[string](t, session, "select concat_ws(' ', count(*), max(sequence)) from transactions"), fmt.Sprint(transactions, transactions); got != want {
		t.Errorf("the count and the last number of the transactions are %s, not %s", got, want)
	}
}
