package query

// The functions with _at begin from a checkpoint of the present, and read only the records after it. checkpoints.sql turns its
// entries into rows.

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"sync"
	"time"

	bindings "github.com/duckdb/duckdb-go-bindings"

	"github.com/countinghouse/countinghouse/feed/present"
	"github.com/countinghouse/countinghouse/lake/presents"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/record"
)

const (
	// checkpointsListedFor is how long the list of a lake's checkpoints is used.
	checkpointsListedFor = time.Second
	// checkpointKeptFor is how long the last checkpoint stays in memory after a statement has chosen it.
	checkpointKeptFor = time.Minute
	// statementCheckpointsMax bounds the checkpoints that one statement loads. Its other times begin from the best of those.
	statementCheckpointsMax = 3
	// An entry of a checkpoint takes DuckDB as long as entryRecords records. That matters only beyond fewEntries.
	entryRecords = 6
	fewEntries   = 1 << 16
)

// checkpoint is a loaded checkpoint. It does not change.
type checkpoint struct {
	presents.Stored
	parts map[string]*keptPart // without those that have exceeded their bounds
	gaps  map[string]present.Gaps
}

// keptPart is the orders, the money, the assets or the positions of a checkpoint.
type keptPart struct {
	rows    int
	columns map[string]keptColumn
}

// keptColumn appends a row's value as a text. It appends nothing for null.
type keptColumn func(text []byte, row int) []byte

func partOf[T any](rows []*T, columns map[string]func([]byte, *T) []byte) *keptPart {
	p := &keptPart{rows: len(rows), columns: make(map[string]keptColumn)}
	for name, column := range columns {
		p.columns[name] = func(text []byte, row int) []byte { return column(text, rows[row]) }
	}
	return p
}

func newCheckpoint(stored presents.Stored, s *present.State) *checkpoint {
	c := &checkpoint{stored, make(map[string]*keptPart), s.Gaps()}
	if s.CheckOrders() == nil {
		c.parts["orders"] = partOf(slices.Collect(s.Orders()), orderColumns)
	}
	if s.CheckHoldings() == nil {
		c.parts["money"], c.parts["assets"] = partOf(slices.Collect(s.Money()), balanceColumns), partOf(slices.Collect(s.Assets()), balanceColumns)
		c.parts["positions"] = partOf(slices.Collect(s.Positions()), positionColumns)
	}
	return c
}

func appendID(text []byte, n uint64) []byte { return strconv.AppendUint(text, n, 10) }

// appendWord appends nothing for a value that was left out.
func appendWord[T interface {
	~uint8
	fmt.Stringer
}](text []byte, v T) []byte {
	if v == 0 {
		return text
	}
	return append(text, v.String()...)
}

var orderColumns = map[string]func([]byte, *present.Order) []byte{
	"instrument":        func(b []byte, o *present.Order) []byte { return append(b, o.Instrument()...) },
	"order_id":          func(b []byte, o *present.Order) []byte { return appendID(b, o.ID.Number) },
	"order_text":        func(b []byte, o *present.Order) []byte { return append(b, o.ID.Text...) },
	"account":           func(b []byte, o *present.Order) []byte { return appendID(b, o.Account.Number) },
	"account_text":      func(b []byte, o *present.Order) []byte { return append(b, o.Account.Text...) },
	"client_order_id":   func(b []byte, o *present.Order) []byte { return appendID(b, o.Client.Number) },
	"client_order_text": func(b []byte, o *present.Order) []byte { return append(b, o.Client.Text...) },
	"global_seq":        func(b []byte, o *present.Order) []byte { return appendID(b, o.GlobalSeq) },
	"queue_seq":         func(b []byte, o *present.Order) []byte { return appendID(b, o.QueueSeq) },
	"micros":            func(b []byte, o *present.Order) []byte { return strconv.AppendInt(b, microsOf(o.Time), 10) },
	"side":              func(b []byte, o *present.Order) []byte { return appendWord(b, o.Side) },
	"position_effect":   func(b []byte, o *present.Order) []byte { return appendWord(b, o.Offset) },
	"kind":              func(b []byte, o *present.Order) []byte { return appendWord(b, o.Kind) },
	"time_in_force":     func(b []byte, o *present.Order) []byte { return appendWord(b, o.TimeInForce) },
	"trigger":           func(b []byte, o *present.Order) []byte { return appendWord(b, o.Trigger) },
	"trigger_price":     func(b []byte, o *present.Order) []byte { return o.TriggerPrice.AppendTo(b) },
	"price":             func(b []byte, o *present.Order) []byte { return o.Price.AppendTo(b) },
	"left":              func(b []byte, o *present.Order) []byte { return o.Left.AppendTo(b) },
	"display":           func(b []byte, o *present.Order) []byte { return o.Display.AppendTo(b) },
	"sliced":            func(b []byte, o *present.Order) []byte { return strconv.AppendInt(b, o.Sliced, 10) },
	"in_lots":           func(b []byte, o *present.Order) []byte { return strconv.AppendBool(b, o.InLots) },
	"waits":             func(b []byte, o *present.Order) []byte { return strconv.AppendBool(b, o.Waits) },
	"is_market":         func(b []byte, o *present.Order) []byte { return strconv.AppendBool(b, o.IsMarket) },
	"is_immediate":      func(b []byte, o *present.Order) []byte { return strconv.AppendBool(b, o.IsImmediate) },
	"is_amended":        func(b []byte, o *present.Order) []byte { return strconv.AppendBool(b, o.IsAmended) },
	"fields": func(b []byte, o *present.Order) []byte {
		if o.Fields == "" {
			return b
		}
		return o.Fields.AppendJSON(b)
	},
}

