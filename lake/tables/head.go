package tables

import (
	"errors"
	"io"

	"github.com/parquet-go/parquet-go"
)

// instrumentColumn is the position of the column instrument.
const instrumentColumn = 1

// rowBefore uses the page index to return a row at or before an instrument's first row in the sorted run that begins at from.
func rowBefore(f *parquet.File, from int64, instrument string) (row int64, err error) {
	for _, g := range f.RowGroups() {
		if row < from {
			row += g.NumRows()
			continue
		}
		chunk := g.ColumnChunks()[instrumentColumn]
		index, err := chunk.ColumnIndex()
		if errors.Is(err, parquet.ErrMissingColumnIndex) {
			return row, nil // not all engines write one
		}
		if err != nil {
			return 0, err
		}
		offsets, err := chunk.OffsetIndex()
		if err != nil {
			return 0, err
		}
		for page := range index.NumPages() {
			if string(index.MaxValue(page).ByteArray()) >= instrument {
				return row + offsets.FirstRowIndex(page), nil
			}
		}
		row += g.NumRows()
	}
	return row, nil
}

// Place is a row's position in the history: its event's global sequence number, stream and time.
type Place struct {
	GlobalSeq      int64  `parquet:"global_seq"`
	Instrument     string `parquet:"instrument"` // the stream's symbol
	TimeNS         int64  `parquet:"time_ns"`
	TransactionEnd bool   `parquet:"transaction_end"`
	LastGlobalSeq  int64  `parquet:"last_global_seq,optional"` // see LastSeqColumn
}

// Last returns the global sequence number of the row's last record, which TransactionEnd is about.
func (p *Place) Last() uint64 { return uint64(max(p.GlobalSeq, p.LastGlobalSeq)) }

// ReadPlaces reads only the columns of Place, of a file of any table. A place is valid
// only during the call of yield.
func ReadPlaces(r io.ReaderAt, size int64, yield func(*Place)) error {
	return SearchPlaces(r, size, func(uint64) bool { return true }, yield)
}

// SearchPlaces is ReadPlaces, but may skip the rows of which no record has a wanted global sequence number.
func SearchPlaces(r io.ReaderAt, size int64, wants func(globalSeq uint64) bool, yield func(*Place)) error {
	in, _, err := openReader[Place](r, size)
	if err != nil {
		return err
	}
	defer in.Close()
	in.wants = func(event uint64) bool { return wants(event) || wants(event+1) || wants(event+ownRecordsMax) }
	var names symbols
	return in.each(func(p *Place) bool {
		p.Instrument = names.of(p.Instrument)
		yield(p)
		return true
	})
}

type number struct {
	GlobalSeq int64 `parquet:"global_seq"`
}

type numbers struct {
	GlobalSeq     int64 `parquet:"global_seq"`
	LastGlobalSeq int64 `parquet:"last_global_seq,optional"`
}

// CountThrough returns the number of a file's records up to a global sequence number.
func CountThrough(r io.ReaderAt, size int64, through uint64) (n uint64, err error) {
	err = readColumns(r, size, func(row *numbers) bool {
		if first := uint64(row.GlobalSeq); first <= through {
			n += min(max(first, uint64(row.LastGlobalSeq)), through) - first + 1
		}
		return true
	})
	return n, err
}

type key struct {
	Instrument string `parquet:"instrument"`
	Seq        int64  `parquet:"seq"`
}

func (k key) before(other key) bool {
	return k.Instrument < other.Instrument || k.Instrument == other.Instrument && k.Seq < other.Seq
}

// Sorted reports whether a file of any table is sorted by symbol and seq. Other engines
// may sort in another way when they compact.
func Sorted(r io.ReaderAt, size int64) (sorted bool, err error) {
	var before key
	var names symbols
	sorted = true
	err = readColumns(r, size, func(k *key) bool {
		k.Instrument = names.of(k.Instrument)
		if sorted = before.before(*k); !sorted {
			return false
		}
		before = *k
		return true
	})
	return sorted, err
}

// readColumns reads the columns of R, until yield returns false.
func readColumns[R any](r io.ReaderAt, size int64, yield func(*R) bool) error {
	in, _, err := openReader[R](r, size)
	if err != nil {
		return err
	}
	defer in.Close()
	return in.each(yield)
}
