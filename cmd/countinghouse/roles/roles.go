// Package roles prints which exchange of a cluster is active and which stands by.
package roles

import (
	"fmt"
	"time"

	"github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/cli/output"
)

// Header names the columns of Row.
var Header = []string{"role", "records", "lag", "checkpoint", "standby", "last takeover", "lost records"}

// Row returns the columns for an exchange, which is nil if it does not answer.
func Row(p *output.Printer, r *exchangepb.RoleResponse) []string {
	if r == nil {
		return []string{p.Bad("down"), "-", "-", "-", "-", "-", "-"}
	}
	role, standby := "stands by", "-"
	if r.Active {
		role, standby = p.Good("active"), p.Bad("no")
		if r.Covered {
			standby = "yes"
		}
	}
	return []string{
		role, output.Count(r.GlobalSeq), output.Count(r.LagRecords), ago(r.CheckpointSeconds), standby, took(r.TakeoverSeconds), output.Count(r.LostRecords),
	}
}

func ago(seconds float64) string {
	if seconds <= 0 {
		return "none"
	}
	return time.Duration(seconds*1e9).Round(time.Second).String() + " old"
}

func took(seconds float64) string {
	if seconds <= 0 {
		return "none"
	}
	return fmt.Sprintf("%.0f ms", seconds*1000)
}
