package query

import (
	"sync/atomic"

	bindings "github.com/duckdb/duckdb-go-bindings"
)

// progress counts the rows in the files of the scans that a statement has begun.
type progress struct{ rows, rowsDone atomic.Int64 }

// Progress returns how much of the running statement is done, from 0 to 100, or a
// negative number if unknown. It may be called while another goroutine uses the
// connection.
func (c *Conn) Progress() float64 {
	if rows := c.progress.rows.Load(); rows > 0 { // DuckDB does not see into scanFunction
		return 100 * float64(c.progress.rowsDone.Load()) / float64(rows)
	}
	p := bindings.QueryProgress(c.conn)
	percent, _, _ := bindings.QueryProgressTypeMembers(&p)
	return percent
}
