// Package oracle knows what a shard must hold during and after a test under faults. It generates records that identify
// their own origin, checks every answer against a Ledger, and verifies data directories.
package oracle

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/countinghouse/countinghouse/record"
)

// Origin identifies one attempt to write a record. Together with the instrument it determines every byte of the
// record, so a check can recognise a wrong record and say where it belongs.
type Origin struct {
	Epoch uint64
	Seq   uint64
}

// The words of a record's body, 8 bytes each: first the origin, then filler.
//
//	word  order           trade
//	   0  OrderID         TradeID        seq
//	   1  ClientOrderID   MakerOrderID   epoch
//	2…9                                  hash of instrument, origin and word
const (
	seqWord     = 0
	epochWord   = 1
	firstFiller = 2
	bodyWords   = record.BodySize / 8
)

// IsTrade reports whether the record at seq is a trade, as every fourth is. All others are orders. The trade's or
// order's id is seq.
func IsTrade(seq uint64) bool { return seq%4 == 0 }

// Record returns the record of this origin.
func (o Origin) Record(sym record.Symbol) record.Record {
	r := record.Record{Header: record.Header{
		Version: record.Version, Type: record.TypeOrderInsert, Seq: o.Seq, GlobalSeq: o.Seq,
		Time: int64(o.Seq), Instrument: sym,
	}}
	if IsTrade(o.Seq) {
		r.Type = record.TypeTradeExecuted
	}
	setWord(&r, seqWord, o.Seq)
	setWord(&r, epochWord, o.Epoch)
	state := mix(o.Epoch ^ mix(o.Seq))
	state = mix(binary.LittleEndian.Uint64(sym[:8]) ^ mix(binary.LittleEndian.Uint64(sym[8:])^state))
	for i := firstFiller; i < bodyWords; i++ {
		state += 0x9e3779b97f4a7c15
		setWord(&r, i, mix(state))
	}
	return r
}

// Batch encodes a batch of n records, starting with that of o, to be sent under epoch. It fails like record.AppendBatch.
func (o Origin) Batch(sym record.Symbol, epoch uint64, n int) ([]byte, error) {
	rs := make([]record.Record, n)
	for i := range rs {
		at := o
		at.Seq += uint64(i)
		rs[i] = at.Record(sym)
	}
	return record.AppendBatch(make([]byte, 0, record.BatchHeaderSize+n*record.Size), epoch, rs)
}

// wrote reports whether r is the record of this origin, byte for byte.
func (o Origin) wrote(r *record.Record, sym record.Symbol) bool {
	want := o.Record(sym)
	return bytes.Equal(want.Bytes(), r.Bytes()) // == would ignore blank fields
}

// originOf returns the origin in a record's body, and whether the rest of the record matches it. It ignores the
// header's seq, so that it recognises an intact record in the wrong place.
func originOf(r *record.Record, sym record.Symbol) (o Origin, intact bool) {
	o = Origin{Epoch: word(r, epochWord), Seq: word(r, seqWord)}
	moved := *r
	moved.Seq = o.Seq
	return o, o.wrote(&moved, sym)
}

func word(r *record.Record, i int) uint64 { return binary.LittleEndian.Uint64(r.Body[8*i:]) }

func setWord(r *record.Record, i int, v uint64) { binary.LittleEndian.PutUint64(r.Body[8*i:], v) }

// mix is the finaliser of SplitMix64.
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// EpochName formats an epoch, incarnation<<32 | session, as "incarnation.session".
func EpochName(e uint64) string { return fmt.Sprintf("%d.%d", e>>32, uint32(e)) }
