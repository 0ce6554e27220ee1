package query

import (
	"fmt"
	"testing"

	"github.com/countinghouse/countinghouse/lake/tables"
)

func TestAPriceGetsFewerDecimalsAsByACast(t *testing.T) {
	t.Parallel()
	c := connect(t)
	const prices = `(select (sign * p::decimal(38, 12))::decimal(38, 12) as p from unnest([1, -1]) s(sign), unnest([null, '0', '0.000000000001', '0.5', '0.499999999999',
		'60001.25', '18446744.073709551615', '18446744.073709551616', '999999999999999999', '9999999999999999999999999.999999999995']) t(p))`
	for decimals := range tables.PriceDecimals + 1 {
		ours, cast := withDecimals("p", decimals), fmt.Sprintf("p::decimal(38, %d)", decimals)
		query := fmt.Sprintf("select count(*), bool_and(%[1]s is not distinct from %[2]s and typeof(%[1]s) = typeof(%[2]s)) from %[3]s", ours, cast, prices)
		if got := answer(t, c, query); got != "20 true" {
			t.Errorf("with %d decimals: %s", decimals, got)
		}
	}
}
