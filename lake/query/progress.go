package query

import bindings "github.com/duckdb/duckdb-go-bindings"

// Progress returns how much of the running statement is done, from 0 to 100, or a
// negative number if unknown. It may be called while another goroutine uses the
// connection.
func (c *Conn) Progress() float64 {
	if r, err := c.engine.readingOf(c.key); err == nil && r.rows.Load() > 0 { // DuckDB does not see into scanFunction
		return 100 * float64(r.rowsDone.Load()) / float64(r.rows.Load())
	}
	p := bindings.QueryProgress(c.conn)
	percent, _, _ := bindings.QueryProgressTypeMembers(&p)
	return percent
}
