package warehouse

// Beside the files of a lost manifest, a table's directory has those that a compaction has replaced, and those of commits that
// have failed. They have true rows too, so any choice will do in which no row occurs twice. The exception is an export that an
// adoption has dropped: its numbers now belong to other records. So files that share a number must agree on its record.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"io/fs"
	"math"
	"path"
	"slices"
	"strings"

	"github.com/apache/iceberg-go/table"
	"github.com/parquet-go/parquet-go"

	"github.com/countinghouse/countinghouse/lake/tables"
)

const (
	rowsPage = 1 << 10
	// unknownRows is File.Rows of a file that no manifest lists.
	unknownRows = -1
)

// Rows is a set of global sequence numbers. It has a hash of each one's stream and time, which is not 0.
type Rows map[uint64]*[rowsPage]uint16

// Has reports whether the set has a global sequence number.
func (s Rows) Has(globalSeq uint64) bool { return s.hash(globalSeq) != 0 }

func (s Rows) hash(globalSeq uint64) uint16 {
	if page := s[globalSeq/rowsPage]; page != nil {
		return page[globalSeq%rowsPage]
	}
	return 0
}

func (s Rows) set(globalSeq uint64, hash uint16) {
	if s[globalSeq/rowsPage] == nil {
		s[globalSeq/rowsPage] = new([rowsPage]uint16)
	}
	s[globalSeq/rowsPage][globalSeq%rowsPage] = hash
}

// eachRow yields what Rows has of a file's rows from first to last.
func (r *Repair) eachRow(ctx context.Context, f File, first, last uint64, yield func(globalSeq uint64, hash uint16)) error {
	in, err := r.lake.OpenFile(ctx, f)
	if err != nil {
		return err
	}
	defer in.Close()
	defer progressOf(ctx)()
	wanted := func(globalSeq uint64) bool { return first <= globalSeq && globalSeq <= last }
	return tables.SearchPlaces(in, in.Bytes, wanted, func(p *tables.Place) {
		if globalSeq := uint64(p.GlobalSeq); wanted(globalSeq) {
			hash := maphash.String(nameSeed, p.Instrument) ^ maphash.Comparable(nameSeed, p.TimeNS)
			yield(globalSeq, uint16(1+hash%math.MaxUint16))
		}
	})
}

// soundFiles returns the listed files that may have rows from first to last, and are not known to be damaged.
func (r *Repair) soundFiles(ctx context.Context, first, last uint64) ([]File, error) {
	files, err := r.sound.Collect(ctx, func(f *File) bool { return f.Overlaps(first, last) })
	return slices.DeleteFunc(files, r.isDamaged), err
}

func (r *Repair) isDamaged(f File) bool {
	return slices.ContainsFunc(r.damaged, func(d File) bool { return d.Path == f.Path })
}

// Rows returns the rows from first to last that the repaired table has so far. The error may be a FileDamage; see BeginRepair.
func (r *Repair) Rows(ctx context.Context, first, last uint64) (Rows, error) {
	files, err := r.soundFiles(ctx, first, last)
	if err != nil {
		return nil, err
	}
	rows := make(Rows)
	for _, f := range files {
		err := r.eachRow(ctx, f, first, last, rows.set)
		if d, is := errors.AsType[Damage](err); is {
			return nil, FileDamage{d, f}
		}
		if err != nil {
			return nil, err
		}
	}
	for _, f := range r.added {
		if !f.Overlaps(first, last) {
			continue
		}
		if err := r.eachRow(ctx, f, first, last, rows.set); err != nil {
			return nil, err
		}
	}
	return rows, nil
}

// takeUnlisted adds the files of the table's directory that have only rows which the table lacks.
func (r *Repair) takeUnlisted(ctx context.Context) error {
	files, err := r.unlisted(ctx)
	if err != nil {
		return err
	}
	slices.SortFunc(files, func(a, b File) int { return cmp.Compare(a.First, b.First) })
	for len(files) > 0 {
		n, last := 1, files[0].Last
		for ; n < len(files) && files[n].First <= last; n++ {
			last = max(last, files[n].Last)
		}
		if err := r.takeAmong(ctx, files[:n], files[0].First, last); err != nil {
			return err
		}
		files = files[n:]
	}
	return nil
}

