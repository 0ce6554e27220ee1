package main

// Releases up to v0.8 had one schema. This file says what today's public must make of the answers that they gave.

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/samples"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/record"
)

const auditTrail = "public.audit_trail"

// alsoPublic are the lake's tables whose rows public shows too. Its trades were standing_trades.
var alsoPublic = []string{"busts", "order_events", "account_updates", "asset_entries", "other_events", "settlements"}

// readShown gives each table the name that has its rows today, with the schema.
func readShown(t *testing.T, release, dir string) samples.Shown {
	shown := samples.ReadShown(t, release, dir)
	named := make(map[string]samples.Table)
	for name, table := range shown.Tables {
		isStored := slices.ContainsFunc(tables.All, func(t *tables.Table) bool { return t.Name == name })
		correctQuantities(table)
		switch {
		case strings.Contains(name, "."):
			named[name] = table
		case isStored:
			named["stored."+name] = table
		default:
			named["public."+strings.TrimPrefix(name, "standing_")] = table
		}
		if slices.Contains(alsoPublic, name) {
			named["public."+name] = table
		}
	}
	shown.Tables = named
	return shown
}

func (c sqlClient) compareAny(name string, want samples.Table) {
	c.t.Helper()
	switch {
	case name == "stored.cash_movements" && !slices.ContainsFunc(rowsOf(want), row.saysLabelsAreComplete):
		c.compare(name+" where coalesce(participant, '') not like 'ids-%'", want) // today's writer adds a mark once it has read the events
	case strings.HasPrefix(name, "stored."):
		c.compare(name, want)
	default:
		c.comparePublic(name, want)
	}
}

// saysLabelsAreComplete takes a row of stored.cash_movements; see catalog.Coverage.
func (r row) saysLabelsAreComplete() bool { return strings.HasPrefix(r["participant"], "ids-") }

// row has a row's values by column. It lacks those that are null.
type row map[string]string

func rowsOf(table samples.Table) (rows []row) {
	for _, values := range table.Rows {
		r := make(row)
		for i, value := range values {
			if value != nil {
				r[table.Columns[i]] = *value
			}
		}
		rows = append(rows, r)
	}
	return rows
}

// replacedBy has the columns that now show what another one had.
var replacedBy = map[string]string{
	"account": "account_text", "maker_account": "maker_account_text", "taker_account": "taker_account_text", "trade_id": "trade_text",
	"order_id": "order_text", "maker_order_id": "maker_order_text", "taker_order_id": "taker_order_text", "client_order_id": "client_order_text",
	"reference": "reference_text", "fee": "fee_amount", "maker_fee": "maker_fee_amount", "taker_fee": "taker_fee_amount", "instrument": "for_instrument",
	"long": "long_today", "short": "short_today",
}

var (
	renamedEvents = map[string]string{"insert": "order", "withdraw": "withdrawal", "open": "account_opened"}
	onlyStored    = regexp.MustCompile(`_(text|fee_amount|ticks|units|decimals|today|history)$|^(seq|time_ns|transaction_end|fee_amount|fee_asset|` +
		`frozen_margin|frozen_fee|cancel_own|for_instrument|event_global_seq)$`)
	idColumn      = regexp.MustCompile(`(account|_id|reference)$`)
	trailingZeros = regexp.MustCompile(`^(-?\d+)(?:\.0+|(\.\d*[1-9])0+)$`)
)

// modernize changes a release's row as the changelog says.
func (r row) modernize() {
	for column, source := range replacedBy {
		if value, isSet := r[source]; isSet {
			r[column] = value
		}
	}
	if event, isRenamed := renamedEvents[r["event"]]; isRenamed {
		r["event"] = event
	}
	if r["detail"] == "delisted" {
		r["event"] = "delisting"
	}
	maps.DeleteFunc(r, func(column, value string) bool {
		isNoID := idColumn.MatchString(column) && value == "0"
		isOfOurExchange := column == "forced" || strings.HasSuffix(column, "_today") || strings.HasSuffix(column, "_history")
		return isNoID || isOfOurExchange || value == record.AccountStream
	})
}

