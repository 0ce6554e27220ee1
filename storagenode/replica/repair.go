package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/snapshots"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

// salvageTimeout is how long a repair waits for a member's answer before it asks the next.
const salvageTimeout = 3 * time.Second

// repaired describes a finished repair.
type repaired struct {
	text string
	at   time.Time
}

// noteRepaired logs and counts a finished repair, and shows it in the status. what is the metric's label, such as "table".
func (r *Replica) noteRepaired(what, text string) {
	r.cfg.Logger.Warn("damage was repaired: check the disk", "what", what, "repair", text)
	r.metrics.repairs.WithLabelValues(what).Inc()
	r.repaired.Store(&repaired{text, r.cfg.WallClock()})
}

// storePeers implements store.Options.Peers.
func (r *Replica) storePeers() (peers []store.Peer) {
	f := r.raft().GetConfiguration()
	if f.Error() != nil {
		return nil
	}
	for _, s := range f.Configuration().Servers {
		if string(s.ID) == r.cfg.ID {
			continue
		}
		peers = append(peers, func(sym record.Symbol, from, to uint64) ([]record.Record, error) {
			answer, err := r.salvageFrom(string(s.Address), &storagepb.SalvageRequest{Stream: sym.String(), FromSeq: from, ToSeq: to})
			if err != nil {
				return nil, fmt.Errorf("member %s: %w", s.ID, err)
			}
			return record.View(answer.Records)
		})
	}
	return peers
}

func (r *Replica) salvageFrom(address string, req *storagepb.SalvageRequest) (*storagepb.SalvageResponse, error) {
	conn, err := r.transport.Conn(address)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(r.ctx, salvageTimeout)
	defer cancel()
	return storagepb.NewRepairClient(conn).Salvage(ctx, req)
}

// fileRepaired implements store.Options.OnRepaired. The snapshot may still link the damaged file.
func (r *Replica) fileRepaired(name string) {
	if err := r.snapshots.ScrubFile(name); err != nil {
		r.cfg.Logger.Warn("the snapshot cannot be checked now: the next scrub does it", "error", err)
	}
	if sharddir.IsTable(name) {
		r.noteRepaired("table", name+" was rebuilt")
	} else {
		r.noteRepaired("manifest", name+" was written again from memory")
	}
}

// repairFiles repairs the store, and then replaces a damaged snapshot. In the other order, the new snapshot would link
// the damage again.
func (r *Replica) repairFiles() error {
	view := r.machine.View()
	if view == nil {
		return nil
	}
	defer view.Release()
	in, listed := errors.AsType[*snapshots.FileError](r.snapshots.Damage())
	if listed {
		if err := view.Shard.ScrubTable(in.Name); err != nil {
			return err
		}
	}
	err := view.Shard.Repair()
	if err != nil && listed && sharddir.IsTable(in.Name) {
		return err
	}
	return errors.Join(err, r.repairSnapshot())
}

func (r *Replica) repairSnapshot() error {
	newest, err := r.snapshots.Newest()
	if err != nil || newest == nil {
		return err
	}
	damage := r.snapshots.DamageOf(newest.Raft.ID)
	if damage == nil {
		r.snapshots.Reap() // a crash may have left a damaged snapshot beside its successor
		return nil
	}
	i := r.current.Load()
	if err = i.await(i.raft.Snapshot()); errors.Is(err, raft.ErrNothingNewToSnapshot) {
		err = r.machine.RewriteSnapshot(newest)
	}
	if err != nil {
		return err
	}
	text := "snapshot " + newest.Raft.ID + " was replaced"
	if in, is := errors.AsType[*snapshots.FileError](damage); is {
		text = in.Name + " is whole again, and " + text
	}
	r.noteRepaired("snapshot", text)
	return nil
}
