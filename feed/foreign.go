package feed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"math/big"
	"math/bits"
	"slices"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/record"
	exact "github.com/countinghouse/countinghouse/record/decimal"
	"github.com/countinghouse/countinghouse/recorder/catalog"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// A consumer that begins in the middle reads back to a sequence mark: first lookBackMin records, and then
// lookBackFactor times as many, up to lookBackMax. A writer leaves fewer records than that between two marks.
const (
	lookBackMin    = 1 << 8
	lookBackFactor = 16
	lookBackMax    = 1 << 20
)

// foreign is what a consumer knows of another engine than the exchange; see package writer/engine.
type foreign struct {
	Source
	sequence uint64 // the engine's number of the last transaction
	numbered bool   // a mark has passed, so sequence is known
	terms    map[record.Symbol]catalog.Terms
	pieces   catalog.Reader
	began    uint64 // the consumer's first record; it sees all later terms pass
}

func newForeign(s Source, began uint64) *foreign {
	return &foreign{Source: s, terms: make(map[record.Symbol]catalog.Terms), began: began}
}

// isForeign reports whether another engine than the exchange has written the records.
func (s Source) isForeign(ctx context.Context) (bool, error) {
	if s.hasEnded() {
		first, _, err := s.accountsInLake(ctx)
		return len(first) > 0 && first[0].IsSequenceMark(), err
	}
	ctx, cancel := context.WithTimeout(ctx, answerWait)
	defer cancel()
	var first record.Record
	err := s.search(ctx, func() (_ bool, err error) {
		first, err = s.record(ctx, accountStream, 1)
		return first.Seq != 0, err
	})
	return first.IsSequenceMark(), unlessTrimmed(err)
}

// beginForeign prepares for a consumer's first record. It returns nil for the exchange. If the record is inside a
// transaction, head has the ones before it.
func (s Source) beginForeign(ctx context.Context, first *record.Record) (f *foreign, head []*record.Record, err error) {
	if is, err := s.isForeign(ctx); !is || err != nil {
		return nil, nil, err
	}
	f = newForeign(s, first.GlobalSeq)
	at, oldest := first.GlobalSeq-1, uint64(0)
	for back := uint64(lookBackMin); ; {
		from := max(oldest, at-min(at, back))
		head, err = f.replay(ctx, from, at)
		switch {
		case errors.Is(err, rpcerr.ErrTrimmed):
			if oldest, err = s.oldestAfter(ctx, from); err != nil {
				return nil, nil, err
			}
		case err != nil, f.numbered, from == oldest, back == lookBackMax:
			return f, head, err
		default:
			back *= lookBackFactor
		}
	}
}

// oldestAfter returns the lowest position that can be followed, after a read from a lower one has failed.
func (s Source) oldestAfter(ctx context.Context, trimmed uint64) (uint64, error) {
	p, _, err := s.resolve(ctx, Oldest)
	if err == nil && p.globalSeq <= trimmed {
		err = fmt.Errorf("record %d is being trimmed", trimmed+1)
	}
	return p.globalSeq, err
}

// replay counts the transactions between two positions. It returns the records of the one that is not complete there.
func (f *foreign) replay(ctx context.Context, from, to uint64) (head []*record.Record, err error) {
	if f.numbered = false; from >= to {
		return nil, nil
	}
	reached := errors.New("reached the position")
	_, err = history.Of(f.Storage).Follow(from).Read(ctx, func(t history.Transactions) error {
		last := t.Records[len(t.Records)-1].GlobalSeq
		if last > to {
			head = slices.DeleteFunc(slices.Clone(t.Records), func(r *record.Record) bool { return r.GlobalSeq > to })
			return reached
		}
		if f.count(t.Records); last == to {
			return reached
		}
		return nil
	})
	if errors.Is(err, reached) {
		return head, nil
	}
	return nil, cmp.Or(err, fmt.Errorf("the shards lack record %d", to))
}

