//go:build linux

package query

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

var lastName = regexp.MustCompile(`\w+( AS \()?$`)

// A statement may give its tables and columns the names that a view uses, and pass them to that view.
func TestViewsMeetNoNameOfAStatement(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	_, _, entry := tradingCluster(t, "spot", "USD", "0.01", 7)
	entry.Shards = ""
	common, _ := commonView(t, entry)
	alone := connectTo(t, Config{Lake: must(warehouse.Open(t.Context(), entry.Lake, warehouse.Options{}))})
	var with []string
	for _, name := range regexp.MustCompile(`\w+ AS \(|(FROM|JOIN) (temp\.main\.)?[a-z_]+`).FindAllString(publicSQL+viewsSQL+bookSQL+foreignSQL+foreignStatementSQL+" given AS (", -1) {
		with = append(with, `"`+strings.TrimSuffix(lastName.FindString(name), " AS (")+`" as (select true as mine)`)
	}
	slices.Sort(with)
	with = slices.Compact(with)
	columns := strings.Fields("given given_id given_symbol given_moment given_period internal_listed internal_source cluster price account id")
	row := "(select true as " + strings.Join(columns, ", true as ") + ") t"
	allAreMine := "(select mine from given natural join last) and t.id and " + strings.Join(columns, " and ")
	calls := map[string][]string{
		"bars": {"'1m'", "'UTC'"}, "daily_bars": {"'UTC'", "'00:00'"}, "book_at": {"'A'", "now()"}, "positions_at": {"now()"}, "balances_at": {"now()"},
		"assets_at": {"now()"}, "find_order": {"1"}, "order_life": {"1"}, "statement": {"7"}, "asset_statement": {"7", "'USD'"}, "orders_at": {"now()"},
	}
	if got, want := slices.Sorted(maps.Keys(calls)), slices.Sorted(maps.Keys(viewMacros)); !slices.Equal(got, want) {
		t.Errorf("the views are %s, but this test calls %s", want, got)
	}
	for view, arguments := range calls {
		hidden := slices.Clone(arguments)
		hidden[0] = fmt.Sprintf("case when %s then %s end", allAreMine, hidden[0])
		const rows = "select concat(count(*), to_json(list(result order by result)))"
		plain := fmt.Sprintf("%s from %s(%s) result", rows, view, strings.Join(arguments, ", "))
		among := fmt.Sprintf("with %s %s from %s, %s(%s) result", strings.Join(with, ", "), rows, row, view, strings.Join(hidden, ", "))
		conns := map[string]*Conn{"alone": alone}
		if view == "book_at" { // the common view only passes on the arguments of the others
			conns["in the common view"] = common
		}
		for name, c := range conns {
			if got, want := firstText(t.Context(), c, nil, among), answer(t, c, plain); got != want {
				t.Errorf("%s %s: %.300s, want %s", view, name, got, want)
			}
		}
	}
}
