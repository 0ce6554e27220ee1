package exchange

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/countinghouse/countinghouse/exchange/held"
	"github.com/countinghouse/countinghouse/exchange/outbox"
	"github.com/countinghouse/countinghouse/exchange/streams"
	"github.com/countinghouse/countinghouse/exchange/subscriber"
	"github.com/countinghouse/countinghouse/internal/journal"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// survey is what storage holds: an open journal, or else the ends of all streams.
type survey struct {
	journal *storagepb.JournalState
	ends    streams.Ends // nil if the journal is open
}

// takeSurvey asks the journal's shard, and the others only if the journal is not open. It gives up after wait.
func takeSurvey(ctx context.Context, c *client.Client, wait time.Duration) (*survey, error) {
	asking, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	state, err := c.Journal(asking)
	if err != nil {
		return nil, err
	}
	s := &survey{journal: state}
	switch {
	case state.IsSealed():
		if err = journalOf(c, 0, wait).Salvage(ctx, journal.ShardNames(c.Map())); err == nil {
			s.ends, err = readEnds(ctx, c, wait)
		}
	case !state.IsOpen():
		s.ends, err = streams.ReadEnds(asking, c, nil)
	}
	if err != nil {
		return nil, err
	}
	return s, nil
}

// readEnds asks the leaders for the ends of all streams, and gives up after wait.
func readEnds(ctx context.Context, c *client.Client, wait time.Duration) (streams.Ends, error) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	return streams.ReadEnds(ctx, c, nil)
}

// journalOf returns access to the journal. wait bounds each call.
func journalOf(c *client.Client, incarnation uint64, wait time.Duration) *journal.Config {
	return &journal.Config{Storage: journal.Remote{Client: c, SearchTimeout: wait, AnswerTimeout: wait}, Clock: journal.SystemClock{}, Incarnation: incarnation}
}

// globalSeq returns the highest global sequence number stored.
func (s *survey) globalSeq() uint64 {
	if s.journal.IsOpen() {
		return s.journal.End
	}
	return s.ends.GlobalSeq()
}

// same reports whether no record was stored between two surveys.
func (s *survey) same(since *survey) bool {
	return s.journal.Status == since.journal.Status && s.journal.End == since.journal.End && s.ends.Same(since.ends)
}

// incarnation returns the highest incarnation that of finds in an epoch.
func (s *survey) incarnation(of func(epoch uint64) uint64) uint64 {
	highest := of(s.journal.Epoch)
	for _, end := range s.ends {
		highest = max(highest, of(end.Epoch), of(end.DeliveryEpoch))
	}
	return highest
}

// hadJournal reports whether records have ever gone through a journal, and so were final in every shard.
func (s *survey) hadJournal() bool {
	for _, end := range s.ends {
		if end.DeliveryEpoch > 0 {
			return true
		}
	}
	return s.journal.Seq > 0
}

// isNew reports whether no exchange has written to these shards. They are empty, or restored.
func (s *survey) isNew() bool {
	for _, end := range s.ends {
		if end.Seq > 0 && !subscriber.Restored(end.Epoch) {
			return false
		}
	}
	return !s.journal.IsOpen()
}

// compare checks that the outbox and storage have the same history, as far as both have it.
func (x *Exchange) compare(ctx context.Context, h *held.History, stored *survey) error {
	if !stored.journal.IsOpen() {
		return h.Compare(ctx, x.client, stored.ends, x.checkpointed, x.config.StorageWait)
	}
	_, err := compareJournal(ctx, x.client, h, stored.journal, x.config.StorageWait)
	if err == nil {
		err = journalOf(x.client, 0, x.config.StorageWait).CompareBase(ctx, stored.journal, acknowledged(h), recordsOf(h))
	}
	if err != nil && !errors.Is(err, ErrDiverged) {
		return fmt.Errorf("%w: %w", ErrShards, err)
	}
	return cmp.Or(err, h.Reader.Err())
}

// compareJournal returns how far the journal has the outbox's records. It compares from the last acknowledged one on.
func compareJournal(ctx context.Context, c *client.Client, h *held.History, state *storagepb.JournalState, wait time.Duration) (uint64, error) {
	through := min(state.End, h.Reader.Published())
	after := max(max(min(acknowledged(h), through), 1)-1, state.Start, h.Reader.Cursor())
	return journal.Compare(ctx, journalOf(c, 0, wait).Storage, after, through, recordsOf(h))
}

func recordsOf(h *held.History) func(uint64) (*record.Record, bool) {
	return func(globalSeq uint64) (*record.Record, bool) {
		r, ok := h.Reader.At(globalSeq)
		return r, ok && !outbox.Void(r)
	}
}

// acknowledged returns how far the journal had acknowledged the outbox's records when h was opened.
func acknowledged(h *held.History) uint64 {
	return slices.Max(slices.Collect(maps.Values(h.CursorsAtOpen)))
}

// positions asks all shards how far the journal's records have reached them; nil for one that does not answer in time.
func (x *Exchange) positions(ctx context.Context, wait time.Duration) []*storagepb.InstrumentsResponse {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	shards := x.client.Map().Shards
	all := make([]*storagepb.InstrumentsResponse, len(shards))
	var asking sync.WaitGroup
	for i := range shards {
		asking.Go(func() { all[i], _ = x.client.Position(ctx, shards[i].Name) })
	}
	asking.Wait()
	return all
}
