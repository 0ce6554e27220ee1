package query

// Another engine's texts and fees are records beside their event, and so rows of other tables. A join would read all of
// those before it yields one event. These functions fetch them for a vector of events at a time.

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"

	bindings "github.com/duckdb/duckdb-go-bindings"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
)

// companionDistanceMax bounds how many records lie between an event and its companions. The writer adds at most 20.
const companionDistanceMax = 128

// gapMax is the most records between two events that are fetched together. It also bounds the records whose pieces are
// kept although nobody has asked for them.
const gapMax = 1 << 18

// notedEvent is the global_seq of the event that a row of order_names belongs to.
const notedEvent = "CASE order_id WHEN 0 THEN global_seq - (client_order_id >> 32) ELSE global_seq + 1 END"

// companions says how a table's rows become the pieces that internal_text reads.
type companions struct {
	table *tables.Table
	// columns are the event's global_seq, the piece's place in its text, and the topic followed by the piece.
	columns, where string
	event          string // the first of them
}

var (
	textCompanions = &companions{
		tables.OrderNames,
		fmt.Sprintf("%s, if(order_id = 0, client_order_id >> 32, 0), if(order_id = 0, client_order_text, '%c' || client_order_text)", notedEvent, topicClientText),
		"true", notedEvent,
	}
	feeCompanions = &companions{
		tables.AssetEntries,
		"event_global_seq, 0::BIGINT, unnest([event[1] || asset, upper(event[1]) || amount])",
		"event IN ('maker-fee', 'taker-fee')", "event_global_seq",
	}
)

// piecesOf is the SQL function (instrument, global_seq, key of a window) that returns all pieces of an event.
func (e *Engine) piecesOf(c *companions) func([]Vector, int, bindings.Vector) error {
	return func(arguments []Vector, rows int, out bindings.Vector) error {
		names, seqs, keys, results := &arguments[0], &arguments[1], &arguments[2], writable(out)
		var wanted []int // rows
		for row := range rows {
			if names.Null(row) || seqs.Null(row) || keys.Null(row) {
				results.setNull(row)
			} else {
				wanted = append(wanted, row)
			}
		}
		seqOf := func(i int) int64 { return At[int64](seqs, wanted[i]) }
		slices.SortFunc(wanted, func(a, b int) int { return cmp.Compare(At[int64](seqs, a), At[int64](seqs, b)) })
		for len(wanted) > 0 {
			n := 1
			for n < len(wanted) && seqOf(n)-seqOf(n-1) <= gapMax {
				n++
			}
			asked := stretch{of: c, instruments: instrumentsIn(names, wanted[:n]), first: seqOf(0), last: seqOf(n - 1)}
			events := make([]int64, n)
			for i := range events {
				events[i] = seqOf(i)
			}
			pieces, err := e.fetch(string(keys.Bytes(wanted[0])), asked, events)
			if err != nil {
				return err
			}
			for i, row := range wanted[:n] {
				if found := pieces[seqOf(i)]; found == nil {
					results.setNull(row)
				} else {
					bindings.VectorAssignStringElement(out, bindings.IdxT(row), string(found))
				}
			}
			wanted = wanted[n:]
		}
		return nil
	}
}

// instrumentsIn returns the names in some rows as a list in SQL.
func instrumentsIn(names *Vector, rows []int) string {
	seen := make(map[string]bool)
	var quoted []string
	for _, row := range rows {
		if name := names.Bytes(row); !seen[string(name)] {
			seen[string(name)], quoted = true, append(quoted, quote(string(name)))
		}
	}
	slices.Sort(quoted)
	return strings.Join(quoted, ", ")
}

// stretch is the companions of the events of some instruments with a global_seq from first to last.
type stretch struct {
	of          *companions
	instruments string
	first, last int64
	pieces      map[int64][]byte // by event; it does not change
	ahead       int64            // how many times as much was read as was asked for
}

// A scan that goes on where it has left off gets twice as much each time, up to aheadMax vectors.
const (
	aheadMax     = 16
	stretchesMax = 8
)

// stretches is what a statement has fetched last.
type stretches struct {
	mu   sync.Mutex
	kept []stretch
}

