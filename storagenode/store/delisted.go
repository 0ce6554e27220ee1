package store

// The instruments that a foreign engine has delisted do not count against sharddir.InstrumentsMax. The log's entries leave them
// out, and each member keeps them by itself. Every member that holds a record.Delisting knows this rule.

import (
	"slices"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

func (v *view) delisted() bool {
	return v.lastRecord != nil && v.lastRecord.Type == record.TypeDelisting
}

// Delisted returns the instruments that SetOwned need not be given. The value says whether the shard still has records of one.
func (s *Shard) Delisted() map[record.Symbol]bool {
	hasRecords := make(map[record.Symbol]bool)
	for _, in := range s.owned.Load().sorted {
		if v := in.view.Load(); v.delisted() {
			hasRecords[in.sym] = !v.ended()
		}
	}
	return hasRecords
}

// withDelisted adds the delisted instruments that cannot be released to the sorted list of the entry at index.
func (o *ownedSet) withDelisted(wanted []record.Symbol, index uint64) ([]record.Symbol, error) {
	all, stubs := slices.Clone(wanted), len(o.stubs)
	for _, in := range o.sorted {
		v := in.view.Load()
		if !v.delisted() || v.index > index { // stubOf explains the second case
			continue
		}
		if v.ended() && stubs < sharddir.StubsMax {
			stubs++
			continue
		}
		all = append(all, in.sym)
	}
	slices.SortFunc(all, record.Symbol.Compare)
	all = slices.Compact(all)
	if len(all) > sharddir.StreamsMax {
		return nil, rpcerr.New(storagepb.Code_CODE_INVALID, "%d instruments with the delisted ones; a shard holds at most %d: "+
			"let an exporter with --keep-hot trim the delisted ones, or use more shards", len(all), sharddir.StreamsMax)
	}
	return all, nil
}
