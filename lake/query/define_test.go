package query

import (
	"strings"
	"testing"
)

func TestAfterAWarmUpTradesAreDefined(t *testing.T) {
	e := connect(t).engine
	e.WarmUp(t.Context())
	c := must(e.Connect())
	defer c.Close()
	warm := c.defined["trades"]
	answer(t, c, "select count(*) from trades")
	if warm == nil || c.defined["trades"] != warm {
		t.Error("the first query had to define its table")
	}
}

func TestARunShowsNothingOfItsOuterStatement(t *testing.T) {
	c := connect(t)
	r := must(c.Run(t.Context(), must(c.Prepare(t.Context(), "select 1 a, 2 a; -- twice", nil)), nil))
	r.Close()
	if name := r.Columns[1].Name; name != "a" {
		t.Errorf("the second column is called %s", name)
	}
	value := "x"
	got := firstText(t.Context(), c, nil, "select $1::int::text", &value)
	if !strings.Contains(got, "Conversion Error") || strings.Contains(got, "query(") {
		t.Error(got)
	}
}