// takeAmong chooses among files whose ranges overlap. A compaction's result goes before its inputs, and a finished file before its original.
func (r *Repair) takeAmong(ctx context.Context, files []File, first, last uint64) error {
	listed, err := r.Rows(ctx, first, last)
	if err != nil {
		return err
	}
	if len(files) == 1 && len(listed) == 0 {
		r.Add(files[0])
		return nil
	}
	slices.SortStableFunc(files, func(a, b File) int {
		return cmp.Or(cmp.Compare(b.Rows, a.Rows), cmp.Compare(b.Highest(tables.FinishedColumn), a.Highest(tables.FinishedColumn)))
	})
	taken := make(Rows)
	for _, f := range files {
		var isListed, isTaken, differs bool
		err := r.eachRow(ctx, f, first, last, func(globalSeq uint64, hash uint16) {
			isListed, isTaken = isListed || listed.Has(globalSeq), isTaken || taken.Has(globalSeq)
			differs = differs || taken.Has(globalSeq) && taken.hash(globalSeq) != hash
		})
		switch {
		case err != nil:
			return err
		case isListed:
		case differs:
			return fmt.Errorf("%s and another file that no manifest lists give one number to different records: remove the one that an adoption has dropped", f.Path)
		case !isTaken:
			r.Add(f)
			if err := r.eachRow(ctx, f, first, last, taken.set); err != nil {
				return err
			}
		}
	}
	return nil
}

// unlisted returns the sound data files that no sound manifest has, and whose rows lie from First to Last.
func (r *Repair) unlisted(ctx context.Context) (files []File, err error) {
	var listed nameSet
	for f, err := range r.sound.Each(ctx, nil) {
		if err != nil {
			return nil, err
		}
		listed.add(f.Path)
	}
	slices.Sort(listed)
	dir := respelled(r.Table.Location()) + "/data"
	walked := pathOrURL(dir)
	err = r.lake.open(ctx).WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !isDataFile(name) || listed.has(path.Base(name)) {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		f, err := r.lake.describeStored(ctx, r.Table, File{Path: dir + strings.TrimPrefix(name, walked), Rows: unknownRows, Bytes: info.Size()})
		if isTear(err) {
			return nil
		}
		if err == nil && r.mayTake(&f) {
			files = append(files, f)
		}
		return err
	})
	return files, err
}

// mayTake reports whether the lacking rows may include those of a file. A damaged file cannot be compared with it, but its times are known.
func (r *Repair) mayTake(f *File) bool {
	if f.Rows == 0 || f.First < r.First || f.Last > r.Last {
		return false
	}
	low, high, _ := f.Range("time_ns")
	return r.lost.rows > 0 || slices.ContainsFunc(r.damaged, func(d File) bool {
		earliest, latest, known := d.Range("time_ns")
		return known && earliest <= low && high <= latest
	})
}

// describeStored checks a file, and returns what a manifest must say of it.
func (l *Lake) describeStored(ctx context.Context, t *table.Table, f File) (File, error) {
	in, err := l.OpenFile(ctx, f)
	if err != nil {
		return File{}, err
	}
	defer in.Close()
	defer progressOf(ctx)()
	footer, err := parquet.OpenFile(in, f.Bytes, parquet.SkipPageIndex(true), parquet.SkipBloomFilters(true))
	if err != nil {
		return File{}, unreadable(f.Path, err)
	}
	schema := t.Schema()
	if !tableOf(t).IsWide(footer) {
		schema = tables.MoneyAs(tables.MoneyDigits, schema)
	}
	described, err := describe(ctx, t, schema, f.Path, io.NewSectionReader(in, 0, f.Bytes), f.Bytes)
	if err != nil {
		return File{}, unreadable(f.Path, err)
	}
	return described, nil
}
