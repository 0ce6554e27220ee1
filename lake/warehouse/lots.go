package warehouse

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/record"
)

// LotsReader keeps Lots up to date with the lake of a user's engine. The zero value is ready. Update is not goroutine-safe.
type LotsReader struct {
	Lots tables.Lots
	// FromNotes makes Update ignore the derived columns of tables.TermsTable.
	FromNotes bool

	through uint64 // it has read all files of terms that end by this global sequence number
}

// FileOpener opens a data file, as Lake.OpenFile does.
type FileOpener = func(context.Context, File) (*Opened, error)

// Update learns the statements up to the global sequence number complete. terms and names are the manifests of
// tables.TermsTable and tables.OrderNames. It reads the new files of terms. Unless those are finished, it also reads the
// files of names that have the same transactions.
func (r *LotsReader) Update(ctx context.Context, complete uint64, terms, names Manifests, open FileOpener) error {
	among := func(ms Manifests) fileSource {
		return func(wanted Wanted) ([]File, error) { return ms.Collect(ctx, wanted) }
	}
	return r.update(ctx, complete, among(terms), among(names), open)
}

type fileSource func(Wanted) ([]File, error)

func (r *LotsReader) update(ctx context.Context, complete uint64, terms, names fileSource, open FileOpener) error {
	files, err := terms(func(f *File) bool { return f.Last > r.through })
	if err != nil {
		return err
	}
	var listings []uint64
	for _, f := range files {
		err := readWith(ctx, open, f, func(in *Opened) error {
			unfinished, err := r.Lots.ReadTerms(in, in.Bytes, !r.FromNotes)
			listings = append(listings, unfinished...)
			return err
		})
		if err != nil {
			return err
		}
	}
	slices.Sort(listings)
	if files, err = names(func(f *File) bool { return f.First <= complete && f.mayHaveStatements(listings) }); err != nil {
		return err
	}
	if err := r.readNotes(ctx, complete, files, open); err != nil {
		return err
	}
	r.through = complete
	return nil
}

// readWith makes reads from a directory count as progress, and end with their context, as those from a bucket do.
func readWith(ctx context.Context, open FileOpener, f File, read func(*Opened) error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	defer progressOf(ctx)()
	in, err := open(ctx, f)
	if err != nil {
		return err
	}
	defer in.Close()
	if err := read(in); err != nil {
		return fmt.Errorf("%s: %w", f.Path, err)
	}
	return nil
}

func (r *LotsReader) readNotes(ctx context.Context, complete uint64, names []File, open FileOpener) error {
	var notes []record.Record
	for _, f := range names {
		err := readWith(ctx, open, f, func(in *Opened) error {
			return tables.ReadStatements(in, in.Bytes, func(note *record.Record) {
				if note.GlobalSeq <= complete {
					notes = append(notes, *note)
				}
			})
		})
		if err != nil {
			return err
		}
	}
	slices.SortFunc(notes, func(a, b record.Record) int { return cmp.Compare(a.GlobalSeq, b.GlobalSeq) })
	for i := range notes {
		r.Lots.Learn(&notes[i])
	}
	return nil
}

// mayHaveStatements reports whether a file may have notes of the account stream in the transactions of some listings.
func (f *File) mayHaveStatements(listings []uint64) bool {
	i, _ := slices.BinarySearch(listings, f.First-min(f.First, tables.TransactionRecordsMax))
	return i < len(listings) && listings[i] < f.Last && f.MayHave("instrument", record.AccountStream)
}
