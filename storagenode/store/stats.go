package store

import (
	"github.com/countinghouse/countinghouse/record"
)

// Stats describes the stored state of one instrument.
type Stats struct {
	Instrument       record.Symbol
	Epoch            uint64
	LastSeq          uint64
	TrimmedSeq       uint64 // the last trimmed record; 0 for none
	TrimmedGlobalSeq uint64 // global sequence number of that record
	TrimmedChain     uint32 // CRC32C over all record bytes up to TrimmedSeq, in order
	Where            string // where the trimmed records are kept now
	MemtableRecords  uint64 // MemtableRecords + TableRecords == LastSeq − TrimmedSeq
	TableRecords     uint64
	Tables           int
	TableBytes       uint64
	Chain            uint32 // CRC32C over all record bytes of the stream, in order
	FirstTime        int64  // Unix nanoseconds of the stream's first record, even if it is trimmed
	LastTime         int64  // Unix nanoseconds of the last record
	LastGlobalSeq    uint64
	Index            uint64 // Raft index of the last entry that changed the instrument
	Ended            bool   // it is delisted, and all its records are trimmed
	Released         bool   // it has ended and was taken off the list
	Moving           bool   // another shard may list it too; only Instruments sets it
}

func (in *instrument) stats() Stats {
	v := in.view.Load()
	st := Stats{
		Instrument: in.sym, Epoch: v.epoch, LastSeq: v.lastSeq, Tables: len(v.tables), Chain: v.chain,
		FirstTime: v.firstTime, LastTime: v.lastTime, LastGlobalSeq: v.lastGlobalSeq, Index: v.index, Ended: v.ended(), Released: in.released,
		TrimmedSeq: v.trimmed(), MemtableRecords: v.lastSeq - max(v.flushedSeq, v.trimmed()),
	}
	st.TableRecords = v.lastSeq - st.TrimmedSeq - st.MemtableRecords
	if v.trim != nil {
		st.TrimmedGlobalSeq, st.TrimmedChain, st.Where = v.trim.GlobalSeq, v.trim.Chain, v.trim.Where
	}
	for _, t := range v.tables {
		st.TableBytes += uint64(t.meta.Size)
	}
	return st
}

// Instruments returns the state of the owned instruments, sorted by name. It omits those that end before a global
// sequence number, and returns their checksum; see storagepb.InstrumentsResponse.OmittedSum. Each entry is consistent,
// but the entries are not taken at the same moment. The released instrument with the latest record follows, and stands
// for all released ones.
func (s *Shard) Instruments(fromGlobalSeq uint64) (list []Stats, omitted uint64) {
	set := s.owned.Load()
	for _, in := range set.served() {
		if v := in.view.Load(); v.lastGlobalSeq < fromGlobalSeq {
			omitted += v.lastSeq * in.sym.Hash()
		} else {
			st := in.stats()
			st.Moving = set.moves.switching(in.sym)
			list = append(list, st)
		}
	}
	if m := set.lastReleased; m != nil && m.LastGlobalSeq >= fromGlobalSeq {
		list = append(list, releasedAs(m).stats())
	}
	return list, omitted
}

// Stats returns the state of one instrument. It fails with CODE_NOT_OWNER.
func (s *Shard) Stats(sym record.Symbol) (Stats, error) {
	in, err := s.findReadable(sym)
	if err != nil {
		return Stats{}, err
	}
	return in.stats(), nil
}

// Owned returns the instruments that the shard owns, sorted by name.
func (s *Shard) Owned() []record.Symbol {
	sorted := s.owned.Load().served()
	syms := make([]record.Symbol, len(sorted))
	for i, in := range sorted {
		syms[i] = in.sym
	}
	return syms
}

// LastSeq returns the instrument's last sequence number, or 0 if it holds no records.
// It fails with CODE_NOT_OWNER.
func (s *Shard) LastSeq(sym record.Symbol) (uint64, error) {
	in, err := s.findReadable(sym)
	if err != nil {
		return 0, err
	}
	return in.view.Load().lastSeq, nil
}

// Watch returns a channel that is closed when records are applied to the instrument
// after the call, or when the instrument or the shard goes away. To follow a stream,
// repeat: call Watch, read up to LastSeq, wait for the channel. Watch fails with
// CODE_NOT_OWNER.
func (s *Shard) Watch(sym record.Symbol) (<-chan struct{}, error) {
	in, err := s.findReadable(sym)
	if err != nil {
		return nil, err
	}
	c := in.watched()
	if s.work.stopped() || !in.released && s.owned.Load().bySymbol.get(sym) != in { // the last wake may have come before watched
		in.wake()
	}
	return c, nil
}
