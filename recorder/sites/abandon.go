package sites

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/countinghouse/countinghouse/internal/fact"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/feature"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// abandon gives up the records that this site has after the fork of the branch next. Shards cannot take records back, so
// it keeps a copy of those, and empties the shards. The journal's shard goes last: until then the next session repeats
// the rest.
func (s *session) abandon(ctx context.Context, own *journal.State, next lineage.Name, last uint64) error {
	if own.Site().GetAbandonment().GetHistory() != string(s.name) {
		if _, err := s.prove(ctx, own, next); err != nil {
			return err
		}
		a := &storagepb.Abandonment{History: string(s.name), Fork: s.name.Shared(next), Last: last}
		if err := s.Program.Keep(ctx, a); err != nil {
			return fmt.Errorf("copy records %d to %d, which only this site has: %w", a.Fork+1, last, err)
		}
		s.Log.Error("only this site has these records; they no longer count", "first", a.Fork+1, "last", a.Last,
			"orders", a.Orders, "trades", a.Trades, "transfers", a.Transfers, "kept", a.Kept)
		now, err := s.look(ctx)
		if err == nil && (!now.Site().GetReplica() || now.Incarnation() != s.incarnation) {
			err = errAgain
		}
		if err == nil {
			err = s.change(ctx, now, func(site *storagepb.Site) {
				site.Abandonment, site.Incarnation = a, max(site.Incarnation, s.incarnation)
			})
		}
		if err != nil {
			return err
		}
	}
	journalShard := s.storage.Shards.JournalShard().Name
	others := slices.DeleteFunc(slices.Clone(s.shards), func(shard string) bool { return shard == journalShard })
	for _, shard := range append(others, journalShard) {
		proof, err := s.prove(ctx, s.lastOwn(), next)
		if err == nil {
			err = s.empty(ctx, shard, proof)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// replaceable is the proof that the other site's branch may take the place of this site's records. Only prove makes one.
type replaceable struct{ by lineage.Name }

// prove asks the other site for its first record, and decides.
func (s *session) prove(ctx context.Context, own *journal.State, next lineage.Name) (replaceable, error) {
	ctx, cancel := s.Host.WithTimeout(ctx, s.storage.StorageWait)
	defer cancel()
	f := s.abandonFacts(own, next)
	err := s.Other.Read(ctx, 0, next, func([]record.Record) error {
		f.sendsAll = fact.Yes
		return errEnough
	})
	if h := f.decide(); h != noHindrance {
		return replaceable{}, errors.Join(s.explain(h, own, next), err)
	}
	return replaceable{next}, nil
}

// hindrance returns why this site keeps its records, as far as it can tell without another call.
func (s *session) hindrance(own *journal.State, next lineage.Name) error {
	if h := s.abandonFacts(own, next).decide(); h != cannotSendAll {
		return s.explain(h, own, next)
	}
	return nil
}

func (s *session) abandonFacts(own *journal.State, next lineage.Name) abandonFacts {
	return abandonFacts{
		outranked:   fact.Of(own.Site().GetReplica() && s.rank(own) == giveWay),
		keepsShared: fact.Of(s.name.Shared(next) >= s.bothHad(own)),
		forkIsNamed: s.lastOther().GetPromotionNamed(),
	}
}

// bothHad returns how many of this site's records the other one is known to have had too.
func (s *session) bothHad(own *journal.State) (seen uint64) {
	s.locked(func() { seen = s.shared.of(s.name) })
	p := own.Site().GetPromotion()
	return max(seen, shared{lineage.Name(p.GetHistory()), p.GetShared()}.of(s.name))
}

func (s *session) explain(h hindrance, own *journal.State, next lineage.Name) error {
	fork := s.name.Shared(next)
	if h == cannotSendAll {
		return errors.New("this site keeps its records, because the other one cannot send its history from the beginning")
	}
	return fmt.Errorf("the other site has given up records %d to %d, which this one has, and keeps. Only you know which site is right: "+
		"stop that site and promote this one, or confirm it there with \"site promote --accept-loss --at-record %d\"", fork+1, own.End, fork)
}

func (s *session) empty(ctx context.Context, shard string, proof replaceable) error {
	ctx, cancel := s.Host.WithTimeout(ctx, answerWait) // a promotion waits longer than that for the other site's silence
	defer cancel()
	at, err := s.storage.Shards.Position(ctx, shard)
	if was := at.GetIdentity().Name(); err == nil && s.name.Continues(was) { // any other name is the new one, or a later follower's
		err = s.storage.Shards.NameShard(ctx, shard, &storagepb.NameRequest{Was: string(was), History: string(proof.by), Level: uint32(feature.Named), Empty: true})
	}
	if err != nil {
		return fmt.Errorf("empty shard %s: %w", shard, err)
	}
	return nil
}