// find returns a stretch that covers another, or else what to fetch.
func (s *stretches) find(asked stretch) (_ stretch, covers bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	span := asked.last - asked.first + 1
	for i, k := range s.kept {
		if k.of != asked.of || k.instruments != asked.instruments || asked.first < k.first {
			continue
		}
		if asked.last <= k.last {
			return k, true
		}
		if goesOn := asked.first <= k.last+span; goesOn {
			asked.ahead, s.kept = min(2*max(k.ahead, 1), aheadMax, gapMax/span), slices.Delete(s.kept, i, i+1)
			asked.last = asked.first + asked.ahead*span
			break
		}
	}
	return asked, false
}

func (s *stretches) keep(fetched stretch) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.kept = append(s.kept[max(0, len(s.kept)+1-stretchesMax):], fetched)
}

// fetch returns the pieces of at least the events that are asked for.
func (e *Engine) fetch(key string, asked stretch, events []int64) (map[int64][]byte, error) {
	r, err := e.readingOf(key)
	if err != nil {
		return nil, err
	}
	if pieces, found, err := e.piecesOfBearers(r, asked.of, events); found || err != nil {
		return pieces, err
	}
	where := "instrument IN (" + asked.instruments + ")"
	if asked.last-asked.first >= gapMax {
		return e.readPieces(r, asked, where+" AND "+asked.of.event+" IN ("+commas(events)+")")
	}
	s, covers := r.stretches.find(asked)
	if covers {
		return s.pieces, nil
	}
	if s.pieces, err = e.readPieces(r, s, where); err == nil {
		r.stretches.keep(s)
	}
	return s.pieces, err
}

// piecesOfBearers reads the pieces of all events that the searches have found in one pass, because those lie far apart.
func (e *Engine) piecesOfBearers(r *reading, of *companions, events []int64) (_ map[int64][]byte, found bool, err error) {
	s := &r.searches
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.bearers) < bearersMany || slices.ContainsFunc(events, func(seq int64) bool { return !s.bearers[seq] }) {
		return nil, false, nil
	}
	if s.pieces[of] == nil {
		seqs := slices.Sorted(maps.Keys(s.bearers))
		pieces, err := e.readPieces(r, stretch{of: of, first: seqs[0], last: seqs[len(seqs)-1]}, of.event+" IN ("+commas(seqs)+")")
		if err != nil {
			return nil, false, err
		}
		s.pieces[of] = pieces
	}
	return s.pieces[of], true, nil
}

func (e *Engine) readPieces(r *reading, s stretch, where string) (map[int64][]byte, error) {
	all := make(map[int64][]byte)
	var event int64
	var pieces []byte // of that event, whose rows mostly follow each other
	first, last := s.first-1, s.last+companionDistanceMax
	err := e.eachRow(r, s.of.table, r.cut.filesBetween(s.of.table, first, last), first, last, s.of.columns, where+" AND "+s.of.where, func(v []Vector, row int) bool {
		if next := At[int64](&v[0], row); next != event {
			all[event], event = bytes.Clone(pieces), next
			pieces = append(pieces[:0], all[next]...)
		}
		pieces = appendPiece(pieces, At[int64](&v[1], row), v[2].Bytes(row))
		return true
	})
	all[event] = pieces
	return all, err
}

// filesBetween returns the lake's files that may have a table's rows with a global_seq from first to last.
func (c *cut) filesBetween(t *tables.Table, first, last int64) (files []warehouse.File) {
	for _, f := range c.lake[t] {
		if int64(f.Last) >= first && int64(f.First) <= last {
			files = append(files, f)
		}
	}
	return files
}

// eachRow selects from a table's rows with a global_seq from first to last, until yield returns false. It reads the given
// files of the lake, and the rows from the shards.
func (e *Engine) eachRow(r *reading, t *tables.Table, files []warehouse.File, first, last int64, columns, where string, yield func(columns []Vector, row int) bool) error {
	conn, err := e.connectBare()
	if err != nil {
		return err
	}
	defer conn.disconnect()
	more := true
	read := func(paths []string, first, last int64) error {
		result, err := conn.stream(r.ctx, fmt.Sprintf("SELECT %s FROM read_parquet(%s, hive_partitioning = false) WHERE global_seq BETWEEN %d AND %d AND (%s)",
			columns, list(paths), first, last, where))
		if err == nil {
			defer result.Close()
			more, err = yieldRows(result, yield)
		}
		if err != nil && r.ctx.Err() == nil {
			return unreadable(t, reason(paths, err))
		}
		return err
	}
	complete := int64(r.cut.complete)
	atOnce := max(len(files), 1)
	if r.cut.of.remote { // the cache may have room for only one copy
		atOnce = 1
	}
	for some := range slices.Chunk(files, atOnce) {
		done, err := r.cut.of.use(r.ctx, &some[0])
		if err != nil {
			return unreadable(t, err)
		}
		err = read(r.cut.of.paths(some), first, min(last, complete))
		if done(); err != nil || !more {
			return err
		}
	}
	var live []string
	for _, f := range r.cut.live {
		if f.table == t && int64(f.last) >= first && last > complete {
			live = append(live, f.path)
		}
	}
	if len(live) == 0 {
		return nil
	}
	return read(live, max(first, complete+1), last)
}