var balanceColumns = map[string]func([]byte, *present.Balance) []byte{
	"account":      func(b []byte, v *present.Balance) []byte { return appendID(b, v.Account.Number) },
	"account_text": func(b []byte, v *present.Balance) []byte { return append(b, v.Account.Text...) },
	"global_seq":   func(b []byte, v *present.Balance) []byte { return appendID(b, v.GlobalSeq) },
	"asset":        func(b []byte, v *present.Balance) []byte { return append(b, v.Asset...) },
	"total":        func(b []byte, v *present.Balance) []byte { return v.Total.AppendTo(b) },
	"units":        func(b []byte, v *present.Balance) []byte { return strconv.AppendInt(b, v.Total.Units(), 10) },
	"locked":       func(b []byte, v *present.Balance) []byte { return v.Locked.AppendTo(b) },
}

var positionColumns = map[string]func([]byte, *present.Position) []byte{
	"account":       func(b []byte, p *present.Position) []byte { return appendID(b, p.Account.Number) },
	"account_text":  func(b []byte, p *present.Position) []byte { return append(b, p.Account.Text...) },
	"global_seq":    func(b []byte, p *present.Position) []byte { return appendID(b, p.GlobalSeq) },
	"instrument":    func(b []byte, p *present.Position) []byte { return append(b, p.Instrument()...) },
	"long_today":    func(b []byte, p *present.Position) []byte { return p.LongToday.AppendTo(b) },
	"long_history":  func(b []byte, p *present.Position) []byte { return p.LongHistory.AppendTo(b) },
	"short_today":   func(b []byte, p *present.Position) []byte { return p.ShortToday.AppendTo(b) },
	"short_history": func(b []byte, p *present.Position) []byte { return p.ShortHistory.AppendTo(b) },
	"realised":      func(b []byte, p *present.Position) []byte { return p.Realised.AppendTo(b) },
	"fees":          func(b []byte, p *present.Position) []byte { return p.Fees.AppendTo(b) },
}

func microsOf(nanos int64) int64 { return time.Unix(0, nanos).UnixMicro() }

// checkpoints is what a cluster knows of its lake's checkpoints.
type checkpoints struct {
	mu     sync.Mutex
	all    []presents.Stored
	listed time.Time
	last   *checkpoint
	forget *time.Timer // of last
}

// listCheckpoints returns none if the lake does not answer. The statement then reads all records.
func (cl *cluster) listCheckpoints(ctx context.Context) []presents.Stored {
	k := &cl.checkpoints
	k.mu.Lock()
	defer k.mu.Unlock()
	if time.Since(k.listed) < checkpointsListedFor {
		return k.all
	}
	all, err := presents.List(ctx, cl.Lake)
	if err == nil {
		k.all, k.listed = all, time.Now()
	}
	return all
}

