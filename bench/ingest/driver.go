package ingest

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/countinghouse/countinghouse/bench/measure"
)

// load describes the workload of one run.
type load struct {
	shards  int
	window  int // batches in flight, of each shard
	records int // of each batch

	warmBatches int           // the warm-up ends when each shard has acknowledged this many batches …
	warmTime    time.Duration // … or after this time, whichever comes first
	measureTime time.Duration
	// bytesMax bounds the bytes submitted to all shards together, including the warm-up. The measurement ends early
	// when it is reached.
	bytesMax int64
}

// drainTimeout bounds the wait for batches in flight when the measurement ends.
const drainTimeout = 20 * time.Second

// errDrain is returned when batches are not acknowledged after the measurement.
var errDrain = errors.New("batches in flight are not acknowledged")

// result is what a driver measured.
type result struct {
	records   int64 // acknowledged during the measurement
	took      time.Duration
	latency   *measure.Histogram
	processor time.Duration // used by the whole process during the measurement
	submitted int64         // batches, warm-up included
	acked     int64         // batches, warm-up included
}

func (r *result) perSecond() float64 { return float64(r.records) / r.took.Seconds() }

// more returns the processor time per acknowledged record, for all members and the driver together.
func (r *result) more() map[string]float64 {
	if r.records == 0 {
		return nil
	}
	return map[string]float64{"processor ns/record": float64(r.processor) / float64(r.records)}
}

// driver keeps a window of batches in flight on each shard.
type driver struct {
	load    load
	cluster cluster
	batch   []byte
	senders []*sender
	failed  chan error    // receives the first error
	began   chan struct{} // closed when the measurement has begun
}

// sender holds one shard's window and counters.
type sender struct {
	d     *driver
	shard int
	free  chan *slot // window slots that no batch holds
	warm  chan struct{}

	mu        sync.Mutex
	measuring bool
	submitted int64
	acked     int64
	counted   int64 // batches acknowledged during the measurement
	latency   *measure.Histogram
}

// slot is a place in the window. Its done is made once, so that a batch costs the
// driver no allocation.
type slot struct {
	start time.Time
	done  func(error)
}

// drive runs a driver.
func drive(ctx context.Context, c cluster, batch []byte, l load) (result, error) {
	return newDriver(c, batch, l).run(ctx)
}

func newDriver(c cluster, batch []byte, l load) *driver {
	d := &driver{load: l, cluster: c, batch: batch, failed: make(chan error, 1), began: make(chan struct{})}
	for shard := range l.shards {
		d.senders = append(d.senders, newSender(d, shard))
	}
	return d
}

// run submits batches until the measurement ends, then waits for the batches in flight. It stops at the first batch
// that fails.
func (d *driver) run(ctx context.Context) (result, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var running sync.WaitGroup
	for _, sender := range d.senders {
		running.Go(func() { sender.run(ctx) })
	}
	ended := make(chan struct{})
	go func() {
		running.Wait()
		close(ended)
	}()
	r, err := d.measure(ctx, ended)
	cancel()
	if drainErr := d.drain(ended); err == nil {
		err = drainErr
	}
	d.sum(&r)
	return r, err
}

func newSender(d *driver, shard int) *sender {
	sd := &sender{
		d: d, shard: shard, free: make(chan *slot, d.load.window), warm: make(chan struct{}),
		latency: measure.NewHistogram(),
	}
	for range d.load.window {
		s := &slot{}
		s.done = func(err error) { sd.acknowledged(s, err) }
		sd.free <- s
	}
	return sd
}

// run submits batches until ctx ends or the shard's share of bytesMax is used up.
func (sd *sender) run(ctx context.Context) {
	batches := sd.d.load.bytesMax / int64(sd.d.load.shards) / int64(len(sd.d.batch))
	for range max(batches, 1) {
		var s *slot
		select {
		case s = <-sd.free:
		case <-ctx.Done():
			return
		}
		if ctx.Err() != nil {
			sd.free <- s
			return
		}
		sd.mu.Lock()
		sd.submitted++
		sd.mu.Unlock()
		s.start = time.Now()
		sd.d.cluster.Submit(sd.shard, sd.d.batch, s.done)
	}
}

func (sd *sender) acknowledged(s *slot, err error) {
	took := time.Since(s.start)
	if err != nil {
		sd.d.fail(fmt.Errorf("shard %d: %w", sd.shard, err))
	} else {
		sd.count(took)
	}
	sd.free <- s
}

func (sd *sender) count(took time.Duration) {
	sd.mu.Lock()
	defer sd.mu.Unlock()
	sd.acked++
	if sd.acked == int64(sd.d.load.warmBatches) {
		close(sd.warm)
	}
	if sd.measuring {
		sd.counted++
		sd.latency.Record(took)
	}
}

func (sd *sender) setMeasuring(on bool) {
	sd.mu.Lock()
	sd.measuring = on
	sd.mu.Unlock()
}

func (d *driver) fail(err error) {
	select {
	case d.failed <- err:
	default:
	}
}

// measure waits for the warm-up, then counts acknowledgements for measureTime, or until bytesMax is reached.
func (d *driver) measure(ctx context.Context, ended <-chan struct{}) (result, error) {
	if err := d.warmUp(ctx); err != nil {
		return result{}, err
	}
	start, before := time.Now(), processorTime()
	for _, sd := range d.senders {
		sd.setMeasuring(true)
	}
	close(d.began)
	err := d.pause(ctx, d.load.measureTime, ended)
	for _, sd := range d.senders {
		sd.setMeasuring(false)
	}
	return result{took: time.Since(start), processor: processorTime() - before}, err
}

func (d *driver) warmUp(ctx context.Context) error {
	if d.load.warmBatches <= 0 {
		return nil
	}
	warm := make(chan struct{})
	stop := make(chan struct{})
	defer close(stop)
	go func() {
		defer close(warm)
		for _, sd := range d.senders {
			select {
			case <-sd.warm:
			case <-stop:
				return
			}
		}
	}()
	return d.pause(ctx, d.load.warmTime, warm)
}

// pause returns after t, or as soon as early is closed, a sender fails or ctx ends. The end of
// ctx also closes early, so its error is returned then, too.
func (d *driver) pause(ctx context.Context, t time.Duration, early <-chan struct{}) error {
	timer := time.NewTimer(t)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-early:
		return ctx.Err()
	case err := <-d.failed:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
	return nil
}

// drain waits until no sender submits any more and every slot is free again.
func (d *driver) drain(ended <-chan struct{}) error {
	timeout := time.NewTimer(drainTimeout)
	defer timeout.Stop()
	select {
	case <-ended:
	case <-timeout.C:
		return errDrain
	}
	for _, sd := range d.senders {
		for range d.load.window {
			select {
			case <-sd.free:
			case <-timeout.C:
				return errDrain
			}
		}
	}
	select {
	case err := <-d.failed:
		return err
	default:
		return nil
	}
}

// sum adds what the senders have counted.
func (d *driver) sum(r *result) {
	r.latency = measure.NewHistogram()
	for _, sd := range d.senders {
		sd.mu.Lock()
		r.records += sd.counted * int64(d.load.records)
		r.submitted += sd.submitted
		r.acked += sd.acked
		r.latency.Merge(sd.latency)
		sd.mu.Unlock()
	}
}
