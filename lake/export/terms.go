package export

import (
	"context"
	"errors"
	"slices"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
)

// namedTerms is terms. If a listing was stored without its name, it also yields the notes that follow the listing.
func (x *Exporter) namedTerms(ctx context.Context, yield func(*record.Record) error) error {
	var names record.Names
	var unnamed []record.Header
	err := x.terms(ctx, func(r *record.Record) error {
		names.Learn(r)
		if r.Seq == 1 && r.Instrument.Derived() {
			unnamed = append(unnamed, r.Header)
		}
		return yield(r)
	})
	unnamed = slices.DeleteFunc(unnamed, func(listing record.Header) bool {
		_, known := names.Of(listing.Instrument)
		return known
	})
	if err != nil || len(unnamed) == 0 {
		return err
	}
	return x.readNotes(ctx, unnamed, yield)
}

// readNotes yields the records of the files that have the notes of some listings.
func (x *Exporter) readNotes(ctx context.Context, listings []record.Header, yield func(*record.Record) error) error {
	files, err := x.filesOf(ctx, tables.OrderNames, func(f *warehouse.File) bool {
		return slices.ContainsFunc(listings, func(listing record.Header) bool { return f.Overlaps(listing.GlobalSeq+1, listing.GlobalSeq+1) })
	})
	if err != nil {
		return err
	}
	for _, f := range files {
		in, err := x.Lake.OpenFile(ctx, f)
		if err != nil {
			return err
		}
		if err := errors.Join(tables.OrderNames.Read(in, in.Bytes, yield), in.Close()); err != nil {
			return err
		}
	}
	return nil
}