func (cl *cluster) loadCheckpoint(ctx context.Context, stored presents.Stored) (*checkpoint, error) {
	k := &cl.checkpoints
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.last == nil || k.last.Stored != stored {
		k.last = nil
		state, _, err := stored.Load(ctx, cl.Lake)
		if err != nil {
			return nil, err
		}
		k.last = newCheckpoint(stored, state)
	}
	if k.forget == nil {
		k.forget = time.AfterFunc(checkpointKeptFor, func() {
			k.mu.Lock()
			defer k.mu.Unlock()
			k.last = nil
		})
	}
	k.forget.Reset(checkpointKeptFor)
	return k.last, nil
}

// chosen has the checkpoints of one statement. It gives the same for a time whenever DuckDB asks.
type chosen struct {
	mu     sync.Mutex
	usable []presents.Stored      // the newest first
	loaded map[uint64]*checkpoint // by their ends; nil for one that cannot be read
}

// chooseCheckpoint returns the newest checkpoint that fits and can be read, or nil.
func (r *reading) chooseCheckpoint(fits func(presents.Stored) bool) *checkpoint {
	ch, c := &r.chosen, r.cut
	ch.mu.Lock()
	defer ch.mu.Unlock()
	if ch.loaded == nil && c.of.Lake != nil {
		ch.loaded = make(map[uint64]*checkpoint)
		for _, s := range c.of.listCheckpoints(r.ctx) {
			savesTime := s.Size < fewEntries || uint64(s.Size)*entryRecords < s.Through
			if savesTime && s.Through <= c.through && s.IsOf(c.history) {
				ch.usable = append(ch.usable, s)
			}
		}
	}
	for _, s := range ch.usable {
		if !fits(s) {
			continue
		}
		loaded, isTried := ch.loaded[s.Through]
		if !isTried && len(ch.loaded) < statementCheckpointsMax {
			loaded, _ = c.of.loadCheckpoint(r.ctx, s) // the records say the same
			ch.loaded[s.Through] = loaded
		}
		if loaded != nil {
			return loaded
		}
	}
	return nil
}

func (r *reading) checkpointAt(through int64) (*checkpoint, error) {
	c := r.chooseCheckpoint(func(s presents.Stored) bool { return s.Through == uint64(through) })
	if c == nil {
		return nil, fmt.Errorf("the checkpoint of the present at record %d has gone: run the statement again", through)
	}
	return c, nil
}

// keptPart returns a part of the checkpoint with an end.
func (r *reading) keptPart(through int64, name []byte) (*keptPart, error) {
	c, err := r.checkpointAt(through)
	if err != nil {
		return nil, err
	}
	if c.parts[string(name)] == nil {
		return nil, fmt.Errorf("the checkpoint of the present at record %d has no %.40q", through, name)
	}
	return c.parts[string(name)], nil
}

// hasLinks reports whether some id was stored both as a text alone and with a number. That changes what earlier records mean, so
// no checkpoint can stand for them.
func (c *cut) hasLinks(ctx context.Context) (bool, error) {
	for _, kind := range linkedKinds {
		if !c.ids.isLinked[kind] {
			continue
		}
		if all, err := c.links(ctx, kind); err != nil || len(*all) > 0 {
			return true, err
		}
	}
	return false, nil
}

// checkpointEnds is the SQL function (time, part, key of a window). It returns the end of the newest checkpoint that has no event
// after the time, or 0.
func (e *Engine) checkpointEnds(arguments []Vector, rows int, out bindings.Vector) error {
	times, parts, results := &arguments[0], &arguments[1], Slice[int64](writable(out), rows)
	clear(results)
	r, _ := e.readingIn(&arguments[2], rows)
	if r == nil { // DuckDB also calls this to describe a view of a cluster that is not being read
		return nil
	}
	if hasLinks, err := r.cut.hasLinks(r.ctx); hasLinks || err != nil {
		return err
	}
	for row := range results {
		if times.Null(row) || parts.Null(row) {
			continue
		}
		c := r.chooseCheckpoint(func(s presents.Stored) bool { return microsOf(s.Latest) <= At[int64](times, row) })
		if c != nil && r.hasPart(c, string(parts.Bytes(row))) {
			results[row] = int64(c.Through)
		}
	}
	return nil
}

