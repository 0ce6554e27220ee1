package sites

import (
	"cmp"
	"context"
	"time"

	"github.com/countinghouse/countinghouse/internal/fact"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/journal"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// orderMargin is how far apart two promotions must be for their order to be clear.
const orderMargin = time.Second

// answer is the other site's status, and when it was asked for and has arrived.
type answer struct {
	*pb.SiteStatus
	asked, arrived time.Time
}

// shared is the most that the other site was seen to have of a history.
type shared struct {
	name lineage.Name
	end  uint64
}

// of returns how many of those records belong to a history.
func (s shared) of(name lineage.Name) uint64 { return min(s.end, name.Shared(s.name)) }

func promotedAt(own *journal.State) int64 { return own.Site().GetPromotion().GetTime() }

// areRivals reports whether each site has a promotion of which the other one has not heard.
func areRivals(own *journal.State, other *pb.SiteStatus) bool {
	ownIsNew := promotedAt(own) != 0 && promotedAt(own) != other.GetKnowsPromotion()
	otherIsNew := other.GetPromotedAt() != 0 && other.PromotedAt != own.Site().GetKnowsPromotion()
	return ownIsNew && otherIsNew
}

// isLater says whether the other site was promoted after a time of this site's clock. The times must say so, and also the
// ages, which do not depend on the difference between the clocks. So both sites can never think the other one later.
func (a answer) isLater(own int64) fact.Truth {
	age := time.Duration(a.Clock - a.PromotedAt)
	earliest, latest := a.asked.Add(-age-orderMargin), a.arrived.Add(-age+orderMargin)
	switch {
	case a.PromotedAt > own && earliest.UnixNano() > own:
		return fact.Yes
	case a.PromotedAt < own && latest.UnixNano() < own:
		return fact.No
	}
	return fact.Unknown
}

// rank compares this site with the other one's last answer.
func (d *Driver) rank(own *journal.State) rank {
	other := d.lastAnswer()
	if other.SiteStatus == nil {
		return rankFacts{}.decide()
	}
	name := cmp.Or(own.GetIdentity().Name(), d.label().History)
	blank := name == "" && !own.IsOpen()
	return rankFacts{
		sameVenue:  fact.Of(blank || name.Root() == nameOf(other.SiteStatus).Root()),
		otherLeads: fact.Of(!other.Replica),
		rivals:     fact.Of(areRivals(own, other.SiteStatus)),
		higherTerm: fact.Of(other.Term > own.Site().GetTerm()),
		laterRival: other.isLater(promotedAt(own)),
	}.decide()
}

// mustFollow reports whether this site may not trade. own is nil if storage has never answered. undecided is the answer
// for storage that is silent, or has neither a role nor a journal.
func (d *Driver) mustFollow(own *journal.State, undecided bool) bool {
	switch {
	case own.Site().GetReplica(), d.rank(own) != goOn:
		return true
	case own.Site() == nil && !own.IsOpen():
		return undecided
	}
	return false
}

// outbid raises the term of this site above that of a rival whose promotion was earlier.
func (d *Driver) outbid(ctx context.Context, own *journal.State) error {
	other := d.lastAnswer()
	if !areRivals(own, other.SiteStatus) || nameOf(other.SiteStatus).Root() != own.GetIdentity().Name().Root() {
		return nil
	}
	hasYielded := other.Replica && other.PromotedAt < promotedAt(own)
	if !hasYielded && other.isLater(promotedAt(own)) != fact.No {
		return nil
	}
	d.Log.Warn("both sites were promoted, and this one later: the other one gives way")
	return d.change(ctx, own, func(s *storagepb.Site) {
		s.Term, s.KnowsPromotion = max(s.Term, other.Term)+termsOfPromotion, other.PromotedAt
	})
}
