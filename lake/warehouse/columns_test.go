package warehouse

import (
	"slices"
	"strings"
	"testing"

	"github.com/apache/iceberg-go"

	"github.com/countinghouse/countinghouse/lake/tables"
)

func withColumn(s *iceberg.Schema, id int, name string) *iceberg.Schema {
	return iceberg.NewSchema(0, append(s.Fields(), iceberg.NestedField{ID: id, Name: name, Type: iceberg.PrimitiveTypes.String})...)
}

func TestATableGetsColumnsInAnyOrderAndKeepsUnknownOnes(t *testing.T) {
	l := open(t, t.TempDir())
	trades := appendTrade(t, l, 1)
	later := withColumn(tables.Trades.Schema(2), 500, "later")
	if first := firstColumns(later); first.NumFields() >= later.NumFields() {
		t.Error("a catalog would give the later column another id")
	}
	var err error
	for _, wanted := range []*iceberg.Schema{later, tables.Trades.FinishedSchema(2), later} {
		trades, err = l.AddColumns(t.Context(), tables.Trades, trades, wanted)
		must(t, err)
	}
	if LacksColumns(trades, later) || !HasDerived(trades) {
		t.Errorf("the table is %s", trades.Schema())
	}
	appendTrade(t, l, 2)
	for _, f := range expectTrades(t, l, 2) {
		if f.Stores("later") || f.IsNewer() || !f.Stores("price") {
			t.Errorf("%s is taken for a file of a later release", f.Path)
		}
	}
	for _, taken := range []*iceberg.Schema{withColumn(tables.Trades.Schema(2), 500, "other"), withColumn(tables.Trades.Schema(2), 501, "later")} {
		if _, err := l.AddColumns(t.Context(), tables.Trades, trades, taken); err == nil || !strings.Contains(err.Error(), "another engine") {
			t.Errorf("an id or a name that is taken: %v", err)
		}
	}
}

func TestAnotherEnginesColumnLeavesRoomForOurs(t *testing.T) {
	const releasedIDs = 33 // of trades in v0.7
	l, wanted := open(t, t.TempDir()), tables.Trades.FinishedSchema(2)
	released := slices.DeleteFunc(wanted.Fields(), func(f iceberg.NestedField) bool { return f.ID > releasedIDs })
	trades, err := l.CreateTable(t.Context(), ID(tables.Trades), withColumn(iceberg.NewSchema(0, released...), releasedIDs+1, "theirs"))
	must(t, err)
	trades, err = l.AddColumns(t.Context(), tables.Trades, trades, wanted)
	must(t, err)
	if theirs, _ := trades.Schema().FindFieldByID(releasedIDs + 1); theirs.Name != "theirs" || LacksColumns(trades, wanted) {
		t.Errorf("the table is %s", trades.Schema())
	}
}
