package recorder

import (
	"errors"
	"fmt"

	"github.com/countinghouse/countinghouse/recorder/held"
	"github.com/countinghouse/countinghouse/recorder/outbox"
	outboxfiles "github.com/countinghouse/countinghouse/recorder/outbox/files"
	"github.com/countinghouse/countinghouse/recorder/statefile"
	"github.com/countinghouse/countinghouse/recorder/subscriber"
	"github.com/countinghouse/countinghouse/recorder/succession"
)

// Cursors that keep the outbox from recycling records while a start reads them. An old outbox may have the second.
const (
	recoveryCursor = "recovery"
	fenceCursor    = "fence"
)

// files is an exchange's succession.Disk, and its succession.Outbox once that is open.
type files struct {
	*outbox.Writer
	*held.History
	config  *Config
	options outbox.Options
	spare   *outbox.Spare         // a standby's, until it is opened
	locks   bool                  // the subscriber runs in this process
	hold    *subscriber.Hold      // nil unless locks is set
	report  outbox.RecoveryReport // of an outbox that was there before
	waiting int64                 // held.History.WaitingSince at the last Release
}

// OutboxOptions returns the options with which the outbox is opened.
func (c *Config) OutboxOptions() outbox.Options {
	return outbox.Options{
		Cluster: c.Shards.Cluster, SegmentRecords: c.SegmentRecords, QuotaBytes: c.QuotaBytes, Keep: true, Cursors: []string{outbox.DeliveryCursor},
		TemporaryCursors: []string{recoveryCursor, fenceCursor}, Lean: c.isForeign(),
	}
}

func (f *files) StoreState(s *statefile.State) error {
	return outboxfiles.WithRoom(f.config.OutboxDir, s.Store)
}

func (f *files) OpenOutbox(after uint64, crashed func() error) (_ succession.Outbox, err error) {
	dir, log := f.config.OutboxDir, f.config.Log
	f.options.StartGlobalSeq, f.options.BootChanged = after, crashed
	if spare := f.spare; spare != nil {
		f.spare = nil
		if f.Writer, err = spare.Open(f.options); err != nil { // for example, the directory is not empty
			log.Warn("the spare outbox cannot be used, so the takeover takes longer", "error", err)
		}
	}
	if f.Writer == nil {
		if f.Writer, err = outbox.Open(dir, f.options); err != nil {
			return nil, err
		}
	}
	found := f.Recovery()
	if after == 0 {
		f.report = found
	}
	if found.CutRecords > 0 {
		log.Warn("the outbox lost its last records when the machine or its volume went down; those that no shard has are lost", "records", found.CutRecords, "after", found.Published)
	}
	if f.locks && f.hold == nil {
		if f.hold, err = subscriber.TakeHold(dir); errors.Is(err, subscriber.ErrSubscribed) {
			err = fmt.Errorf("%w: end it, or leave the delivery to it with --subscriber=external", err)
		}
	}
	return f, err
}

func (f *files) Hold() (err error) {
	f.History, err = held.Open(f.config.OutboxDir, recoveryCursor)
	return err
}

func (f *files) Release() error {
	h := f.History
	if h == nil {
		return nil
	}
	f.History, f.waiting = nil, h.WaitingSince()
	return h.Close()
}

func (f *files) ContinueAfter(globalSeq uint64) error {
	names, err := outbox.DeliveryCursors(f.config.OutboxDir)
	if err != nil {
		return err
	}
	for _, name := range names {
		reader, err := outbox.OpenReader(f.config.OutboxDir, name)
		if err != nil {
			return err
		}
		reader.SetCursor(reader.Published())
		if err := reader.Close(); err != nil {
			return err
		}
	}
	err = errors.Join(f.Release(), f.Writer.Close())
	if f.Writer = nil; err != nil {
		return err
	}
	if _, err := f.OpenOutbox(globalSeq, f.options.BootChanged); err != nil {
		return err
	}
	return f.Hold()
}

func (f *files) Close() error {
	err := f.Release()
	if f.hold != nil {
		err = errors.Join(err, f.hold.Close())
	}
	if f.Writer != nil {
		err = errors.Join(err, f.Writer.Close())
	}
	if f.spare != nil {
		err = errors.Join(err, f.spare.Discard())
	}
	return err
}
