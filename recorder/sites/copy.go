package sites

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/history/whole"
)

// pendingRecordsMax bounds the records of one transaction with those that it voids: 512 MiB, as in a reader.
const pendingRecordsMax = 4 << 20

var (
	errEnough = errors.New("read far enough")
	errCut    = errors.New("a history cut")
)

// copy fills the buffer from the other site. It outlasts a broken link, because the shards must still get their records.
func (s *session) copy(ctx context.Context) error {
	defer s.report(copyProblem, nil)
	for pause := followEvery / 4; ctx.Err() == nil; s.Host.Sleep(ctx, pause) {
		before := s.buffer.Published()
		err := s.copyOnce(ctx)
		if errors.Is(err, errAgain) {
			return err
		}
		if pause = min(2*pause, retryMax/2); s.buffer.Published() > before || err == nil {
			pause = followEvery / 4
		}
		if ctx.Err() == nil {
			s.report(copyProblem, err)
		}
	}
	return nil
}

func (s *session) copyOnce(ctx context.Context) error {
	other, end := s.lastOther(), s.buffer.Published()
	switch next := s.successor(); {
	case other == nil || !other.Open && nameOf(other) != s.name || other.Replica && other.End <= end:
		return nil // it has nothing to send yet
	case next != "" && end <= s.name.Shared(next):
		return errAgain
	case next != "":
		return cmp.Or(s.hindrance(s.lastOwn(), next), errAgain)
	case nameOf(other) != s.name:
		return fmt.Errorf("the other site has history %s, and this replica %s: correct --other-site, or give this replica empty volumes", nameOf(other).ID(), s.name.ID())
	}
	err := s.read(ctx, func(rs []record.Record, cut bool) error {
		if cut {
			return errCut
		}
		s.report(copyProblem, nil)
		s.buffer.add(rs)
		s.last = new(rs[len(rs)-1])
		s.buffer.awaitRoom(ctx)
		return ctx.Err()
	})
	if !errors.Is(err, errCut) {
		return err
	}
	for s.buffer.Durable() < s.buffer.Published() && s.Host.Sleep(ctx, followEvery/4) { // the next session needs less memory then
	}
	s.cutEnd = s.buffer.Published() + 1
	return errAgain
}

// fetch fills the buffer up to a position, or to the end of that transaction. It takes history cuts too.
func (s *session) fetch(ctx context.Context, through uint64) error {
	ctx, cancel := s.Host.WithTimeout(ctx, s.storage.StorageWait)
	defer cancel()
	err := s.read(ctx, func(rs []record.Record, _ bool) error {
		if s.buffer.add(rs); s.buffer.Published() >= through {
			return errEnough
		}
		return nil
	})
	if errors.Is(err, errEnough) {
		return nil
	}
	return err
}

// read yields whole transactions after the buffer's end, until an error. A history cut comes alone with what it voids.
func (s *session) read(ctx context.Context, yield func(rs []record.Record, cut bool) error) (failed error) {
	after, shared := s.buffer.Published(), s.last
	tracker := whole.After(after)
	if shared != nil && shared.Type != record.TypeHistoryCut {
		after--
	}
	var pending []record.Record
	take := func(rs []record.Record) error {
		if len(rs) > 0 && after < tracker.Through {
			if rs[0] != *shared {
				return fmt.Errorf("the other site has %s in place of %s, and only you know which is right: stop that site and promote this one, or give this one empty volumes", &rs[0], shared)
			}
			s.report(copyProblem, nil)
			rs, after = rs[1:], tracker.Through
		}
		ended := 0
		for i := range rs {
			if rs[i].GlobalSeq <= tracker.Last || len(pending) > pendingRecordsMax {
				return fmt.Errorf("the other site sends record %d after record %d, and %d without an end: %w", rs[i].GlobalSeq, tracker.Last, len(pending), record.ErrCorrupt)
			}
			length, err := tracker.Add(&rs[i])
			if pending = append(pending, rs[i]); err != nil {
				return err
			}
			if length > 0 && rs[i].Type == record.TypeHistoryCut {
				if err := yieldCut(pending[:ended], pending[ended:], yield); err != nil {
					return err
				}
				pending, ended = pending[:0], 0
			} else if length > 0 {
				ended = len(pending)
			}
		}
		if after = tracker.Through; ended == 0 {
			return nil
		}
		err := yield(pending[:ended], false)
		pending = slices.Delete(pending, 0, ended)
		return err
	}
	err := s.Other.Read(ctx, after, s.name, func(rs []record.Record) error {
		s.locked(func() { s.received = s.Host.Now() })
		failed = take(rs)
		return failed
	})
	if failed == nil {
		failed = fmt.Errorf("reading from the other site has stopped: %s", status.Convert(err).Message())
	}
	return failed
}

func yieldCut(before, cut []record.Record, yield func([]record.Record, bool) error) error {
	if len(before) > 0 {
		if err := yield(before, false); err != nil {
			return err
		}
	}
	return yield(cut, true)
}
