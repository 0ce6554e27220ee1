package fapi

import (
	"context"
	"slices"
	"sort"

	"github.com/countinghouse/countinghouse/gateways/internal/earned"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/finding"
)

func bookOf(in *instrument, account uint64) *earned.Book {
	return &earned.Book{Account: account, TickValue: in.TickValue, Paired: in.Base != ""}
}

// isTotals reports whether a record has an account's running totals. It is the account's last one in a transaction.
func isTotals(r *record.Record) bool { return r.Type == record.TypeAccountUpdate }

// earnings reads an account's trades and settlements in an instrument from its shard: from the record first up to the totals
// that complete the record last.
func earnings(ctx context.Context, from *stream, in *instrument, account uint64, first, last *record.Header) (found []earned.Entry, err error) {
	start, hasTotals := first.GlobalSeq, false
	earlier := from.query(finding.Money, account)
	earlier.Before, earlier.OldestFirst, earlier.Limit = first.GlobalSeq, false, 2
	err = from.records(ctx, earlier, func(r *record.Record) error {
		start, hasTotals = r.GlobalSeq, isTotals(r)
		if hasTotals {
			return client.ErrEnough
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	b := bookOf(in, account)
	if !hasTotals && !from.mayLack.Load() { // the account begins here
		b.Before = new(earned.Totals)
	}
	later := from.query(finding.Money, account)
	later.After = start - 1
	err = from.records(ctx, later, func(r *record.Record) error {
		found = append(found, b.Take(r)...)
		if r.Seq >= last.Seq && isTotals(r) {
			return client.ErrEnough
		}
		return nil
	})
	return slices.DeleteFunc(found, func(e earned.Entry) bool { return e.Seq < first.Seq || e.Seq > last.Seq }), err
}

// recentEarnings is earnings for the journal's recent records. Entries that need older ones are not Known.
func recentEarnings(recent []record.Record, in *instrument, account, first, last uint64) (found []earned.Entry) {
	ends := func(r *record.Record) bool { return isTotals(r) && r.AccountUpdate().Account == account }
	i := max(0, sort.Search(len(recent), func(i int) bool { return recent[i].Seq >= first })-1)
	for i > 0 && !ends(&recent[i]) {
		i--
	}
	for b := bookOf(in, account); i < len(recent); i++ {
		if found = append(found, b.Take(&recent[i])...); recent[i].Seq >= last && ends(&recent[i]) {
			break
		}
	}
	return found
}

// profits returns what an account's trades have realised, in minor units by trade id. It asks the shard only for trades
// that the journal's recent records do not explain. It leaves out a profit that depends on trimmed records.
func (s *Server) profits(ctx context.Context, account uint64, in *instrument, trades []record.TradeExecuted) (map[uint64]int64, error) {
	if len(trades) == 0 {
		return nil, nil
	}
	found := map[uint64]int64{}
	note := func(entries []earned.Entry) {
		for _, e := range entries {
			if e.Known && !e.Bust {
				found[e.Trade] = e.Profit
			}
		}
	}
	recent, _ := s.feed().Recent(trades[0].Instrument)
	note(recentEarnings(recent, in, account, trades[0].Seq, trades[len(trades)-1].Seq))
	open := slices.DeleteFunc(slices.Clone(trades), func(e record.TradeExecuted) bool { _, has := found[e.TradeID]; return has })
	if len(open) == 0 {
		return found, nil
	}
	ctx, cancel := context.WithTimeout(ctx, s.finalWait)
	defer cancel()
	from, err := s.history(in.Name)
	if err != nil {
		return nil, err
	}
	entries, err := earnings(ctx, from, in, account, &open[0].Header, &open[len(open)-1].Header)
	note(entries)
	return found, err
}

// profit returns what a final trade has realised, for its event: a decimal, or "" if that is unknown.
func (t *trader) profit(ctx context.Context, in *instrument, trade *record.TradeExecuted) (string, error) {
	amount, known, err := t.statement.profit(ctx, trade.GlobalSeq)
	if !known && err == nil {
		t.briefly(ctx, func(ctx context.Context) error {
			found, err := t.profits(ctx, t.account, in, []record.TradeExecuted{*trade})
			amount, known = found[trade.TradeID]
			return err
		})
	}
	if !known {
		return "", err
	}
	return in.Money.FormatMoney(amount), nil
}
