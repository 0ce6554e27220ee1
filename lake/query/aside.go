package query

import (
	"context"

	"github.com/countinghouse/countinghouse/lake/query/internal/prune"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

// aside is a connection on which the engine itself reads rows of a cut, without their derived columns, while a statement
// waits for the result.
type aside struct {
	*Conn
	reading *reading
}

// openAside opens a connection, which the caller ends with disconnect.
func (c *cut) openAside(ctx context.Context) (*aside, error) {
	conn, err := c.of.engine.connectBare()
	if err != nil {
		return nil, err
	}
	a := &aside{Conn: conn, reading: conn.see(ctx, []*cut{c})[0]}
	a.reading.needed, a.reading.underived = make(map[*tables.Table]selection), true
	return a, nil
}

// rows returns the query for a table's rows in the wanted files of the lake, and from the shards. It replaces the table's last such query.
func (a *aside) rows(t *tables.Table, wanted warehouse.Wanted) string {
	a.reading.needed[t] = a.reading.choose(t, byBounds(wanted), prune.Top{})
	return a.reading.source(t).query(a.keyOf(a.reading.cut))
}

func (a *aside) eachRow(query string, yield func(columns []Vector, row int)) error {
	return a.forRows(a.reading.ctx, query, yield)
}

func (c *Conn) forRows(ctx context.Context, query string, yield func(columns []Vector, row int)) error {
	result, err := c.streamRows(ctx, query)
	if err != nil {
		return err
	}
	defer result.Close()
	for {
		vectors, rows, err := result.Next()
		if err != nil || rows == 0 {
			return err
		}
		for row := range rows {
			yield(vectors, row)
		}
	}
}

// between wants the files that may have rows with a global_seq from first to last.
func between(first, last uint64) warehouse.Wanted {
	return func(f *warehouse.File) bool { return f.Overlaps(first, last) }
}