func yieldRows(result *Result, yield func(columns []Vector, row int) bool) (more bool, err error) {
	for {
		vectors, rows, err := result.Next()
		if err != nil || rows == 0 {
			return true, err
		}
		for row := range rows {
			if !yield(vectors, row) {
				return false, nil
			}
		}
	}
}

// A statement that searches for more texts, or for a more frequent one, looks at the texts of all events.
const (
	searchesMax = 64
	bearersMax  = 4096
)

// bearersMany is how many events are too many to fetch one by one.
const bearersMany = 32

// searches remembers the results of search for one statement.
type searches struct {
	mu      sync.Mutex
	found   map[[2]string]string             // by topics and text
	bearers map[int64]bool                   // of all of them
	pieces  map[*companions]map[int64][]byte // of the bearers, once they are asked for

	// Until searches are allowed, each finds all events, and only notes that it was asked.
	allowed, asked bool
	first, last    int64 // bound the global_seq of the lake's events that the statement needs
}

// allow lets searches read files, and reports whether one was asked for before.
func (s *searches) allow(first, last uint64) (asked bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.allowed, s.first, s.last = true, int64(first), int64(last)
	return s.asked
}

// bearers is the SQL function (topics, text, key of a window). It returns a list with the global_seq of every event that
// has the text under one of the topics, and perhaps others. It returns null for all events.
func (e *Engine) bearers(arguments []Vector, rows int, out bindings.Vector) error {
	topics, texts, keys, results := &arguments[0], &arguments[1], &arguments[2], writable(out)
	for row := range rows {
		found := "[0]"
		if !topics.Null(row) && !texts.Null(row) && !keys.Null(row) {
			r, err := e.readingOf(string(keys.Bytes(row)))
			if err == nil {
				found, err = e.search(r, string(topics.Bytes(row)), string(texts.Bytes(row)))
			}
			if err != nil {
				return err
			}
		}
		if found == "" {
			results.setNull(row)
		} else {
			bindings.VectorAssignStringElement(out, bindings.IdxT(row), found)
		}
	}
	return nil
}

// search looks for a text's first piece, which the files' Bloom filters know.
func (e *Engine) search(r *reading, topics, text string) (string, error) {
	s := &r.searches
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.allowed {
		s.asked = true
		return "", nil
	}
	if found, ok := s.found[[2]string{topics, text}]; ok || len(s.found) == searchesMax {
		return found, nil
	}
	files := r.cut.filesBetween(tables.OrderNames, s.first-1, s.last+companionDistanceMax)
	var seqs []int64
	for _, topic := range topics {
		notes := record.AppendNotes(nil, record.Topic(topic), text)
		if len(notes) == 0 || strings.ContainsRune(text, 0) {
			break // no event has such a text
		}
		where := "order_id = 0 AND client_order_text = " + quote(string(topic)+notes[0].Piece())
		if topic == topicClientText {
			where = "order_id <> 0 AND client_order_text = " + quote(text)
		}
		err := e.eachRow(r, tables.OrderNames, files, 0, math.MaxInt64, notedEvent, where, func(v []Vector, row int) bool {
			seqs = append(seqs, At[int64](&v[0], row))
			return len(seqs) <= bearersMax
		})
		if err != nil {
			return "", err
		}
	}
	if s.found == nil {
		s.found, s.bearers = make(map[[2]string]string), make(map[int64]bool)
	}
	found := ""
	if len(seqs) <= bearersMax {
		found, s.pieces = "["+cmp.Or(commas(seqs), "0")+"]", make(map[*companions]map[int64][]byte)
		for _, seq := range seqs {
			s.bearers[seq] = true
		}
	}
	s.found[[2]string{topics, text}] = found
	return found, nil
}

func commas(seqs []int64) string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(seqs), "[]"), " ", ",")
}
