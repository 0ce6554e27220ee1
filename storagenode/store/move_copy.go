package store

import (
	"cmp"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store/memtable"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

// What a piece takes in a log entry besides its records, counted in records.
const (
	pieceRecords = 1
	trimRecords  = 5
)

func isMark(sym record.Symbol) bool { return IsReserved(sym) && sym != journalStream }

func (v *view) end(sym record.Symbol) *storagepb.StreamEnd {
	if v.lastSeq == 0 && !isMark(sym) { // its first delivery gives it an epoch
		return &storagepb.StreamEnd{Stream: sym.String()}
	}
	return &storagepb.StreamEnd{
		Stream: sym.String(), Seq: v.lastSeq, Chain: v.chain, GlobalSeq: v.lastGlobalSeq, Epoch: v.epoch, TrimmedSeq: v.trimmed(), Ended: v.trim != nil && v.trim.Ended,
	}
}

// Copies returns how far the streams of the arriving move are copied.
func (s *Shard) Copies() (ends []*storagepb.StreamEnd) {
	set := s.owned.Load()
	for _, sym := range streamsOf(set.moves.state.GetArriving().GetStreams()...) {
		if in := set.bySymbol.get(sym); in != nil {
			ends = append(ends, in.view.Load().end(sym))
		}
	}
	return ends
}

// Fetch returns what the target's Copies of the leaving move m lack, up to about that many records. It fails with
// CODE_CORRUPT if a whole copy has another chain. In a Handover, it sets only Released and Identity.
func (s *Shard) Fetch(m *storagepb.Move, copies []*storagepb.StreamEnd, records int) (*storagepb.FetchResponse, error) {
	syms := streamsOf(m.Streams...)
	if !slices.EqualFunc(syms, copies, func(sym record.Symbol, e *storagepb.StreamEnd) bool { return sym.String() == e.Stream }) {
		return nil, rpcerr.New(storagepb.Code_CODE_INVALID, "ends: they are not those of the offered streams")
	}
	out, handover, equal := &storagepb.FetchResponse{Frozen: m.Switched()}, &storagepb.Handover{IdentityBytes: s.Identity().Bytes()}, true
	room := record.MaxBatchRecords
	for i, sym := range syms {
		in, err := s.findReadable(sym)
		if err != nil {
			return nil, err
		}
		if in.released {
			handover.Released = append(handover.Released, sym.String())
		}
		v, has := in.view.Load(), copies[i]
		if out.Records += v.lastSeq - v.trimmed(); proto.Equal(has, v.end(sym)) {
			continue
		}
		equal = false
		if v.overtakes(has) {
			out.Restart, out.Lacking = append(out.Restart, has.Stream), out.Lacking+v.lastSeq-v.trimmed()
			continue
		}
		if has.Seq == v.lastSeq && has.Chain != v.chain {
			return nil, rpcerr.New(storagepb.Code_CODE_CORRUPT, "instrument %s: the records up to seq %d have chain %08x in the source and %08x in the target: verify both shards",
				sym, has.Seq, v.chain, has.Chain)
		}
		lacks := v.lastSeq - max(has.Seq, v.trimmed())
		if out.Lacking += lacks; records <= 0 || room <= pieceRecords+trimRecords {
			continue
		}
		n := int(min(lacks, uint64(min(records, room-pieceRecords-trimRecords))))
		p, err := s.piece(sym, v, has, uint64(n))
		if err != nil {
			return nil, err
		}
		if room -= n + pieceRecords; p.Trim != nil {
			room -= trimRecords
		}
		out.Pieces, out.Lacking, records = append(out.Pieces, p), out.Lacking-uint64(n), records-n
	}
	if equal && out.Frozen {
		out.Handover = handover
	}
	return out, nil
}

// overtakes reports whether v cannot continue a copy: it has trimmed the next record, or has lost some that the copy has.
func (v *view) overtakes(has *storagepb.StreamEnd) bool {
	return has.Seq > 0 && has.Seq < v.trimmed() || has.Seq > v.lastSeq || has.TrimmedSeq > v.trimmed()
}

// piece returns the next n records for a copy, and all else that it lacks.
func (s *Shard) piece(sym record.Symbol, v *view, has *storagepb.StreamEnd, n uint64) (*storagepb.StreamPiece, error) {
	p := &storagepb.StreamPiece{Stream: has.Stream, Epoch: v.epoch}
	if isMark(sym) {
		p.Position = v.lastGlobalSeq
	}
	if v.trim != nil && (v.trim.Seq != has.TrimmedSeq || v.trim.Ended != has.Ended) {
		if p.Trim = v.trim.Append(nil); has.Seq == 0 && n == 0 {
			p.LastRecord = v.lastRecord.Bytes()
		}
	}
	if n == 0 {
		return p, nil
	}
	after := max(has.Seq, v.trimmed())
	it, err := s.Scan(sym, ScanOptions{FromSeq: after + 1, ToSeq: after + n})
	if err != nil {
		return nil, err
	}
	defer it.Close()
	rs := make([]record.Record, 0, n)
	for it.Next() {
		rs = append(rs, it.Records()...)
	}
	if err := it.Err(); err != nil {
		return nil, err
	}
	if p.Batch, err = record.AppendBatch(nil, max(v.epoch, 1), rs); err != nil {
		return nil, err
	}
	b, err := record.TrustBatch(p.Batch)
	if err != nil {
		return nil, err
	}
	if packed, ok := record.PackBatch(nil, &b); ok && len(packed) < len(p.Batch) {
		p.Batch, p.Packed = packed, true
	}
	return p, nil
}

// Piece is a storagepb.StreamPiece that has passed all checks.
type Piece struct {
	sym             record.Symbol
	epoch, position uint64
	batch           *record.Batch
	trim            *sharddir.Trim
	stub            *sharddir.Manifest // the whole stream, if all its records are trimmed
}

// ParsePiece checks p, whose bytes must never change.
func ParsePiece(p *storagepb.StreamPiece) (out Piece, err error) {
	out = Piece{epoch: p.Epoch, position: p.Position}
	if out.sym, err = record.MakeSymbol(p.Stream); err != nil {
		return out, err
	}
	if len(p.Batch) > 0 {
		parse := record.ParseBatch
		if p.Packed {
			parse = memtable.ParsePacked
		}
		b, err := parse(p.Batch)
		if err != nil || b.Instrument != out.sym {
			return out, cmp.Or(err, fmt.Errorf("%w: a batch of %s continues %s", record.ErrCorrupt, b.Instrument, out.sym))
		}
		out.batch = &b
	}
	if len(p.Trim) == 0 {
		return out, nil
	}
	t, _, err := sharddir.ParseTrim(p.Trim)
	if out.trim = &t; err != nil || len(p.LastRecord) == 0 {
		return out, err
	}
	var last record.Record
	if copy(last.Bytes(), p.LastRecord); last.Instrument != out.sym {
		return out, fmt.Errorf("%w: a record of %s ends %s", record.ErrCorrupt, last.Instrument, out.sym)
	}
	out.stub, err = sharddir.NewStub(t, last)
	return out, err
}

// Records returns the number of records in p.
func (p *Piece) Records() int {
	if p.batch == nil {
		return 0
	}
	return p.batch.Len()
}

// Copy continues the copies of arriving streams. It ignores a piece that does not fit: the next Fetch makes up for it.
// As in Deliver, each stream decides by itself. FSM goroutine only.
func (s *Shard) Copy(index uint64, pieces []Piece) error {
	set := s.owned.Load()
	for i := range pieces {
		p := &pieces[i]
		if err := s.awaitRoom(index); err != nil {
			return err
		}
		if in := set.bySymbol.get(p.sym); in != nil && (set.moves.arriving[p.sym] || index < set.moves.arrivedAt[p.sym]) {
			s.copyPiece(index, in, p)
		}
	}
	s.noteApplied(index)
	return nil
}

func (s *Shard) copyPiece(index uint64, in *instrument, p *Piece) {
	old := in.view.Load() // only this goroutine changes its index and seqs
	after, begins := old.lastSeq, old.lastSeq == 0 && p.trim != nil
	if begins {
		after = p.trim.Seq
	}
	switch {
	case index <= old.index, p.batch != nil && p.batch.FirstSeq != after+1, p.trim != nil && (p.trim.Seq > after || p.trim.Seq < old.trimmed()):
		return
	case old.lastSeq == 0 && p.batch == nil && p.stub == nil && !isMark(p.sym):
		return
	case begins:
		in.diskMu.Lock()
		in.disk = &sharddir.Manifest{Instrument: in.sym, Index: in.since, LastSeq: after, Chain: p.trim.Chain}
		in.diskMu.Unlock()
	}
	var before, now int64
	in.change(index, func(v *view) {
		if before = v.mem.Bytes(); begins {
			*v = *viewOf(cmp.Or(p.stub, &sharddir.Manifest{LastSeq: after, Chain: p.trim.Chain, FirstTime: p.trim.First.Time}), nil)
		}
		if p.batch != nil {
			*v = *v.withBatch(index, p.batch)
		}
		if isMark(p.sym) {
			v.lastGlobalSeq = p.position
		}
		v.epoch, v.trim, now = p.epoch, cmp.Or(p.trim, v.trim), v.mem.Bytes()
	})
	s.grew(in, before, now)
}
