package export

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/countinghouse/countinghouse/lake/internal/custody"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
)

const (
	noteTimeout = 3 * time.Second
	// termsFilesAtOnce is how many files of terms are fetched together. A lake can have one for each day.
	termsFilesAtOnce = 16
)

// noteExported tells the journal that the lake has all records before the batch, if the lake is the backup. Only Run
// registers it as that: a single export may be for a lake that nobody keeps.
func (x *Exporter) noteExported(ctx context.Context) {
	if x.id == "" {
		return
	}
	bounded, cancel := context.WithTimeout(ctx, noteTimeout)
	defer cancel()
	lake := custody.Lake{Client: x.Client, ID: x.id}
	check := lake.Check
	if x.continuous {
		check = lake.Claim
	}
	err := check(bounded)
	if err == nil {
		x.notBackup, err = false, lake.Note(bounded, x.batch.After, x.problem(), uint64(x.unfinished.Load()))
	}
	if x.continuous && errors.Is(err, custody.ErrNotBackup) {
		custody.ReportFailure(ctx, x.Client, fmt.Errorf("lake %s: %w", x.Lake.Root(), err))
	}
	switch {
	case err == nil || ctx.Err() != nil:
	case !errors.Is(err, custody.ErrNotBackup):
		x.metrics.upkeepFailures.Inc()
		x.Log.Warn("the journal was not told how far the lake is complete; the next export tells it", "through", x.batch.After, "error", err)
	case x.continuous && !x.notBackup:
		x.notBackup = true
		x.Log.Warn("the export goes on, but storage does not keep records for it", "because", err)
	}
}

// problem returns what is wrong with the lake although exports succeed, or "".
func (x *Exporter) problem() string {
	if damage := x.obstacles.damage(); damage != "" {
		return damage
	}
	if missing, since := x.follower.Missing(); missing > 0 && time.Since(since) > time.Minute {
		return fmt.Sprintf("no shard has record %d, and the export cannot continue without it", missing)
	}
	if err := x.obstacles.waiting(); err != nil {
		return err.Error()
	}
	if cause := x.unfinishable.Load(); cause != nil {
		return "some of the lake's rows cannot be finished: " + firstLine(*cause)
	}
	if cause := x.presentFailure.Load(); cause != nil {
		return "no checkpoint of the present can be written: " + firstLine(*cause)
	}
	return ""
}

func firstLine(err error) string {
	first, _, _ := strings.Cut(strings.ToValidUTF8(fmt.Sprint(err), "?"), "\n")
	return first
}

// label labels the lake once.
func (x *Exporter) label(ctx context.Context) error {
	if x.labelled || x.id == "" {
		return nil
	}
	err := x.bounded(ctx, func(ctx context.Context) error { return x.Lake.Label(ctx, x.id) })
	x.labelled = err == nil
	return err
}

// terms is the lake's history.Terms.
func (x *Exporter) terms(ctx context.Context, yield func(*record.Record) error) error {
	files, err := x.filesOf(ctx, tables.TermsTable, nil)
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
			return tables.ReadTerms(bytes.NewReader(content), int64(len(content)), yield)
		})
	}
	return reading.Wait()
}

// filesOf returns some files of a table, which are few.
func (x *Exporter) filesOf(ctx context.Context, t *tables.Table, wanted warehouse.Wanted) ([]warehouse.File, error) {
	index, err := x.Lake.Index(ctx, t, x.listers[t])
	if err != nil {
		return nil, err
	}
	return index.Collect(ctx, wanted)
}
