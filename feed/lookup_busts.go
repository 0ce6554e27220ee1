package feed

// This file finds the bust of each trade on a page, by the rule of package busts.
// The bust of an import has no id, and states its trade's global sequence number in place of the maker's order. No page has it, or its trade.

import (
	"cmp"
	"context"
	"math/big"
	"slices"
	"strconv"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/busts"
	"github.com/countinghouse/countinghouse/recorder/catalog"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// namesakesMax bounds the trades and busts with one id, in one instrument, among which a bust's trade is sought.
const namesakesMax = 16 * pageEventsMax

func isBust(r *record.Record) bool { return likeExchange(r.Type) == record.TypeTradeBusted }

// pairing says which busts undo which trades.
type pairing struct {
	undone    map[uint64][]record.Record // by the trade's global sequence number
	referents map[uint64]referent        // by the bust's
}

func newPairing() pairing {
	return pairing{make(map[uint64][]record.Record), make(map[uint64]referent)}
}

// addBusts completes the trades and busts on the sheet from an index on.
func (l *looking) addBusts(ctx context.Context, h *hits, first int) error {
	suspects, err := l.suspects(ctx, h)
	if err != nil || len(suspects) == 0 {
		return err
	}
	p, settled := newPairing(), map[tradeKey]bool{}
	for _, rs := range suspects {
		b := rs[0].TradeExecuted()
		key := keyOf(&rs[0])
		if b.TradeID == 0 {
			p.undone[b.MakerOrderID] = rs
		} else if !settled[key] {
			n, err := l.findNamesakes(ctx, key, 0)
			if err == nil {
				err = l.pairNamesakes(ctx, n, p)
			}
			if err != nil {
				return err
			}
			for _, key := range n.keys {
				settled[key] = true
			}
		}
	}
	for i := first; i < len(l.entries); i++ {
		f := l.entries[i].found
		l.describe(f.Event, p)
		bust := p.undone[f.Event.GlobalSeq]
		if bust == nil || f.Event.GetTrade() == nil {
			continue
		}
		if isImportsBust(&bust[0]) {
			l.entries[i].isLeftOut = true
			continue
		}
		events, err := l.convertAll(ctx, [][]record.Record{bust}, l.Viewer)
		if err != nil {
			return err
		}
		f.Bust = events[0]
		l.entries[i].records += len(bust)
		l.describe(f.Bust, p)
	}
	return nil
}

// suspects returns the busts among some hits, and the trades whose busts the search may have missed.
func (l *looking) suspects(ctx context.Context, h *hits) ([][]record.Record, error) {
	all, err := l.laterBusts(ctx, h.fromLake)
	if err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(append(all, h.busts...), l.isHidden)
	mayBeSplit, err := l.mayBeSplit(ctx, catalog.TradeID)
	if err != nil {
		return nil, err
	}
	for _, rs := range h.events {
		var other twin
		if mayBeSplit && likeExchange(rs[0].Type) == record.TypeTradeExecuted {
			other, err = l.twinOfTrade(ctx, rs)
		}
		if err != nil {
			return nil, err
		}
		if other.doubt != noDoubt {
			l.omission = "a bust that gives its trade's text with a number may be missing: " + causes[other.doubt]
		}
		if isBust(&rs[0]) || other.number != 0 {
			all = append(all, rs)
		}
	}
	return all, nil
}

// twinOfTrade takes a trade or a bust. One without a text has no twin, because it fits only by its number.
func (l *looking) twinOfTrade(ctx context.Context, rs []record.Record) (twin, error) {
	id, err := ownID(pointers(rs))
	if err != nil || id.Text == 0 {
		return twin{}, err
	}
	return l.twinOf(ctx, id)
}

// describe says of a foreign engine's bust what it undoes.
func (l *looking) describe(e *feedpb.Event, p pairing) {
	if !l.known.isExchange() {
		p.referents[e.GlobalSeq].describe(e)
	}
}

type tradeKey struct {
	instrument record.Symbol
	id         uint64
}

func keyOf(r *record.Record) tradeKey { return tradeKey{r.Instrument, r.TradeExecuted().TradeID} }

// namesakes are the trades and busts with one id.
type namesakes struct {
	keys         []tradeKey        // the id's, and those of its twins
	events       [][]record.Record // the newest first
	lacksTrimmed bool
	lacksTwin    bool
}

// tooManyNamesakes is an error with a gRPC status.
type tooManyNamesakes tradeKey

func (key tooManyNamesakes) Error() string { return key.GRPCStatus().Err().Error() }

// GRPCStatus serves package status.
func (key tooManyNamesakes) GRPCStatus() *status.Status {
	return status.Newf(codes.FailedPrecondition, "over %d trades and busts of %s have the id %d, which is too many to match them", namesakesMax, key.instrument, key.id)
}

// findNamesakes searches below a global sequence number, or everywhere if that is 0.
func (l *looking) findNamesakes(ctx context.Context, key tradeKey, before uint64) (*namesakes, error) {
	n := &namesakes{keys: []tradeKey{key}}
	for i := 0; i < len(n.keys); i++ {
		found, err := l.addNamesakes(ctx, n, n.keys[i], before)
		if err == nil {
			err = l.addTwinKeys(ctx, n, found)
		}
		if err != nil {
			return nil, err
		}
	}
	return n, nil
}

// addNamesakes adds the events with one key, and returns them.
func (l *looking) addNamesakes(ctx context.Context, n *namesakes, key tradeKey, before uint64) (found [][]record.Record, _ error) {
	query := &storagepb.FindQuery{Sought: storagepb.Sought_SOUGHT_TRADES, Id: key.id, Instrument: key.instrument.String(), Before: before, Limit: pageEventsMax}
	for query.Before != 1 {
		h, err := l.find(ctx, query)
		if err != nil {
			return nil, err
		}
		found, query.Before = append(found, h.events...), h.floor+1
		n.lacksTrimmed = n.lacksTrimmed || h.trimmed != 0
		if len(n.events)+len(found) > namesakesMax {
			return nil, tooManyNamesakes(key)
		}
	}
	n.events = union(n.events, found)
	return found, nil
}

func (l *looking) addTwinKeys(ctx context.Context, n *namesakes, events [][]record.Record) error {
	mayBeSplit, err := l.mayBeSplit(ctx, catalog.TradeID)
	if err != nil || !mayBeSplit {
		return err
	}
	for _, rs := range events {
		other, err := l.twinOfTrade(ctx, rs)
		if err != nil {
			return err
		}
		n.lacksTwin = n.lacksTwin || other.doubt != noDoubt
		key := tradeKey{rs[0].Instrument, other.number}
		if key.id != 0 && !slices.Contains(n.keys, key) {
			n.keys = append(n.keys, key)
		}
	}
	return nil
}

// index returns the place of an event, or -1.
func (n *namesakes) index(globalSeq uint64) int {
	i, found := slices.BinarySearchFunc(n.events, globalSeq, func(rs []record.Record, sought uint64) int { return cmp.Compare(sought, rs[0].GlobalSeq) })
	if !found {
		return -1
	}
	return i
}

// pairNamesakes notes the trade of each bust.
func (l *looking) pairNamesakes(ctx context.Context, n *namesakes, p pairing) error {
	all, mayLackTrades := n.events, n.lacksTrimmed || n.lacksTwin
	events, err := l.convert(ctx, all, Viewer{All: true})
	if err != nil {
		return err
	}
	bySize, isUndone, isDoubtful := map[string][]*feedpb.Event{}, map[uint64]bool{}, false
	for i, e := range slices.Backward(events) {
		if t := e.GetTrade(); t != nil {
			bySize[sizeOf(t)] = append(bySize[sizeOf(t)], e)
			continue
		}
		var best busts.Candidate
		for _, trade := range bySize[sizeOf(e.GetBust())] {
			if hasID(trade.GetTrade(), e.GetBust()) {
				best = busts.Better(best, busts.Candidate{
					GlobalSeq: trade.GlobalSeq, HasAccounts: hasAccounts(trade.GetTrade(), e.GetBust()), IsUndone: isUndone[trade.GlobalSeq],
				})
			}
		}
		mayMeanUnseen := mayLackTrades && !best.IsBest()
		if best.GlobalSeq == 0 {
			p.referents[e.GlobalSeq] = referent{isUnknown: mayMeanUnseen, undoesNothing: !mayMeanUnseen}
			continue
		}
		isDoubtful = isDoubtful || mayMeanUnseen // later busts choose among what this one leaves
		trade := all[n.index(best.GlobalSeq)][0].TradeExecuted()
		f := referent{maker: trade.MakerAccount, taker: trade.TakerAccount, isUnknown: isDoubtful}
		if !isDoubtful {
			f.undoes = best.GlobalSeq
		}
		isUndone[best.GlobalSeq] = true
		p.undone[best.GlobalSeq], p.referents[e.GlobalSeq] = all[i], f
	}
	return nil
}

func hasID(trade, bust *feedpb.Trade) bool {
	if trade.TradeId == bust.TradeId {
		return true
	}
	if trade.TradeText == "" || trade.TradeText != bust.TradeText {
		return false
	}
	derived := record.TextID(trade.TradeText)
	return trade.TradeId == derived || bust.TradeId == derived
}

func hasAccounts(trade, bust *feedpb.Trade) bool {
	fitsMaker := bust.MakerAccount == 0 || bust.MakerAccount == trade.MakerAccount
	fitsTaker := bust.TakerAccount == 0 || bust.TakerAccount == trade.TakerAccount
	return fitsMaker && fitsTaker
}

// sizeOf returns a text that is the same for equal prices and quantities.
func sizeOf(t *feedpb.Trade) string {
	exactly := func(decimal string) string {
		if n, isNumber := new(big.Rat).SetString(decimal); isNumber {
			return n.String()
		}
		return decimal
	}
	return exactly(t.Price) + " " + exactly(cmp.Or(t.Quantity, strconv.FormatInt(t.Volume, 10)))
}
