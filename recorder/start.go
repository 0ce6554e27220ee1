package recorder

import (
	"context"
	"errors"
	"fmt"

	"github.com/countinghouse/countinghouse/recorder/outbox"
	"github.com/countinghouse/countinghouse/recorder/succession"
	"github.com/countinghouse/countinghouse/storagenode/census"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// New returns a Recorder that has not started, and takes ownership of c. config must be complete. books is nil for a foreign
// engine. The caller must call Release.
func New(config Config, books *Books, c *client.Client) *Recorder {
	r := &Recorder{config: config, client: c, lost: func() uint64 { return 0 }, failed: make(chan struct{})}
	r.alive, r.end = context.WithCancel(context.Background())
	given, files := r.config.succession(c, books)
	r.files, given.Grant, files.locks = files, r.grant, !config.ExternalSubscriber
	if books != nil && books.Dropped != nil {
		r.lost = books.Dropped
	} else { // no start follows a drop
		files.options.Checkpoint = given.Saved.GlobalSeq
	}
	// A standby would go on renewing the lease of an idle exchange, which would answer one more order, and lose it.
	if config.MayDisplace != nil && (config.Lease != nil || config.isForeign()) {
		given.Displaced = r.deliveryStopped
	}
	r.writer = succession.NewWriter(r.alive, given)
	census.ConsultClocks(r.alive, c)
	if config.Follow != nil {
		r.Go(func() { config.Follow(r.alive, c) })
	}
	return r
}

// Takeover is what a stopped standby gives to a start. It is zero for any other start.
type Takeover struct {
	Mirror *succession.Mirror
	Spare  *outbox.Spare // may be nil
}

// Started says what a start has found and done.
type Started struct {
	succession.Started
	Outbox  outbox.RecoveryReport
	Fenced  bool   // no earlier writer can write any more
	Drained bool   // nothing waited for delivery
	IDs     uint64 // see statefile.State
}

// Start makes r the cluster's writer, and starts the delivery.
func (r *Recorder) Start(ctx context.Context, from Takeover) (s Started, err error) {
	r.files.spare = from.Spare
	if from.Mirror != nil {
		saved := from.Mirror.Saved
		r.writer.Saved.Note(succession.Head{GlobalSeq: saved.GlobalSeq(), Time: saved.Time()})
	}
	if r.known, err = r.config.loadState(); err != nil {
		return s, err
	}
	s.Started, err = r.writer.Start(ctx, r.known, from.Mirror)
	if errors.Is(err, outbox.ErrOptions) {
		err = fmt.Errorf("%w: %w", ErrConfig, err)
	}
	if err != nil {
		return s, err
	}
	r.outbox = r.files.Writer
	s.Outbox, s.Fenced, s.IDs = r.files.report, r.writer.Fenced(), r.known.IDs
	if err := r.startTracker(); err != nil {
		return s, err
	}
	s.Drained = s.Fenced && r.Durable() >= r.Published() // before a subscriber may deliver
	return s, r.startDelivery(s.Fenced)
}

// BeginWriting fails if the delivery has stopped already. Otherwise stop is called when it does, before Failed is closed.
func (r *Recorder) BeginWriting(stop func()) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.cause == nil {
		r.stopWriting = stop
	}
	return r.cause
}
