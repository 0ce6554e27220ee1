package sites

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/record/feature"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/recorder/presence"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// A site that takes over skips incarnations, whose ranges of ids the other site may have used. After a switch it knows
// the other site's last one, and skips only those with which its own follower may still fence.
const skippedAfterSwitch, skippedAfterLoss = 4, 100

// isHeir reports whether the other site has handed over to this one, which has its last record.
func isHeir(own *journal.State, other *pb.SiteStatus) bool {
	site := own.Site()
	return other.GetReplica() && other.Heir == site.GetId() && other.Term > site.GetTerm() &&
		other.FinalEnd != nil && *other.FinalEnd == own.End && own.IsOpen() && nameOf(other) == own.GetIdentity().Name()
}

// isRace reports whether another process of this site has changed the role, or has fenced, a moment earlier.
func isRace(err error) bool {
	return errors.Is(err, rpcerr.ErrGap) || errors.Is(err, rpcerr.ErrFenced) || errors.Is(err, journal.ErrFenced)
}

func nameOf(s *pb.SiteStatus) lineage.Name { return lineage.Name(s.GetHistory()) }

// settle makes the change of the stored role that the other site's last answer calls for. Any process may do so.
func (d *Driver) settle(ctx context.Context) error {
	own, err := d.look(ctx)
	if err != nil {
		return err
	}
	site, other := own.Site(), d.lastOther()
	leads := nameOf(other) != "" && !other.Replica
	switch {
	case !site.GetReplica() && !d.mustFollow(own, true):
	case !site.GetReplica() && leads:
		return d.demote(ctx, own, other)
	case !site.GetReplica():
		return errors.New("this site's shards are new or restored, so it has no role, and waits until the other site trades. " +
			"If neither does, only you know whose records count: promote that site. After a restore that was to undo something, it is this one")
	case site.Heir != 0 && site.End == nil:
		return d.end(ctx, own)
	case isHeir(own, other):
		return d.change(ctx, own, func(s *storagepb.Site) {
			s.Replica, s.Term, s.Heir, s.End, s.Held = false, other.Term, 0, nil, 0
			s.Incarnation = max(s.Incarnation, own.Incarnation(), other.Incarnation) + skippedAfterSwitch
		})
	case leads && other.Open && nameOf(other) == own.GetIdentity().Name() && hasNews(other, site):
		return d.change(ctx, own, func(s *storagepb.Site) {
			s.Term, s.Incarnation, s.Heir, s.End = max(s.Term, other.Term), max(s.Incarnation, other.Incarnation), 0, nil
			s.KnowsPromotion = other.PromotedAt
		})
	}
	return nil
}

// hasNews reports whether the site that a replica follows has something that the replica must remember.
func hasNews(other *pb.SiteStatus, site *storagepb.Site) bool {
	return other.Term > site.Term || other.Incarnation > site.Incarnation || other.PromotedAt != site.KnowsPromotion
}

// demote makes this site a replica of the other one, and fences its last writer.
func (d *Driver) demote(ctx context.Context, own *journal.State, other *pb.SiteStatus) error {
	name := own.GetIdentity().Name()
	if name == "" {
		ends, err := d.Storage().ReadEnds(ctx)
		if err != nil {
			return err
		}
		for _, end := range ends.All() {
			if end.Seq > 0 && end.History.Root() != nameOf(other).Root() {
				return fmt.Errorf("%w: give a replica empty shards", &lineage.ForeignError{Part: "the shard of " + end.Symbol.String(), Own: nameOf(other), Found: end.History})
			}
		}
	} else if err := name.Check("the other site", nameOf(other), 0); err != nil {
		return fmt.Errorf("%w: correct its address, or give a replica empty shards", err)
	}
	if own.IsOpen() {
		d.Log.Error("this site stops trading, because the other one has taken its place", "term", own.Site().GetTerm(), "other_term", other.Term)
	}
	r := d.request(own, func(s *storagepb.Site) {
		if s.Replica, s.Heir, s.End = true, 0, nil; name == "" { // it may have had all these records on its lost volumes
			s.Held = other.End
		}
	})
	r.History = string(cmp.Or(name, nameOf(other)))
	if err := d.store(ctx, r); err != nil || own.Epoch == 0 {
		return err
	}
	_, err := d.vacate(ctx)
	return err
}

// end fences the last writer of a site that has handed over, and stores where the journal ends.
func (d *Driver) end(ctx context.Context, own *journal.State) error {
	fenced, err := d.vacate(ctx)
	if err != nil {
		return err
	}
	if !fenced.IsOpen() {
		return errors.New("the switch waits for the repair of the journal")
	}
	return d.change(ctx, own, func(s *storagepb.Site) { s.End = new(fenced.End) })
}

// vacate fences the journal's last writer, so that a follower can begin at once.
func (d *Driver) vacate(ctx context.Context) (*journal.State, error) {
	own, err := d.look(ctx)
	if err == nil {
		own, err = d.fence(ctx, own.Incarnation()+1)
	}
	if err == nil {
		presence.Leave(d.Host, d.Storage().Shards, presence.Writer{Incarnation: own.Incarnation(), Name: d.Storage().Name})
	}
	return own, err
}

// fence opens a replica's journal. Only one caller succeeds with an incarnation.
func (d *Driver) fence(ctx context.Context, incarnation uint64) (*journal.State, error) {
	return d.Storage().Journal(answerWait).Storage.Open(ctx, &storagepb.JournalOpenRequest{Epoch: journal.Epoch(incarnation, 0), Create: true, Follower: true})
}

// change edits the stored role, unless that has changed since own was read.
func (d *Driver) change(ctx context.Context, own *journal.State, edit func(*storagepb.Site)) error {
	return d.store(ctx, d.request(own, edit))
}

func (d *Driver) request(own *journal.State, edit func(*storagepb.Site)) *storagepb.NameRequest {
	site, name := proto.CloneOf(cmp.Or(own.Site(), &storagepb.Site{Id: max(d.Host.Random(), 1)})), own.GetIdentity().GetHistory()
	site.Revision++
	edit(site)
	return &storagepb.NameRequest{Was: name, History: name, Level: uint32(feature.Named), Site: site}
}

func (d *Driver) store(ctx context.Context, r *storagepb.NameRequest) error {
	asking, cancel := d.Host.WithTimeout(ctx, answerWait)
	defer cancel()
	shards := d.Storage().Shards
	if err := shards.NameShard(asking, shards.JournalShard().Name, r); err != nil {
		return fmt.Errorf("store the site's role: %w", err)
	}
	_, err := d.look(ctx)
	return err
}
