package query

import (
	"testing"

	ch "github.com/countinghouse/countinghouse"
)

func TestAStatementIsDescribedAgainOnlyIfItsTypesMayDiffer(t *testing.T) {
	t.Parallel()
	m := openMarket(t)
	m.publish(0, tradeOf(1, 1))
	c := connectTo(t, Config{Client: m.shards})
	const query = "select price, $1 from trades"
	first := must(c.Prepare(t.Context(), query, nil))
	first.Columns[0].Name = "the caller's own"
	again := must(c.Prepare(t.Context(), query, nil))
	if again.Columns[0].Type != first.Columns[0].Type || again.Columns[0].Name != "price" {
		t.Errorf("the statement was described again, or shares its columns: %v", again.Columns)
	}
	if got := must(c.Prepare(t.Context(), query, []string{"DATE"})).Columns[1].Type.String(); got != "DATE" {
		t.Errorf("with another parameter: %s", got)
	}
	must(0, m.w.ListPairs(t.Context(), ch.Pair{Instrument: "B", Tick: ch.MustDecimal("0.001")}))
	m.publish(1, tradeOf(2, 1))
	answer(t, c, "from trades")
	if got := must(c.Prepare(t.Context(), query, nil)).Columns[0].Type.Scale; got != 3 {
		t.Errorf("after a finer tick, the price has %d decimals", got)
	}
}
