package finding

import (
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// journal has whole transactions of all streams. A record's place is its index.
type journal []record.Record

func (j journal) At(place uint64) (*record.Record, error) {
	if place >= uint64(len(j)) {
		return nil, nil
	}
	return &j[place], nil
}

// InJournal searches whole transactions. It also returns the busts of the trades that it finds, and of those that trades has
// the keys of; see BustKey.
func InJournal(q *Query, transactions []record.Record, trades []uint64) (*storagepb.Findings, Landmarks) {
	out, events := new(storagepb.Findings), NewEvents()
	defer events.Release()
	var marks Landmarks
	from := Records(journal(transactions))
	isFull := false
	for n := range transactions {
		i := len(transactions) - 1 - n
		if q.OldestFirst {
			i = n
		}
		r := &transactions[i]
		marks.Note(r)
		switch {
		case isFull || !q.Wants(r):
		case events.Len() == q.Limit:
			isFull = true
			events.EndPage(q, out)
		default:
			_ = events.Add(q, from, uint64(i)) // a journal cannot fail
		}
	}
	out.Events = events.Message()
	if marks.Bust != 0 {
		out.Busts = bustsIn(q, transactions, out.AppendTradeKeys(trades))
	}
	return out, marks
}

// bustsIn returns the last bust of each instrument for each key.
func bustsIn(q *Query, transactions journal, keys []uint64) *storagepb.EventRecords {
	type trade struct {
		instrument record.Symbol
		key        uint64
	}
	isWanted, isFound := make(map[uint64]bool, len(keys)), map[trade]bool{}
	for _, key := range keys {
		isWanted[key] = true
	}
	busts := NewEvents()
	defer busts.Release()
	for i := len(transactions) - 1; i >= 0; i-- {
		r := &transactions[i]
		if !IsBust(r) || !isWanted[BustKey(r)] {
			continue
		}
		if t := (trade{r.Instrument, BustKey(r)}); !isFound[t] {
			isFound[t] = true
			_ = busts.Add(q, transactions, uint64(i)) // a journal cannot fail
		}
	}
	return busts.Message()
}
