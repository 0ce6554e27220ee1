package history

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/countinghouse/countinghouse/internal/calls/patience"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Read yields all final records at the time of the call that the follower has not yielded yet. stored is the highest
// global sequence number in storage. After any error, including one from yield, the next Read continues after Through.
//
// It needs only the journal's shard, unless the follower is behind the journal's start or the journal is not open. Then
// it merges all shards. If they have trimmed the records too, the error wraps rpcerr.ErrTrimmed and names the lake.
func (f *Follower) Read(ctx context.Context, yield func(Transactions) error) (stored uint64, err error) {
	return f.readAll(ctx, false, yield)
}

// tailPause is the pause between two reads of the merged shards by Tail, and tailWait their long poll.
const (
	tailPause = 5 * time.Millisecond
	tailWait  = 2 * time.Second
)

// Tail is Read without an end: it yields transactions as they become final, until an error. It can be called again,
// unless that wraps client.ErrRewritten or rpcerr.ErrTrimmed.
func (f *Follower) Tail(ctx context.Context, yield func(Transactions) error) error {
	f.Await(tailWait, nil)
	for {
		if _, err := f.readAll(ctx, true, yield); err != nil {
			return err
		}
		if err := f.flush(); err != nil {
			return err
		}
		f.source.Host.Sleep(ctx, tailPause)
	}
}

func (f *Follower) flush() error {
	if f.Flush == nil {
		return nil
	}
	return f.Flush()
}

var errAtJournal = errors.New("the journal has the rest")

func (f *Follower) readAll(ctx context.Context, follow bool, yield func(Transactions) error) (stored uint64, err error) {
	ctx = patience.With(ctx, answerTimeout)
	defer func() {
		if errors.Is(err, patience.ErrOver) {
			err = noAnswer(err)
		}
		f.lost = f.lost || errors.Is(err, client.ErrRewritten)
		f.doubts = f.doubts || f.lost
	}()
	state, err := f.askJournal(ctx, follow)
	for err == nil {
		if err := f.enterJournal(state); err != nil {
			return 0, err
		}
		switch {
		case !state.IsOpen():
			return f.readShards(ctx, math.MaxUint64, yield)
		case f.through > state.End && f.name == "": // without a name, an accepted loss has no other sign
			return state.End, fmt.Errorf("%w: %w", client.ErrRewritten, f.short(state.End))
		case f.through > state.End:
			return state.End, f.short(state.End)
		case f.through == state.Start && f.doubts: // the journal has no record to compare
			if err := f.compareLast(ctx); err != nil {
				return state.End, err
			}
		case f.through < state.Start:
			f.news.forget()
			if _, err := f.readShards(ctx, state.Start, yield); !errors.Is(err, errAtJournal) {
				return state.End, err
			}
		}
		f.lost, f.missing, stored = false, 0, state.End
		if f.through == state.End && !follow && (f.last.Seq == 0 || f.chain == state.Chain) {
			break
		}
		name := state.GetIdentity().Name()
		if state, err = f.readJournal(ctx, name, follow, yield); err == nil && state.IsOpen() && f.through >= state.End && state.GetIdentity().Name() == name {
			f.chain, f.doubts = state.Chain, false
			return f.through, nil
		}
	}
	return stored, err
}

// enterJournal is enter for the journal. The journal of a named history has that name before it opens.
func (f *Follower) enterJournal(state *storagepb.JournalState) error {
	if f.name != "" && state.IsOpen() && state.GetIdentity().Name() == "" {
		return &lineage.ForeignError{Part: "the journal", Own: f.name}
	}
	if begun := [2]uint64{state.Origin, state.Epoch}; state.IsOpen() && begun != f.begun { // a new writer may have cut the history
		f.begun = begun
		f.LookAgain()
	}
	return f.enter("the journal", state.GetIdentity().Name(), state.End)
}

// askJournal returns the journal's state, by a long poll if Await has asked for it.
func (f *Follower) askJournal(ctx context.Context, atOnce bool) (state *storagepb.JournalState, err error) {
	ctx, cancel := f.source.Host.WithTimeout(ctx, answerTimeout)
	defer cancel()
	if f.news.wait > 0 && !atOnce {
		quiet, end := f.news.untilHurried(ctx, f.source.Host)
		defer end()
		state, err = f.source.Shards.AwaitJournal(quiet, f.through, f.news.wait)
	}
	if state == nil && (err == nil || ctx.Err() == nil) {
		state, err = f.source.Shards.Journal(ctx)
	}
	if err != nil {
		return nil, noAnswer(err)
	}
	return state, nil
}

func (f *Follower) readJournal(ctx context.Context, name lineage.Name, follow bool, yield func(Transactions) error) (*storagepb.JournalState, error) {
	if err := f.flush(); err != nil {
		return nil, err
	}
	var whole []*record.Record
	state, err := f.source.Shards.ReadJournal(ctx, client.JournalRange{After: f.through, Last: f.last, Follow: follow, History: (*string)(&name)}, func(rs []record.Record) error {
		for i := range rs {
			if whole = append(whole, &rs[i]); rs[i].Flags&record.FlagLast == 0 {
				continue
			}
			if err := yield(Transactions{Records: whole}); err != nil {
				return err
			}
			f.advance(whole)
			whole = whole[:0]
		}
		return f.flush()
	})
	if errors.Is(err, client.ErrRewritten) && !errors.As(err, new(*Retraction)) {
		err = &Retraction{cause: err}
	}
	return state, err
}
