package feed

// A server begins a cluster's present at the first question, and then follows the journal. One goroutine reads it in rounds. A question
// waits for a round that began after it arrived, so concurrent questions share one.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feed/lakepb"
	"github.com/countinghouse/countinghouse/feed/present"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

const (
	// followEvery is the pause between two rounds while nobody asks.
	followEvery = time.Second
	// endedFreshFor is how long a round lasts for a cluster that has ended. Only its last export can add to it.
	endedFreshFor = 10 * time.Second
	// checkpointWait bounds the wait for a checkpoint, which the lake's server may have to fold from all of an old lake.
	checkpointWait = time.Hour
	// refoldRecordsMax is the most records that are folded from the shards while the lake's server fails. It may be back sooner.
	refoldRecordsMax = 1 << 24
	// readsMax bounds how often a question finds that the present is recalling an order.
	readsMax = 8
)

// watch keeps the present of one cluster. The zero value has not begun.
type watch struct {
	mu    sync.RWMutex
	state *present.State // nil until it has caught up; only the goroutine of the rounds changes it

	fresh atomic.Pointer[time.Time] // the state has all that was durable until then

	asking    sync.Mutex
	next      *round // that has not begun; nil while nobody waits for one
	isRunning bool
	wake      chan struct{}

	// These belong to the goroutine of the rounds.
	folded   *present.State // state, or what will be that
	follower *history.Follower
	shards   *journalNoting
}

type round struct {
	done chan struct{}
	err  error
}

// journalNoting notes the journal's state that a follower has seen last.
type journalNoting struct {
	*client.Client
	journal *storagepb.JournalState
	name    lineage.Name // of its history
}

// Journal asks only for the end of a journal that it knows, which costs less.
func (j *journalNoting) Journal(ctx context.Context) (*storagepb.JournalState, error) {
	if j.journal.IsOpen() && j.name != "" {
		now, err := j.JournalEnd(ctx)
		if err != nil {
			return nil, err
		}
		if isSame := now.End > 0 && now.Origin == j.journal.Origin && j.History() == j.name; isSame {
			j.journal.End = now.End
			return j.journal, nil
		}
	}
	return j.note(j.Client.Journal(ctx))
}

func (j *journalNoting) ReadJournal(ctx context.Context, r client.JournalRange, yield client.Yield) (*storagepb.JournalState, error) {
	return j.note(j.Client.ReadJournal(ctx, r, yield))
}

func (j *journalNoting) note(journal *storagepb.JournalState, err error) (*storagepb.JournalState, error) {
	j.journal, j.name = nil, ""
	if err == nil {
		j.journal, j.name = journal, journal.GetIdentity().Name()
	}
	return journal, err
}

type arrivalKey struct{}

// withArrival says that the questions under a context have arrived by now, so that one round serves them all.
func withArrival(ctx context.Context) context.Context {
	return context.WithValue(ctx, arrivalKey{}, time.Now())
}

// readPresent calls read with a state that has all that was durable when the question arrived. Its errors have a gRPC status.
func (s Source) readPresent(ctx context.Context, read func(*present.State) error) error {
	w := &s.known.present
	arrival, isKnown := ctx.Value(arrivalKey{}).(time.Time)
	if !isKnown {
		arrival = time.Now()
	}
	if fresh := w.fresh.Load(); fresh == nil || !fresh.After(arrival) {
		if err := w.await(ctx, s); err != nil {
			return err
		}
	}
	err := w.read(read)
	for tries := 1; errors.Is(err, present.ErrUnrecalled) && tries < readsMax; tries++ { // a later round has begun
		if err := w.await(ctx, s); err != nil {
			return err
		}
		err = w.read(read)
	}
	switch {
	case errors.As(err, new(*present.TooLargeError)), errors.Is(err, present.ErrLateLot):
		return status.Error(codes.FailedPrecondition, err.Error())
	case errors.Is(err, present.ErrUnrecalled):
		return status.Error(codes.Unavailable, err.Error())
	case errors.Is(err, present.ErrSeveralNumbers):
		return status.Errorf(codes.FailedPrecondition, "account: %v", err)
	case errors.Is(err, present.ErrNotOwned):
		return status.Errorf(codes.PermissionDenied, "account: %v", err)
	}
	return err
}

func (w *watch) read(read func(*present.State) error) error {
	w.mu.RLock()
	defer w.mu.RUnlock()
	if w.state == nil {
		return status.Error(codes.Unavailable, "the history has changed, and the present is being read anew: call again")
	}
	return read(w.state)
}

// await waits for the next round.
func (w *watch) await(ctx context.Context, s Source) error {
	r := w.join(s)
	wait := func() error {
		patience := time.NewTimer(lookupWait)
		defer patience.Stop()
		select {
		case <-r.done:
			return r.err
		case <-ctx.Done():
			return status.FromContextError(ctx.Err()).Err()
		case <-patience.C:
			return status.Error(codes.Unavailable, "the present is still being read from the lake and the journal: call again")
		}
	}
	if hasBegun := w.fresh.Load() != nil; hasBegun {
		return wait()
	}
	return aside(ctx, wait)
}

func (w *watch) join(s Source) *round {
	w.asking.Lock()
	defer w.asking.Unlock()
	if w.next != nil {
		return w.next
	}
	w.next = &round{done: make(chan struct{})}
	if !w.isRunning {
		w.isRunning, w.wake = true, make(chan struct{}, 1)
		go w.run(s, w.wake)
	}
	select {
	case w.wake <- struct{}{}:
	default:
	}
	return w.next
}

