package readback

import (
	"context"
	"errors"
	"io"
	"os"
	"slices"

	"github.com/countinghouse/countinghouse/record"
)

// sortRecords is how many records are sorted at once: 128 MiB.
const sortRecords = 1 << 20

// sortFile splits an unsorted file into sorted runs, stored in temporary files of 128 bytes per record.
func sortFile(ctx context.Context, f *openFile, only record.Symbol) (runs []*cursor, err error) {
	defer func() {
		if err != nil {
			for _, h := range runs {
				err = errors.Join(err, h.close())
			}
			runs = nil
		}
	}()
	var records []record.Record
	flush := func() error {
		slices.SortFunc(records, func(a, b record.Record) int {
			if follows(&a, &b) {
				return 1
			}
			return -1
		})
		h, err := spill(f.Path, records)
		if err == nil {
			runs = append(runs, h)
		}
		records = records[:0]
		return errors.Join(err, ctx.Err())
	}
	err = f.Table().Read(f.in, f.Bytes, func(r *record.Record) error {
		if only != (record.Symbol{}) && r.Instrument != only {
			return nil
		}
		if records = append(records, *r); len(records) < sortRecords {
			return nil
		}
		return flush()
	})
	if err == nil && len(records) > 0 {
		err = flush()
	}
	return runs, err
}

// spill writes records to a temporary file, which disappears when the cursor is closed.
func spill(path string, records []record.Record) (*cursor, error) {
	to, err := os.CreateTemp("", "countinghouse-*.sorted")
	if err != nil {
		return nil, err
	}
	_, err = to.Write(record.SliceBytes(records))
	if err = errors.Join(os.Remove(to.Name()), err); err != nil {
		return nil, errors.Join(err, to.Close())
	}
	left, at := len(records), int64(0)
	return newCursor(path, to, func(yield func([]record.Record, error) bool) {
		for chunk := make([]record.Record, chunkRecords); left > 0; left -= len(chunk) {
			chunk = chunk[:min(len(chunk), left)]
			n, err := to.ReadAt(record.SliceBytes(chunk), at)
			if at += int64(n); errors.Is(err, io.EOF) && n == len(chunk)*record.Size {
				err = nil
			}
			if !yield(chunk, err) {
				return
			}
		}
	}), nil
}
