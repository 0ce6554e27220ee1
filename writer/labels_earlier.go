//go:build linux

package writer

// Writers up to v0.8 kept no labels. This file learns them from the stored events, once, while the engine publishes.
// The lake's server has the ids of those that were trimmed.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/countinghouse/countinghouse/feed"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/recorder/catalog"
	"github.com/countinghouse/countinghouse/recorder/history"
)

const (
	// labelStep is the most ids that are noted while Publish waits.
	labelStep = 1 << 10
	// The pause after a failed read doubles. The first is short, because up starts the lake's server after the writer.
	labelRetryMin, labelRetryMax = 250 * time.Millisecond, time.Minute
	// labelWarnAfter is the pause from which on a failure is logged.
	labelWarnAfter = 4 * time.Second
)

// labelScan reads the events that an earlier writer has stored.
type labelScan struct {
	writer     *Writer
	lakeServer string           // as feed.DialLake takes it
	pending    catalog.IDReader // has the ids up to through that are not noted yet

	// These are global sequence numbers.
	through, end         uint64 // in the shards
	lakeThrough, lakeEnd uint64
}

// learnLabels returns when the catalog has the labels of all events up to end, or the writer has stopped.
func (w *Writer) learnLabels(end uint64, lakeServer string) {
	ctx, cancel := w.untilStopped()
	defer cancel()
	w.log.Info("reading the stored events for ids with a number and a text: until that is done, a lookup by a text may be refused", "records", end)
	scan := labelScan{writer: w, lakeServer: lakeServer, end: end}
	for pause := labelRetryMin; ; pause = min(2*pause, labelRetryMax) {
		err := scan.finish(ctx)
		if err == nil {
			w.log.Info("all stored ids with a number and a text are known")
			return
		}
		if w.Err() != nil {
			return
		}
		if pause >= labelWarnAfter {
			w.log.Warn("the stored events cannot be read for their ids now", "error", err)
		}
		sleep.For(ctx, pause)
	}
}

// finish goes on from where the last call has failed.
func (s *labelScan) finish(ctx context.Context) error {
	if err := s.read(ctx); err != nil {
		return err
	}
	if err := s.notePending(); err != nil {
		return err
	}
	if err := s.readLake(ctx); err != nil {
		return fmt.Errorf("the trimmed records: %w", err)
	}
	return s.writer.completeLabels()
}

func (s *labelScan) readLake(ctx context.Context) error {
	if s.lakeThrough >= s.lakeEnd {
		return nil
	}
	lake, err := feed.DialLake(s.lakeServer, s.writer.shards, s.writer.tls)
	if err != nil {
		return err
	}
	defer lake.Close()
	source := feed.Source{Storage: s.writer.recorder.Client(), Lake: lake}
	return source.IDsInLake(ctx, s.lakeThrough, s.lakeEnd, func(ids []catalog.ID, through uint64) error {
		s.pending.IDs, s.lakeThrough = append(s.pending.IDs, ids...), through
		return s.notePending()
	})
}

// read returns nil once it has reached the end.
func (s *labelScan) read(ctx context.Context) error {
	if s.through >= s.end {
		return nil
	}
	if err := s.writer.WaitDurable(ctx); err != nil {
		return err
	}
	storage := s.writer.recorder.Client()
	journal, err := storage.Journal(ctx)
	if err != nil {
		return err
	}
	source := history.Source{Shards: storage, Gentle: true}
	oldest, _, err := source.Oldest(ctx, journal)
	if err != nil {
		return err
	}
	if oldest > s.through {
		s.through, s.lakeEnd = oldest, min(oldest, s.end)
	}
	pacer := sleep.NewPacer(ctx)
	_, err = source.Follow(s.through).Read(ctx, func(t history.Transactions) error {
		pacer.Pause()
		if err := s.pending.Read(t.Valid()); err != nil {
			return err
		}
		s.through = t.Records[len(t.Records)-1].GlobalSeq
		switch {
		case s.through >= s.end:
			return io.EOF
		case len(s.pending.IDs) < labelStep:
			return nil
		}
		return s.notePending()
	})
	if s.through >= s.end {
		return nil
	}
	return cmp.Or(err, errors.New("the shards lack the next record"))
}

func (s *labelScan) notePending() error {
	for len(s.pending.IDs) > 0 {
		step := min(len(s.pending.IDs), labelStep)
		if err := s.writer.noteStored(s.pending.IDs[:step]); err != nil {
			return err
		}
		s.pending.IDs = s.pending.IDs[step:]
	}
	return nil
}

// beginOwn begins a transaction that the engine has not asked for. The caller holds mu.
func (w *Writer) beginOwn() error {
	if w.err != nil {
		return w.err
	}
	if !w.lease.Holds() { // after a takeover, its records would count as lost
		return errors.New("the writer does not hold the lease")
	}
	w.begin(nil, 0)
	return nil
}

// noteStored commits the labels that some stored ids need.
func (w *Writer) noteStored(ids []catalog.ID) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.beginOwn(); err != nil {
		return err
	}
	for _, id := range ids {
		w.noteID(id)
	}
	if len(w.labelling.added) == 0 {
		w.coverage = w.nextCoverage()
		return nil
	}
	if err := w.stageLabels(); err != nil {
		w.discard()
		return err
	}
	return w.commitOpenings(w.sequence, w.latest)
}

// completeLabels writes the first mark that says so.
func (w *Writer) completeLabels() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.beginOwn(); err != nil {
		return err
	}
	w.coverage.IsComplete = true
	return w.commit(w.sequence, w.latest, true)
}