func (f *foreign) count(transaction []*record.Record) {
	if last := transaction[len(transaction)-1]; last.IsSequenceMark() {
		f.sequence, f.numbered = last.AccountOpened().Sequence, true
	} else {
		f.sequence++
	}
}

// learn takes the next transaction. It returns the engine's number of it, or 0 for a listing or an unknown number.
func (f *foreign) learn(transaction []*record.Record) uint64 {
	f.count(transaction)
	known := f.numbered
	for _, r := range transaction {
		if r.IsNote() {
			f.learnTerms(r)
		}
		if known = known && r.Type != record.TypeInstrumentListed; r.Type == record.TypeInstrumentListed && r.Seq == 1 {
			f.terms[r.Instrument] = catalog.Terms{} // if it has more, they follow
		}
	}
	if !known {
		return 0
	}
	return f.sequence
}

func (f *foreign) learnTerms(note *record.Record) {
	instrument, terms, complete := f.pieces.Terms(note)
	if complete {
		f.terms[instrument] = terms
	}
}

func (f *foreign) termsOf(ctx context.Context, instrument record.Symbol) (t catalog.Terms, err error) {
	t, known := f.terms[instrument]
	if known {
		return t, nil
	}
	ctx, cancel := context.WithTimeout(ctx, answerWait)
	defer cancel()
	err = f.search(ctx, func() (_ bool, err error) {
		t, err = catalog.Find(ctx, f.shelf(), instrument, f.began)
		return t != catalog.Terms{}, err
	})
	if err == nil {
		f.terms[instrument] = t
	}
	return t, err
}

// instrumentOf returns the instrument of the first record's event. The other records are the rest of its transaction.
// isKnown is false if its texts are damaged.
func instrumentOf(rs []*record.Record) (instrument record.Symbol, isKnown bool) {
	t := rs[0].Type
	if namesIt := t == record.TypeAssetAdjusted || t == record.TypeRejection || t == record.TypeOtherEvent; !namesIt {
		return rs[0].Instrument, true
	}
	var details record.Details
	if err := details.Read(rs[0].GlobalSeq, rs[1:]); err != nil {
		return instrument, false
	}
	if symbol, err := record.PublishedSymbol(string(details.Text(record.TopicInstrument))); err == nil {
		return symbol, true
	}
	return rs[0].Instrument, true
}

// forgetDelisted follows the conversion of a transaction.
func (u *units) forgetDelisted(transaction []*record.Record) {
	for _, r := range transaction {
		if r.Type == record.TypeDelisting && u.foreign != nil {
			delete(u.scales, r.Instrument)
			delete(u.foreign.terms, r.Instrument)
			u.names.Forget(r.Instrument)
		}
	}
}

// said returns a text of the present event, or "".
func (c *converter) said(topic record.Topic) string {
	if text := c.details.Text(topic); len(text) > 0 {
		return c.slabs.texts.String(text)
	}
	return ""
}

func (c *converter) data() []byte {
	if data := c.details.Text(record.TopicData); len(data) > 0 {
		return c.slabs.texts.Bytes(data)
	}
	return nil
}

// fee returns the amount of a trade's fee, and for a foreign engine its asset. isZero says that a 0 in the trade was stated.
func (c *converter) fee(inTrade *record.TradeFee, named *record.AssetEntry, topic record.Topic, isZero bool) (amount, asset string) {
	switch {
	case inTrade.IsNamed():
		return c.wideDecimal(inTrade.Units, 0, inTrade.Decimals), c.assetName(inTrade.Asset)
	case named != nil:
		return c.wideDecimal(named.Amount, named.AmountHigh, named.Decimals), c.assetOf(named, topic)
	case !c.isForeign:
		return c.amount(c.quote, inTrade.MinorUnits), ""
	case inTrade.MinorUnits == 0 && !isZero:
		return "", ""
	}
	return c.amount(c.quote, inTrade.MinorUnits), c.assetName(c.quote.Name)
}

var noCurrency = record.MustSymbol(record.NoCurrency)