// keptRows is the SQL function (end of a checkpoint, part, key of a window). It returns the number of the part's rows.
func (e *Engine) keptRows(arguments []Vector, rows int, out bindings.Vector) error {
	ends, parts, results := &arguments[0], &arguments[1], Slice[int64](writable(out), rows)
	clear(results)
	for row := range results {
		if ends.Null(row) || parts.Null(row) || At[int64](ends, row) == 0 {
			continue
		}
		r, err := e.readingIn(&arguments[2], rows)
		if err != nil {
			return err
		}
		part, err := r.keptPart(At[int64](ends, row), parts.Bytes(row))
		if err != nil {
			return err
		}
		results[row] = int64(part.rows)
	}
	return nil
}

// keptValues is the SQL function (end of a checkpoint, part, key of a window, row, column). All rows name the same part and column.
func (e *Engine) keptValues(arguments []Vector, rows int, out bindings.Vector) error {
	r, err := e.readingIn(&arguments[2], rows)
	if err != nil {
		return err
	}
	ends, parts, indexes, names, results := &arguments[0], &arguments[1], &arguments[3], &arguments[4], writable(out)
	part, through := new(keptPart), int64(math.MinInt64)
	var column keptColumn
	var text []byte
	for row := range rows {
		if ends.Null(row) || parts.Null(row) || indexes.Null(row) || names.Null(row) {
			results.setNull(row)
			continue
		}
		if end := At[int64](ends, row); end != through {
			if part, err = r.keptPart(end, parts.Bytes(row)); err != nil {
				return err
			}
			through, column = end, part.columns[string(names.Bytes(row))]
		}
		text = text[:0]
		if i := At[int64](indexes, row); column != nil && 0 <= i && i < int64(part.rows) {
			text = column(text, int(i))
		}
		setText(results, out, row, text)
	}
	return nil
}

// inlineText is how DuckDB keeps a short text.
type inlineText struct {
	length uint32
	bytes  [stringBytes - 4]byte
}

// setText sets null for an empty text. A short one needs no call of DuckDB.
func setText(results *Vector, out bindings.Vector, row int, text []byte) {
	short := inlineText{length: uint32(len(text))}
	switch {
	case len(text) == 0:
		results.setNull(row)
	case copy(short.bytes[:], text) == len(text):
		Slice[inlineText](results, row+1)[row] = short
	default:
		bindings.VectorAssignStringElement(out, bindings.IdxT(row), string(text))
	}
}

// shapeCheckpoints sets Checkpoints and the types that go with it.
func (c *cut) shapeCheckpoints(s *shape) {
	if c.complete == 0 || c.complete < c.of.engine.checkpointsFrom {
		return
	}
	typeOf := func(kind record.IDKind) string {
		if c.facts.large[kind] {
			return "UBIGINT"
		}
		return "BIGINT"
	}
	s.Checkpoints, s.OrderType, s.AccountType, s.MoneyDecimals = true, typeOf(record.OrderID), typeOf(record.AccountID), c.money[tables.AccountUpdates]
}

// scopedWithoutCheckpoints returns the views that take columns as arguments, to replace those of a shape with Checkpoints.
// Each of their rows could need another checkpoint.
func (s shape) scopedWithoutCheckpoints() (statements []string) {
	if !s.Checkpoints {
		return nil
	}
	s.Checkpoints = false
	_, views := definitions(s.linked(s.render(viewScript)))
	for _, view := range views {
		statements = append(statements, view.scoped())
	}
	return statements
}

// Checkpoint returns the expression for the last global_seq of the checkpoint from which a function with the parameter moment reads a part.
func (shape) Checkpoint(part string) string {
	return fmt.Sprintf("internal_checkpoint_end(as_moment(moment), '%s', %s())", part, keyMacro)
}

// After returns the condition for the rows that such a function reads of a table.
func (s shape) After(part string) string {
	if !s.Checkpoints {
		return "time <= as_moment(moment)"
	}
	return "time <= as_moment(moment) AND global_seq > " + s.Checkpoint(part)
}

// Kept returns a column of a part, in a macro of checkpoints.sql.
func (shape) Kept(part, column, sqlType string) string {
	return fmt.Sprintf("CAST(internal_kept_value(through, '%s', %s(), i, '%s') AS %s)", part, keyMacro, column, sqlType)
}
