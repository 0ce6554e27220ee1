package restore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

const (
	// windowBatches bounds a shard's unacknowledged batches: 8 MiB.
	windowBatches = 16
	// stallTimeout is how long a shard may make no progress before the restore fails.
	stallTimeout = time.Minute
	retryPause   = 100 * time.Millisecond
)

// batch is some records of one stream on their way to the shard.
type batch struct {
	bytes []byte
	last  uint64 // seq
}

// sender sends batches to one shard, in order. send and end are not goroutine-safe.
type sender struct {
	client *client.Client
	shard  string
	in     chan batch
	ended  chan struct{}
	err    error // set before ended is closed

	// For the sender's own goroutine.
	sent   []batch // unacknowledged batches, oldest first
	closed bool    // no more batches will come
	moved  time.Time
}

// newSender starts a sender. It calls failed if it cannot continue.
func newSender(ctx context.Context, c *client.Client, shard string, failed context.CancelCauseFunc) *sender {
	sd := &sender{client: c, shard: shard, in: make(chan batch), ended: make(chan struct{}), moved: time.Now()}
	go func() {
		defer close(sd.ended)
		if sd.err = sd.run(ctx); sd.err != nil {
			failed(sd.err)
		}
	}()
	return sd
}

// send queues a run of a stream's records. It copies them.
func (sd *sender) send(ctx context.Context, epoch uint64, rs []record.Record) error {
	bytes, err := record.AppendBatch(nil, epoch, rs)
	if err != nil {
		return err
	}
	select {
	case sd.in <- batch{bytes, rs[len(rs)-1].Seq}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// end waits until the shard has all batches.
func (sd *sender) end() error {
	close(sd.in)
	<-sd.ended
	return sd.err
}

func (sd *sender) run(ctx context.Context) error {
	for {
		err := sd.session(ctx)
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case permanent(err) || time.Since(sd.moved) > stallTimeout:
			return fmt.Errorf("shard %s takes no records: %w", sd.shard, err)
		}
		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
		}
	}
}

// permanent reports whether a retry cannot fix the error. A gap is temporary: a leader may have dropped an earlier
// batch as it lost its leadership.
func permanent(err error) bool {
	r := rpcerr.FromError(err)
	return r != nil && !rpcerr.Retryable(r.Code) && r.Code != storagepb.Code_CODE_GAP
}

// answer is what Appender.Recv has returned.
type answer struct {
	client.Ack
	err error
}

// session connects to the shard's leader, resends unacknowledged batches, and then sends new
// ones. It returns nil once the last batch is acknowledged.
func (sd *sender) session(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stalled := time.AfterFunc(stallTimeout, cancel)
	defer stalled.Stop()
	to, err := sd.client.Append(ctx, sd.shard)
	if err != nil {
		return err
	}
	defer to.Close()
	answers := make(chan answer, windowBatches+1) // room for all acknowledgements and an error
	go func() {
		for a := (answer{}); a.err == nil; {
			a.Ack, a.err = to.Recv()
			answers <- a
		}
	}()
	for i := range sd.sent {
		_ = to.Send(sd.sent[i].bytes) // if this fails, Recv says why
	}
	for {
		in := sd.in
		switch {
		case len(sd.sent) == 0 && sd.closed:
			return nil
		case len(sd.sent) == 0:
			stalled.Stop()
		case len(sd.sent) == windowBatches || sd.closed:
			in = nil
		}
		select {
		case b, more := <-in:
			if !more {
				sd.closed = true
				continue
			}
			if len(sd.sent) == 0 {
				sd.moved = time.Now()
				stalled.Reset(stallTimeout)
			}
			sd.sent = append(sd.sent, b)
			_ = to.Send(b.bytes)
		case a := <-answers:
			if err := sd.answered(a); err != nil {
				return err
			}
			stalled.Reset(stallTimeout)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// answered handles the response to the oldest batch.
func (sd *sender) answered(a answer) error {
	switch {
	case a.err != nil:
		return a.err
	case len(sd.sent) == 0:
		return errors.New("an answer came without a batch")
	case a.Error != nil && (a.Error.Code != storagepb.Code_CODE_DUPLICATE || a.LastSeq < sd.sent[0].last):
		return a.Error
	}
	sd.sent, sd.moved = sd.sent[1:], time.Now()
	return nil
}

// fence returns the epoch by which a stream is fenced, or 0 if err is another error.
func fence(err error) uint64 {
	if r := rpcerr.FromError(err); r != nil && r.Code == storagepb.Code_CODE_FENCED {
		return r.Epoch
	}
	return 0
}
