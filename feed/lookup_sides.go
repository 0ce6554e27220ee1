package feed

// This file pairs the sides of an imported trade with those of an engine's copy. The engine's side counts, as in SQL's fills.

import (
	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/record"
)

const asMaker, asTaker = feedpb.Found_ROLE_MAKER, feedpb.Found_ROLE_TAKER

var otherRole = map[feedpb.Found_Role]feedpb.Found_Role{asMaker: asTaker, asTaker: asMaker}

// party is the account or the order of one side of a trade.
type party struct {
	number uint64 // 0 if the side has none
	text   string
}

// partyOf returns the id by which Fills or OrderEvents finds a side of a trade.
func partyOf(t *feedpb.Trade, role feedpb.Found_Role, by Lookup) party {
	switch isMaker := role == asMaker; {
	case by == Fills && isMaker:
		return party{t.GetMakerAccount(), t.GetMakerAccountText()}
	case by == Fills:
		return party{t.GetTakerAccount(), t.GetTakerAccountText()}
	case isMaker:
		return party{t.GetMakerOrderId(), t.GetMakerOrderText()}
	}
	return party{t.GetTakerOrderId(), t.GetTakerOrderText()}
}

func (p party) isOnlyText() bool { return record.IsHash(p.number) && p.number == record.TextID(p.text) }

// sameAs compares two parties. Whether a number and a text name the same one is unknown.
func (p party) sameAs(other party) (isSame, isKnown bool) {
	switch {
	case p.number == 0, other.number == 0:
		return false, false
	case !p.isOnlyText() && !other.isOnlyText():
		return p.number == other.number, true
	}
	return p.text == other.text, p.text != "" && other.text != ""
}

func (q *Question) findsSide(t *feedpb.Trade, role feedpb.Found_Role) bool {
	p := partyOf(t, role, q.Lookup)
	isAlias := p.number != 0 && p.number == q.alias
	return isAlias || q.names(p.number, p.text)
}

// areFlipped reports whether two copies of a trade have their parties in the opposite roles. Their ids decide. Where those do not,
// a trade without a taker has its buyer as the maker.
func (q *Question) areFlipped(own, imported *feedpb.Trade) bool {
	agree := func(ownRole, importedRole feedpb.Found_Role) bool {
		isSame, _ := partyOf(own, ownRole, Fills).sameAs(partyOf(imported, importedRole, Fills))
		areSought := q.findsSide(own, ownRole) && q.findsSide(imported, importedRole)
		return isSame || areSought
	}
	straight, crossed := agree(asMaker, asMaker) || agree(asTaker, asTaker), agree(asMaker, asTaker) || agree(asTaker, asMaker)
	if straight != crossed {
		return crossed
	}
	onlyOneHasTaker := own.NoTaker != imported.NoTaker
	takerBuys := own.TakerSide == feedpb.Side_SIDE_BUY || imported.TakerSide == feedpb.Side_SIDE_BUY
	return onlyOneHasTaker && takerBuys
}

// isAnsweredBy reports whether an engine's copy of a trade takes the place of what the question has found among the imports.
func (q *Question) isAnsweredBy(ownCopy, found *feedpb.Found) bool {
	if q.Lookup == Trades {
		return true
	}
	own, imported, role := ownCopy.Event.GetTrade(), found.Event.GetTrade(), found.Role
	if q.areFlipped(own, imported) {
		role = otherRole[role]
	}
	isSame, isKnown := partyOf(own, role, Fills).sameAs(partyOf(imported, found.Role, Fills))
	isOtherAccount := isKnown && !isSame
	return isOtherAccount || partyOf(own, role, q.Lookup).number != 0
}
