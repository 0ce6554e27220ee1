package export

import (
	"bytes"
	"context"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/record"
)

const (
	noteTimeout = 3 * time.Second
	// termsFilesAtOnce is how many files of terms are fetched together. A lake can have one for each day.
	termsFilesAtOnce = 16
)

// noteExported tells the journal that the lake has all records before the batch.
func (x *Exporter) noteExported(ctx context.Context) {
	bounded, cancel := context.WithTimeout(ctx, noteTimeout)
	defer cancel()
	if err := x.Client.NoteExported(bounded, x.batch.After); err != nil && ctx.Err() == nil {
		x.Log.Warn("the journal was not told how far the lake is complete; the next export tells it", "through", x.batch.After, "error", err)
	}
}

// terms is the lake's history.Terms.
func (x *Exporter) terms(ctx context.Context, yield func(*record.Record) error) error {
	files, err := x.Lake.Files(ctx, tables.TermsTable)
	if err != nil {
		return err
	}
	var yielding sync.Mutex
	var reading errgroup.Group
	reading.SetLimit(termsFilesAtOnce)
	for _, f := range files {
		reading.Go(func() error {
			content, err := x.Lake.ReadFile(ctx, f)
			if err != nil {
				return err
			}
			yielding.Lock()
			defer yielding.Unlock()
			return tables.TermsTable.Read(bytes.NewReader(content), int64(len(content)), yield)
		})
	}
	return reading.Wait()
}
