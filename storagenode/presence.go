package storagenode

import (
	"context"
	"sync"

	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/storagenode/replica"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

const writerNameBytesMax = 512

// presence serves storagepb.PresenceServer.
type presence struct {
	storagepb.UnimplementedPresenceServer
	replica *replica.Replica

	mu   sync.Mutex
	last storagepb.Announcement
}

// Announce serves storagepb.PresenceServer.
func (p *presence) Announce(ctx context.Context, a *storagepb.Announcement) (*storagepb.Announcement, error) {
	if len(a.Name) > writerNameBytesMax {
		return nil, asStatus(rpcerr.New(storagepb.Code_CODE_INVALID, "name: %d bytes: use at most %d", len(a.Name), writerNameBytesMax))
	}
	// Only a caller that asks needs a quorum to confirm the leader. Announcements thus cost the followers nothing.
	view, err := p.replica.Read(ctx, a.Incarnation > 0 && p.replica.IsLeader())
	if err != nil {
		return nil, asStatus(err)
	}
	err = view.Shard.CheckHere(accountStream)
	if view.Release(); err != nil {
		return nil, asStatus(err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if a.Incarnation > p.last.Incarnation {
		p.last = storagepb.Announcement{Incarnation: a.Incarnation, Name: a.Name}
	}
	if a.Incarnation > 0 && a.Incarnation == p.last.Incarnation {
		p.replica.NoteWriter(a.RoundTripNanos)
		p.last.Count++
		p.last.Left = p.last.Left || a.Left
	}
	p.last.Member = p.replica.ID()
	return proto.CloneOf(&p.last), nil
}
