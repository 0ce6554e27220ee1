package countinghouse

import (
	"context"
	"fmt"
	"time"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/writer"
)

// local is a writer with its own outbox.
type local = writer.Writer

func openLocal(ctx context.Context, o WriterOptions) (*Writer, error) {
	if o.Key != "" {
		return nil, fmt.Errorf("open a writer: %w: a Key needs Servers", ErrInvalid)
	}
	inner, err := writer.Open(ctx, o.inner())
	if err != nil {
		return nil, err
	}
	return &Writer{inner: inner, either: inner}, nil
}

func (o WriterOptions) inner() writer.Options {
	return writer.Options{
		Dir:          o.Dir,
		Shards:       o.Shards,
		TLSDir:       o.TLSDir,
		Exporter:     o.Exporter,
		Displace:     o.Displace,
		Currency:     o.Currency,
		MinorUnit:    writer.Decimal(o.MinorUnit),
		Pairs:        innerPairs(append(pairsOf(o.Instruments), o.Pairs...)),
		BacklogBytes: o.BacklogBytes,
		JournalKeep:  o.JournalKeep,
		JournalBytes: o.JournalBytes,
		Log:          o.Log,

		IsInEngine:            true,
		Engine:                o.Engine,
		FormerEngine:          o.FormerEngine,
		SkipFaultyInstruments: o.SkipFaultyInstruments,
	}
}

func publishLocal(w *local, sequence uint64, entries []Entry) error {
	return w.Publish(sequence, writer.Entries{Len: len(entries), Stage: entryList(entries).stage})
}

func publishLocalAt(w *local, sequence uint64, at time.Time, entries []Entry) error {
	return w.PublishAt(sequence, at, writer.Entries{Len: len(entries), Stage: entryList(entries).stage})
}

func publishLocalWith(ctx context.Context, w *local, o writer.PublishOptions, entries []Entry) (uint64, error) {
	return w.PublishWith(ctx, o, writer.Entries{Len: len(entries), Stage: entryList(entries).stage})
}

type entryList []Entry

// stage hands the entries to the encoder. It calls no method of them, which would move them to the heap.
func (list entryList) stage(encoder *writer.Encoder) error {
	e := writer.Stager[Decimal]{Encoder: encoder}
	for i, entry := range list {
		switch v := entry.(type) {
		case Trade:
			e.Trade((*writer.Trade[Decimal])(&v))
		case *Trade:
			e.Trade((*writer.Trade[Decimal])(v))
		case Order:
			e.Order((*writer.Order[Decimal])(&v))
		case *Order:
			e.Order((*writer.Order[Decimal])(v))
		case Triggered:
			e.Trigger((*writer.Order[Decimal])(&v))
		case *Triggered:
			e.Trigger((*writer.Order[Decimal])(v))
		case Rejection:
			e.Rejection((*writer.Rejection[Decimal])(&v))
		case *Rejection:
			e.Rejection((*writer.Rejection[Decimal])(v))
		case TradingState:
			e.TradingState((*writer.TradingState)(&v))
		case *TradingState:
			e.TradingState((*writer.TradingState)(v))
		case Other:
			e.Other((*writer.Other)(&v))
		case *Other:
			e.Other((*writer.Other)(v))
		case Cancel:
			e.Cancel((*writer.Cancel[Decimal])(&v))
		case *Cancel:
			e.Cancel((*writer.Cancel[Decimal])(v))
		case Amend:
			e.Amend((*writer.Amend[Decimal])(&v))
		case *Amend:
			e.Amend((*writer.Amend[Decimal])(v))
		case AccountUpdate:
			e.AccountUpdate((*writer.AccountUpdate[Decimal])(&v))
		case *AccountUpdate:
			e.AccountUpdate((*writer.AccountUpdate[Decimal])(v))
		case Account:
			e.Account((*writer.Account)(&v))
		case *Account:
			e.Account((*writer.Account)(v))
		case Bust:
			e.Bust((*writer.Trade[Decimal])(&v))
		case *Bust:
			e.Bust((*writer.Trade[Decimal])(v))
		case Deposit:
			e.Transfer((*writer.Transfer[Decimal])(&v), record.AssetDeposit)
		case *Deposit:
			e.Transfer((*writer.Transfer[Decimal])(v), record.AssetDeposit)
		case Withdrawal:
			e.Transfer((*writer.Transfer[Decimal])(&v), record.AssetWithdrawal)
		case *Withdrawal:
			e.Transfer((*writer.Transfer[Decimal])(v), record.AssetWithdrawal)
		case Balance:
			e.Balance((*writer.Balance[Decimal])(&v))
		case *Balance:
			e.Balance((*writer.Balance[Decimal])(v))
		case Adjustment:
			e.Adjustment((*writer.Adjustment[Decimal])(&v))
		case *Adjustment:
			e.Adjustment((*writer.Adjustment[Decimal])(v))
		case Settlement:
			e.Settlement((*writer.Settlement[Decimal])(&v))
		case *Settlement:
			e.Settlement((*writer.Settlement[Decimal])(v))
		case Delisting:
			e.Delisting((*writer.Delisting)(&v))
		case *Delisting:
			e.Delisting((*writer.Delisting)(v))
		}
		if !e.EndEntry() {
			return e.Refusal(i)
		}
	}
	return nil
}
