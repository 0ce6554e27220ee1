package importer

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/up/tradefile"
)

// file is a file that was read, or a member of an archive.
type file struct {
	tradefile.Found
	series     []*series
	digest     uint64 // see entry
	hasDetails bool
	halves     halves
}

// series is the trades of one instrument in one file.
type series struct {
	file   string
	index  int32
	digest uint64 // see origin.file
	market *market
	halves *halves // of its file
	rows   int
	opener tradefile.Trade // the earliest
	closer tradefile.Trade // the latest
	claim  claim

	previous  tradefile.Trade // the last row read
	line      int             // of that row
	reusesID  int             // a line that has the id of the row before, but another time or other amounts; or 0
	sharesIDs bool            // such a line has other amounts, so the ids are not those of trades
	trend     int             // steps forward in time from line to line, less those back
	listTrend int             // the same within lines, which in JSON may have lists of trades
	overlap
}

func (j *job) readFiles(ctx context.Context, paths []string) error {
	for _, path := range paths {
		j.reading = path
		err := tradefile.Each(path, j.stdin, func(name string, from io.Reader) error { return j.readFile(ctx, name, from) })
		if err != nil {
			return err
		}
	}
	if len(paths) > 0 && j.rows == 0 {
		causes := strings.Join(j.files[0].Causes(), "; ")
		return fmt.Errorf("%s has no trades: %s", paths[0], cmp.Or(causes, "the file is empty, or has only a header"))
	}
	if j.base != "" && len(j.markets) > 1 {
		return fmt.Errorf("--base is for one instrument, and the files have %d", len(j.markets))
	}
	return j.bad.save()
}

func (j *job) readFile(ctx context.Context, name string, from io.Reader) (err error) {
	f, own := new(file), make(map[string]*series)
	f.Found, err = tradefile.Read(name, from, j.Options, func(instrument string, t tradefile.Trade, line int) error {
		t.ID = strings.Clone(t.ID)
		s := own[instrument]
		if s == nil {
			if err := j.checkInstrument(instrument); err != nil {
				return err
			}
			s = &series{file: name, index: int32(len(j.series)), market: j.market(instrument), halves: &f.halves, opener: t, previous: t}
			own[s.market.name], f.series, j.series = s, append(f.series, s), append(j.series, s)
		}
		f.digest += digestOf(t)
		f.hasDetails = f.hasDetails || t.Details != ""
		return cmp.Or(ctx.Err(), j.addRow(s, t, line))
	})
	if err != nil {
		return err
	}
	for _, s := range f.series {
		j.endSeries(s, f)
	}
	j.files, j.byDigest[f.digest] = append(j.files, f), f.entry()
	for _, s := range f.series {
		s.market.files = append(s.market.files, j.byDigest[f.digest])
	}
	j.showFile(f.Found)
	return nil
}

func (j *job) checkInstrument(name string) error {
	if err := record.CheckPublishedName(name); err != nil {
		return fmt.Errorf("instrument %w", err)
	}
	if j.named[name] == nil && len(j.markets) == marketsMax {
		return fmt.Errorf("an import takes at most %d instruments: import fewer files at once", marketsMax)
	}
	return nil
}

func (j *job) addRow(s *series, t tradefile.Trade, line int) error {
	s.note(t, line)
	j.rows++
	if j.rows%progressRows == 0 {
		j.print.Progress("read %s rows, now in %s", output.Count(j.rows), output.Visible(s.file))
	}
	return j.sorter.add(row{Trade: t, market: s.market.index, series: s.index, line: int64(line), nth: uint32(s.rows)})
}

func (s *series) note(t tradefile.Trade, line int) {
	if t.ID != "" && t.ID == s.previous.ID && (bare(t) != bare(s.previous) || t.Side != s.previous.Side) {
		s.reusesID = line
		s.sharesIDs = s.sharesIDs || amountsDigest(t) != amountsDigest(s.previous)
	}
	if line == s.line {
		s.listTrend += cmp.Compare(t.Time, s.previous.Time)
	} else {
		s.trend += cmp.Compare(t.Time, s.previous.Time)
	}
	if t.Time < s.opener.Time {
		s.opener = t
	}
	if t.Time >= s.closer.Time {
		s.closer = t
	}
	s.previous, s.line, s.rows = t, line, s.rows+1
	s.market.note(t)
	s.market.noteID(t.ID)
	if t.ID != "" {
		s.claim.add(t.ID)
	}
}

func (j *job) endSeries(s *series, f *file) {
	s.digest = f.digest
	s.claim.First, s.claim.Last, s.claim.Opener, s.claim.Closer = s.opener.Time, s.closer.Time, digestOf(s.opener), repeatDigest(s.closer)
	at, _ := slices.BinarySearchFunc(s.market.waiting, s, func(a, b *series) int { return cmp.Compare(a.claim.First, b.claim.First) })
	s.market.waiting = slices.Insert(s.market.waiting, at, s)
	s.market.times.cover(s.claim.span)
	s.market.unproven[s.digest] = true
	s.market.lacksZone = s.market.lacksZone || f.LacksZone
	s.market.isOfNoDump = s.market.isOfNoDump || f.Dump == ""
}

// entry has complete claims only after job.check. They are sorted by instrument.
func (f *file) entry() *entry {
	e := &entry{Path: pathOf(f.Name), Digest: f.digest, Checksum: f.Checksum, Rows: f.Rows, LacksZone: f.LacksZone, Venue: f.Venue}
	for _, s := range f.series {
		s.claim.Instrument = s.market.name
		e.Claims = append(e.Claims, s.claim)
	}
	slices.SortFunc(e.Claims, func(a, b claim) int { return cmp.Compare(a.Instrument, b.Instrument) })
	return e
}

func (f *file) addsTrades() bool {
	return slices.ContainsFunc(f.series, func(s *series) bool { return s.adds != nil })
}

// pathOf returns a file's name as the ledger keeps it.
func pathOf(name string) string {
	path, err := filepath.Abs(name)
	if err != nil || name == tradefile.Stdin {
		path = name
	}
	return strings.ToValidUTF8(path, "?")
}