// assetName returns "" for the currency of a foreign engine that has named none.
func (c *converter) assetName(asset record.Symbol) string {
	if asset == noCurrency && c.isForeign && c.money != nil && c.money.Name == noCurrency {
		return ""
	}
	return c.symbol(asset)
}

// withOnlyStated completes a foreign engine's update, and empties what that has left out.
func withOnlyStated(u *feedpb.AccountUpdate, b *record.AccountUpdate, marks record.Marks) *feedpb.AccountUpdate {
	u.Long, u.Short = b.LongToday, b.ShortToday
	u.LacksLong, u.LacksShort, u.LacksToday = marks.Has(record.LacksLong), marks.Has(record.LacksShort), true
	unless := func(lacks record.Marks, amount string) string {
		if marks.Has(lacks) {
			return ""
		}
		return amount
	}
	u.Balance, u.Frozen, u.Margin = unless(record.LacksBalance, u.Balance), unless(record.LacksFrozen, u.Frozen), unless(record.LacksMargin, u.Margin)
	u.Realised, u.Fees = unless(record.LacksRealised, u.Realised), unless(record.LacksFees, u.Fees)
	return u
}

// assetOf returns the name of an entry's asset.
func (c *converter) assetOf(b *record.AssetEntry, topic record.Topic) string {
	if name := c.said(topic); name != "" {
		return name
	}
	return c.assetName(b.Asset)
}

// wideDecimal returns "" for an amount that was left out.
func (c *converter) wideDecimal(low, high int64, decimals uint8) string {
	if decimals == record.UnstatedDecimals {
		return ""
	}
	if high == 0 {
		return c.decimal(low, decimals)
	}
	unit := new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(decimals)), nil)
	return new(big.Rat).SetFrac(record.JoinUnits(low, high), unit).FloatString(int(decimals))
}

// quantity returns a volume times a decimal lot, which may exceed 64 bits. Without a lot it returns "".
func (c *converter) quantity(volume int64, lot string) string {
	if lot == "" {
		return ""
	}
	each, err := exact.Parse(lot)
	high, low := bits.Mul64(uint64(each.Units), uint64(volume))
	if fits := err == nil && each.Scale == decimalsOf(lot) && high == 0 && low <= math.MaxInt64; fits {
		return c.decimal(int64(low), each.Scale)
	}
	size, stated := new(big.Rat).SetString(lot)
	if !stated {
		return ""
	}
	return size.Mul(size, big.NewRat(volume, 1)).FloatString(int(decimalsOf(lot)))
}

func (c *converter) assetEntry(e *feedpb.Event, b *record.AssetEntry) {
	amount, asset, account := c.wideDecimal(b.Amount, b.AmountHigh, b.Decimals), c.assetOf(b, record.TopicAsset), c.said(record.TopicAccountText)
	if b.Kind == record.AssetAdjustment {
		e.Instrument = c.said(record.TopicInstrument)
		e.Body = &feedpb.Event_Adjustment{Adjustment: &feedpb.Adjustment{
			Account: b.Account, AccountText: account, Asset: asset, Amount: amount, Reason: c.said(record.TopicCause),
			Reference: b.Reference, ReferenceText: c.said(record.TopicReferenceText),
		}}
		return
	}
	if b.Kind == record.AssetBalance {
		e.Body = &feedpb.Event_Balance{Balance: &feedpb.Balance{
			Account: b.Account, AccountText: account, Asset: asset, Total: amount, Locked: c.wideDecimal(b.Locked, b.LockedHigh, b.LockedDecimals),
		}}
		return
	}
	t := &feedpb.Transfer{
		Account: b.Account, AccountText: account, Asset: asset, Amount: amount, Reference: b.Reference, ReferenceText: c.said(record.TopicReferenceText),
	}
	if e.Body = (&feedpb.Event_Deposit{Deposit: t}); b.Kind == record.AssetWithdrawal {
		e.Body = &feedpb.Event_Withdrawal{Withdrawal: t}
	}
}
