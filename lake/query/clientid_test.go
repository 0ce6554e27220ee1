package query

import (
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/laketest"
)

func TestAClientsTextIsNotTakenForANumber(t *testing.T) {
	long.Scenario(t)
	c := connectTo(t, Config{Client: laketest.StartShards(t, 1).Client})
	for condition, refused := range map[string]bool{"= '007'": true, "in ('7', '1e3')": true, "= 'abc'": true, "= '7'": false, "= client_id('007')": false} {
		_, err := c.Prepare(t.Context(), "from orders where client_order_id "+condition, nil)
		if (err != nil) != refused || refused && !strings.Contains(err.Error(), "client_order_text") {
			t.Errorf("client_order_id %s: %v", condition, err)
		}
	}
}
