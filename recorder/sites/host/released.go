package host

import (
	"context"
	"time"

	"github.com/countinghouse/countinghouse/record"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
)

// adoptWait bounds the calls for one stream without an owner.
const adoptWait = 4 * time.Second

// hasReleased reports whether a stream has records, and needs no place in this site's shard map any more.
func (s *Site) hasReleased(ctx context.Context, stream string) bool {
	sym, err := record.MakeSymbol(stream)
	if err != nil {
		return false
	}
	if shard, _ := s.client.Ended(ctx, sym); shard != "" {
		return true
	}
	return s.client.ShardOf(stream) == nil && s.client.Locate(ctx, sym) != ""
}

// adopt is journal.Config.Adopt. A copy of the history has the records of expired contracts, whose names may have left
// both shard maps long ago. They go to the journal's shard.
func (s *Site) adopt(sym record.Symbol) string {
	ctx, cancel := context.WithTimeout(s.alive, adoptWait)
	defer cancel()
	home := s.client.JournalShard()
	if home == nil || !s.isOver(ctx, sym) || s.client.Claim(ctx, home.Name, []string{sym.String()}) != nil {
		return "" // the sender reports the stream, and asks again
	}
	return home.Name
}

func (s *Site) isOver(ctx context.Context, sym record.Symbol) bool {
	if warm := s.options.Program.Warm(); warm.Delisted != nil && warm.Delisted(sym) {
		return true
	}
	if s.other == nil {
		return false
	}
	answer, _ := s.other.asking.Status(ctx, &pb.SiteStatusRequest{Stream: sym.String()})
	return answer.GetReleased()
}