// text returns some columns, without the decimals that change no value, and without what a release may have invented.
func (r row) text(columns []string) string {
	var parts []string
	for _, column := range columns {
		value, isSet := r[column]
		isInvented := wasInvented(column, value) && !strings.HasSuffix(column, "fee_asset")
		isAssetOfNothing := strings.HasSuffix(column, "fee_asset") && strings.Trim(r[strings.TrimSuffix(column, "_asset")], "0.") == ""
		if isSet && !isInvented && !isAssetOfNothing {
			parts = append(parts, column+"="+trailingZeros.ReplaceAllString(value, "$1$2"))
		}
	}
	return strings.Join(parts, " ")
}

// dropUnshown removes the values in whose place releases up to v0.8 showed null, or a hash without its text.
func (r row) dropUnshown(table string) {
	maps.DeleteFunc(r, isPartOfALot)
	if table == auditTrail {
		delete(r, "client_order_id")
	}
	if r["event"] == "account_opened" {
		delete(r, "account")
	}
}

func isPartOfALot(column, value string) bool {
	countsLots := strings.HasSuffix(column, "volume") || column == "display"
	return countsLots && strings.Contains(trailingZeros.ReplaceAllString(value, "$1$2"), ".")
}

// isNoEntry reports whether a row of asset_entries is a fee, which public has with its trade, or the importer's list of files.
func (r row) isNoEntry() bool { return strings.HasSuffix(r["event"], "-fee") || r["asset"] == "import" }

// isTakenBack reports whether a row is an import's bust. Releases up to v0.8 showed its stored form in place of its trade.
func (r row) isTakenBack(table string) bool {
	return r["cluster"] == "history" && (table == "public.busts" || r["event"] == "bust")
}

// comparePublic expects each row that the release showed, and no other unless the table is the audit trail, which has gained some.
func (c sqlClient) comparePublic(name string, want samples.Table) {
	c.t.Helper()
	got := c.table("select * from " + name)
	for _, column := range want.Columns {
		if !slices.Contains(got.Columns, column) && !onlyStored.MatchString(column) {
			c.t.Errorf("%s has lost the column %s", name, column)
		}
	}
	columns := slices.DeleteFunc(slices.Clone(got.Columns), func(column string) bool {
		return !slices.Contains(want.Columns, column) && !slices.Contains(want.Columns, replacedBy[column])
	})
	surplus := make(map[string]int)
	for _, r := range rowsOf(got) {
		r.dropUnshown(name)
		if !r.isTakenBack(name) {
			surplus[r.text(columns)]++
		}
	}
	for _, r := range rowsOf(want) {
		r.modernize()
		r.dropUnshown(name)
		if !r.isNoEntry() && !r.isTakenBack(name) {
			surplus[r.text(columns)]--
		}
	}
	for _, text := range slices.Sorted(maps.Keys(surplus)) {
		if n := surplus[text]; n < 0 || n > 0 && name != auditTrail {
			c.t.Errorf("%s has %+d of: %s", name, n, text)
		}
	}
}

// expectRecords checks that public has the trades and orders of our exchange's records, and that all its tables can be read.
func (c sqlClient) expectRecords(records []record.Record) {
	c.t.Helper()
	var want []string
	for i := range records {
		switch r := &records[i]; r.Type {
		case record.TypeTradeExecuted:
			t := r.TradeExecuted()
			want = append(want, fmt.Sprintln(r.GlobalSeq, t.TradeID, t.TakerAccount, t.Volume))
		case record.TypeOrderInsert:
			o := r.OrderInsert()
			want = append(want, fmt.Sprintln(r.GlobalSeq, o.OrderID, o.Account, o.Volume))
		}
	}
	var got []string
	const query = "select global_seq, trade_id, taker_account, quantity from trades union all select global_seq, order_id, account, quantity from orders"
	for _, r := range c.table(query).Rows {
		got = append(got, fmt.Sprintln(*r[0], *r[1], *r[2], *r[3]))
	}
	slices.Sort(got)
	slices.Sort(want)
	if len(want) == 0 || !slices.Equal(got, want) {
		c.t.Errorf("public has the trades and orders\n%s\nand the records have\n%s", got, want)
	}
	for _, name := range c.table("select table_name from information_schema.tables where table_schema = 'public'").Rows {
		c.table("select * from " + *name[0])
	}
}
