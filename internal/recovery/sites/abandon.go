package sites

import (
	"context"
	"errors"
	"fmt"

	"github.com/countinghouse/countinghouse/internal/recovery/feature"
	"github.com/countinghouse/countinghouse/internal/recovery/history/lineage"
	"github.com/countinghouse/countinghouse/internal/recovery/journal"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// abandon gives up the records that this site has after the fork of the branch next. Shards cannot take records back, so
// it keeps a copy of those, and empties the shards. The journal's shard goes last: until then the next session repeats
// the rest.
func (s *session) abandon(ctx context.Context, own *journal.State, next lineage.Name, last uint64) error {
	if own.Site().GetAbandonment().GetHistory() != string(s.name) {
		if err := s.checkComplete(ctx, next); err != nil {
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
	for _, shard := range s.shards {
		if shard != journalShard {
			if err := s.empty(ctx, shard, next); err != nil {
				return err
			}
		}
	}
	return s.empty(ctx, journalShard, next)
}

// checkComplete fails unless the other site can send its history from the first record on.
func (s *session) checkComplete(ctx context.Context, name lineage.Name) error {
	ctx, cancel := s.Host.WithTimeout(ctx, s.storage.StorageWait)
	defer cancel()
	sent := false
	err := s.Other.Read(ctx, 0, name, func([]record.Record) error {
		sent = true
		return errEnough
	})
	if sent {
		return nil
	}
	return errors.Join(errors.New("this site keeps its records, because the other one cannot send its history from the beginning"), err)
}

func (s *session) empty(ctx context.Context, shard string, next lineage.Name) error {
	ctx, cancel := s.Host.WithTimeout(ctx, s.storage.StorageWait)
	defer cancel()
	at, err := s.storage.Shards.Position(ctx, shard)
	if was := at.GetIdentity().Name(); err == nil && s.name.Continues(was) { // any other name is next, or a later follower's
		err = s.storage.Shards.NameShard(ctx, shard, &storagepb.NameRequest{Was: string(was), History: string(next), Level: uint32(feature.Named), Empty: true})
	}
	if err != nil {
		return fmt.Errorf("empty shard %s: %w", shard, err)
	}
	return nil
}