// run ends once a round has failed and nobody waits, as after the source's connections were closed. The next question starts it again.
func (w *watch) run(s Source, wake <-chan struct{}) {
	pause := time.NewTicker(followEvery)
	defer pause.Stop()
	for {
		select {
		case <-wake:
		case <-pause.C:
		}
		w.asking.Lock()
		r := w.next
		w.next = nil
		w.asking.Unlock()
		err := w.round(context.Background(), s)
		if r != nil {
			r.err = err
			close(r.done)
		}
		if hasNothingToFollow := err != nil || s.hasEnded(); hasNothingToFollow && w.retire() {
			return
		}
	}
}

// retire reports whether nobody waits for the next round.
func (w *watch) retire() bool {
	w.asking.Lock()
	defer w.asking.Unlock()
	w.isRunning = w.next != nil
	return !w.isRunning
}

// round returns an error with a gRPC status.
func (w *watch) round(ctx context.Context, s Source) error {
	began, catchUp := time.Now(), w.follow
	if s.hasEnded() {
		began, catchUp = began.Add(endedFreshFor), w.fetchLast
	}
	err := catchUp(ctx, s)
	if isOutdated(err) {
		w.forget()
		err = catchUp(ctx, s)
	}
	if isOutdated(err) {
		w.forget()
	}
	if err != nil {
		return lookupStatus(err)
	}
	w.fresh.Store(&began)
	return nil
}

// isOutdated reports whether a state cannot go on: its records no longer count, those after it are trimmed, or it is damaged.
func isOutdated(err error) bool {
	_, isVoided := history.LastValid(err)
	isRewritten := isVoided || errors.Is(err, client.ErrRewritten) || errors.Is(err, lineage.ErrForeign)
	return isRewritten || errors.Is(err, rpcerr.ErrTrimmed) || errors.Is(err, record.ErrCorrupt) || errors.Is(err, record.ErrVersion)
}

func (w *watch) forget() {
	w.fresh.Store(nil)
	w.folded, w.follower = nil, nil
	w.mu.Lock()
	defer w.mu.Unlock()
	w.state = nil
}

func (w *watch) publish() {
	if w.state == w.folded {
		return
	}
	w.folded.Index()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.state = w.folded
}

// follow folds all durable records.
func (w *watch) follow(ctx context.Context, s Source) error {
	if w.folded == nil {
		state, err := s.firstState(ctx)
		if err != nil {
			return err
		}
		w.folded, w.shards = state, &journalNoting{Client: s.Storage}
		w.follower = history.Of(w.shards).Follow(state.Through())
		w.follower.Expect(state.History)
	}
	stored, err := w.follower.Read(ctx, func(t history.Transactions) error {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.folded.History = w.follower.History()
		return w.folded.Apply(t.Records[t.Voids:])
	})
	switch {
	case err != nil:
		return err
	case !w.shards.journal.IsOpen():
		asking, cancel := context.WithTimeout(ctx, answerWait)
		defer cancel()
		err = s.checkWhole(asking)
	case w.follower.Through() < stored:
		err = fmt.Errorf("the shards lack record %d or the rest of its transaction", w.follower.Through()+1)
	}
	if err != nil {
		return err
	}
	correct, err := w.folded.Recall(ctx, s.past)
	if err != nil {
		return err
	}
	w.mu.Lock()
	correct()
	w.mu.Unlock()
	w.publish()
	return nil
}

// fetchLast takes the state at the end of an ended cluster's lake.
func (w *watch) fetchLast(ctx context.Context, s Source) error {
	req := &lakepb.PresentRequest{AtLeast: math.MaxUint64}
	if w.folded != nil {
		req.Known = w.folded.Through()
	}
	state, err := s.fetchCheckpoint(ctx, req)
	if state != nil {
		w.folded = state
		w.publish()
	}
	return err
}

// firstState returns a state from which the shards can be followed: the lake's newest checkpoint, or else the empty one.
func (s Source) firstState(ctx context.Context) (*present.State, error) {
	oldest, journal, err := s.resolve(ctx, Oldest)
	if err != nil {
		return nil, err
	}
	isUntrimmed := oldest.globalSeq == 0
	if isUntrimmed && journal.GetEnd() < present.CheckpointRecordsMin {
		return present.New(), nil
	}
	state, err := s.fetchCheckpoint(ctx, &lakepb.PresentRequest{AtLeast: oldest.globalSeq})
	if state != nil {
		err = journal.GetIdentity().Name().Check("the lake's checkpoint of the present", state.History, state.Through())
	}
	lakeMayHelp := status.Code(err) == codes.Unavailable && journal.GetEnd() > refoldRecordsMax
	switch {
	case err == nil && state != nil:
		return state, nil
	case err == nil, isUntrimmed && !lakeMayHelp:
		return present.New(), nil
	}
	return nil, err
}

// fetchCheckpoint returns nil if the lake's server sends none.
func (s Source) fetchCheckpoint(ctx context.Context, req *lakepb.PresentRequest) (*present.State, error) {
	ctx, cancel := context.WithTimeout(ctx, checkpointWait)
	defer cancel()
	var content []byte
	err := s.callLake(ctx, func(ctx context.Context, lake lakepb.LakeClient, name *lakepb.LakeName) error {
		req.Lake = name
		parts, err := lake.Present(ctx, req)
		for err == nil && len(content) <= present.CheckpointBytesMax {
			var part *lakepb.PresentPart
			part, err = parts.Recv()
			if content == nil && part != nil {
				content = make([]byte, 0, min(part.Bytes, present.CheckpointBytesMax))
			}
			content = append(content, part.GetContent()...)
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		return err
	})
	if err != nil || len(content) == 0 {
		return nil, err
	}
	return present.Parse(content)
}
