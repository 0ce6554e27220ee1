// Package frame defines how the journal keeps records of many instruments in one stream of a shard.
//
// A frame holds up to RecordsMax consecutive records. Its bytes are cut into the bodies of carriers: records of
// record.JournalStream. One batch holds one frame, so a frame is stored whole or not at all. To the store, the journal
// is a stream like any other, with no ids to index.
//
// A frame ends with a transaction, or holds no end of one. In each carrier, GlobalSeq is one more than the journal's
// end after the frame, which is the last record of the last whole transaction. The last carrier has record.FlagLast.
// A frame that begins right after the end discards an unfinished transaction.
//
// # Frame
//
//	content
//	for each record a uvarint: the number of its run, from 0 in the order of first use. A new run is followed by the
//	    length of its instrument's name, the name, and the uvarint seq of its first record
//	the records, packed as one page, as if they were of record.JournalStream from seq 1
//	zeros, so that the frame fills its carriers
//	the trailer
//
// # Trailer, 36 bytes, little-endian
//
//	offset size  field
//	     0    8  global sequence number of the first record
//	     8    8  origin: seq of the carrier with which the journal last began
//	    16    8  timeline of the shard
//	    24    4  length of the frame before the zeros
//	    28    4  CRC32C of the page's records
//	    32    2  number of records; 0 in a frame that begins or seals the journal
//	    34    1  1 if the journal is sealed
//	    35    1  version, 1
package frame

import (
	"encoding/binary"
	"fmt"

	"github.com/countinghouse/countinghouse/record"
)

// RecordsMax is the most records of a frame. Its carriers then fit into a batch, however badly the records pack.
const RecordsMax = 4096

const (
	version      = 1
	trailerBytes = 36
)

// Stream is record.JournalStream.
var Stream = record.MustSymbol(record.JournalStream)

// Tip is the journal's state after a frame.
type Tip struct {
	Seq      uint64 // of the last carrier
	End      uint64 // global sequence number of the last whole transaction's last record
	Origin   uint64
	Timeline uint64
	Time     int64
	Sealed   bool
}

// EndOf returns the journal's end after the frame that a carrier belongs to.
func EndOf(carrier *record.Record) uint64 { return carrier.GlobalSeq - 1 }

// TipOf reads a frame's last carrier. Errors wrap record.ErrCorrupt or record.ErrVersion.
func TipOf(carrier *record.Record) (Tip, error) {
	t, err := trailerOf(carrier)
	return t.Tip, err
}

type trailer struct {
	Tip
	first   uint64
	length  int
	crc     uint32
	records int
}

func (t *trailer) append(b []byte) []byte {
	le := binary.LittleEndian
	b = le.AppendUint64(le.AppendUint64(le.AppendUint64(b, t.first), t.Origin), t.Timeline)
	b = le.AppendUint16(le.AppendUint32(le.AppendUint32(b, uint32(t.length)), t.crc), uint16(t.records))
	if t.Sealed {
		return append(b, 1, version)
	}
	return append(b, 0, version)
}

func trailerOf(carrier *record.Record) (trailer, error) {
	le, b := binary.LittleEndian, carrier.Body[record.BodySize-trailerBytes:]
	switch {
	case !carrier.CarriesJournal() || !isLast(carrier):
		return trailer{}, fmt.Errorf("journal seq %d: %w: not the end of a frame", carrier.Seq, record.ErrCorrupt)
	case b[35] != version:
		return trailer{}, fmt.Errorf("journal seq %d: %w %d (this build reads version %d)", carrier.Seq, record.ErrVersion, b[35], version)
	}
	return trailer{
		Tip:   Tip{Seq: carrier.Seq, End: EndOf(carrier), Origin: le.Uint64(b[8:]), Timeline: le.Uint64(b[16:]), Time: carrier.Time, Sealed: b[34] != 0},
		first: le.Uint64(b), length: int(le.Uint32(b[24:])), crc: le.Uint32(b[28:]), records: int(le.Uint16(b[32:])),
	}, nil
}

func isLast(r *record.Record) bool { return r.Flags&record.FlagLast != 0 }

// run is the next record of a stream within a frame.
type run struct {
	instrument record.Symbol
	seq        uint64
}
