// Package importer is the command "import". It sorts the trades of files together with the stored trades of their time,
// checks them all, and then publishes those that the store lacks. So an interrupted import is just run again.
package importer

import (
	"context"
	"fmt"
	"io"
	"math"
	"strings"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/writer/tradefile"
	"github.com/countinghouse/countinghouse/record"
)

const (
	// marketsMax is the most instruments of one import.
	marketsMax = 1 << 14
	// progressRows is the number of rows between two looks at the context and the progress line.
	progressRows = 1 << 14
)

// job is one import.
type job struct {
	*flags
	print   *output.Printer
	sorter  sorter
	files   []tradefile.Found
	markets []*market
	named   map[string]*market
	series  []*series
	twins   twins
	seams   seams

	first, last int64 // times of the stored trades that matter
	rows, added int64 // of the files, and those that the store lacks
}

// series is the trades of one instrument in one file.
type series struct {
	file     string
	digest   uint64 // see origin.file
	market   *market
	opener   tradefile.Trade // the earliest
	closer   tradefile.Trade // the latest
	previous tradefile.Trade // the last row read
	reusesID int             // a line that has the id of the row before, but another trade; or 0
	trend    int             // steps forward in time, less those back
	likeness
	overlap
}

func newJob(f *flags, p *output.Printer) *job {
	return &job{
		flags: f, print: p, sorter: sorter{dir: f.dir, rowsMax: runRows},
		named: make(map[string]*market), twins: make(twins), seams: seams{inDoubt: make(map[filePair]bool)}, first: math.MaxInt64,
	}
}

func (j *job) readFiles(ctx context.Context, paths []string) error {
	for _, path := range paths {
		if err := tradefile.Each(path, func(name string, from io.Reader) error { return j.readFile(ctx, name, from) }); err != nil {
			return err
		}
	}
	if j.rows == 0 {
		return fmt.Errorf("%s: there are no trades below the header", paths[0])
	}
	for _, s := range j.series {
		j.first, j.last = min(j.first, s.opener.Time-s.slack), max(j.last, s.closer.Time+s.slack)
		j.twins.note(s.market.name, s.opener)
		j.twins.note(s.market.name, s.closer)
	}
	return nil
}

func (j *job) readFile(ctx context.Context, name string, from io.Reader) error {
	own := make(map[*market]int32)
	var digest uint64
	found, err := tradefile.Read(name, from, j.Options, func(instrument string, t tradefile.Trade, line int) error {
		m, err := j.marketOf(instrument)
		if err != nil {
			return err
		}
		t.ID = strings.Clone(t.ID)
		i, isKnown := own[m]
		if !isKnown {
			i = int32(len(j.series))
			own[m], j.series = i, append(j.series, &series{file: name, market: m, opener: t, previous: t})
		}
		j.series[i].note(t, line)
		digest += digestOf(t)
		j.rows++
		if j.rows%progressRows == 0 {
			j.print.Progress("read %s rows, now in %s", output.Count(j.rows), output.Visible(name))
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		return j.sorter.add(row{Trade: t, market: m.index, series: i, line: int64(line)})
	})
	if err != nil {
		return err
	}
	for _, i := range own {
		j.series[i].digest = digest
		j.twins.watch(j.series[i], found)
	}
	j.files = append(j.files, found)
	j.showFile(found)
	return nil
}

func (j *job) marketOf(name string) (*market, error) {
	if m := j.named[name]; m != nil {
		return m, nil
	}
	if err := record.CheckPublishedName(name); err != nil {
		return nil, fmt.Errorf("instrument %w", err)
	}
	if len(j.markets) == marketsMax {
		return nil, fmt.Errorf("an import takes at most %d instruments: import fewer files at once", marketsMax)
	}
	m := &market{name: strings.Clone(name), index: int32(len(j.markets)), first: math.MaxInt64}
	j.named[m.name], j.markets = m, append(j.markets, m)
	return m, nil
}

func (s *series) note(t tradefile.Trade, line int) {
	if t.ID != "" && t.ID == s.previous.ID && t != s.previous {
		s.reusesID = line
	}
	if t.Time > s.previous.Time {
		s.trend++
	} else if t.Time < s.previous.Time {
		s.trend--
	}
	if t.Time < s.opener.Time {
		s.opener = t
	}
	if t.Time > s.closer.Time {
		s.closer = t
	}
	s.previous = t
	s.market.note(t)
}

// bare returns what every file states of a trade.
func bare(t tradefile.Trade) tradefile.Trade {
	t.ID, t.Side = "", 0
	return t
}

// check chooses the terms, counts the new trades, and returns an error unless all of them can be stored.
func (j *job) check(ctx context.Context) error {
	for _, m := range j.markets {
		if err := m.chooseTerms(j.tick, j.lot); err != nil {
			return err
		}
	}
	if j.equalRows == equalAreDistinct {
		j.print.Progress("looking where the files were cut")
		if err := j.eachInstant(ctx, func(*instant) error { return nil }); err != nil {
			return err
		}
		j.seams.areCuts = true
	}
	var checked int64
	spans := newSpans(j.series)
	err := j.eachInstant(ctx, func(in *instant) error {
		spans.note(in)
		for _, r := range in.added() {
			if err := j.markets[r.market].count(r.Trade); err != nil {
				return fmt.Errorf("%s: %w", j.placeOf(r), err)
			}
			j.added++
		}
		checked++
		if checked%progressRows == 0 {
			j.print.Progress("checked up to %s", timeText(in.rows[0].Time))
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, s := range j.series {
		if err := j.checkOverlap(s); err != nil {
			return err
		}
	}
	return j.checkSeams()
}

func (j *job) placeOf(r row) string {
	if r.series == inStore {
		return "the store"
	}
	return fmt.Sprintf("%s: line %d", j.series[r.series].file, r.line)
}
