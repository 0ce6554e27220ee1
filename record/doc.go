// Package record defines the fixed layout of what Countinghouse keeps: the 128-byte record, which is one result of a
// request, and the batch that carries records of one instrument from the exchange to a storage node.
//
// Everything is little-endian and made of integers: prices in ticks, money in the
// instrument's minor unit, time in nanoseconds since the Unix epoch (UTC). A record has
// the same layout in memory and on disk, so reading is a bounds check, a checksum and a
// cast. The package does not compile for big-endian hosts.
//
// A record has no checksum of its own. The batch, table or outbox segment that holds it has
// one.
//
// # Record, 128 bytes
//
//	offset size  field
//	     0    1  version, 1
//	     1    1  type, see Type; 0 is never written
//	     2    2  flags, see Flags
//	     4    4  zero
//	     8    8  seq: position in the instrument's stream, from 1 without gaps
//	    16    8  global sequence number: position in the exchange's whole output, from 1 without gaps
//	    24    8  time, Unix nanoseconds
//	    32   16  instrument, see Symbol
//	    48   80  body, by type: each struct of this package names the offsets of its fields
//
// In bodies, ids are unsigned and 0 means none. Prices, volumes and money are signed.
//
// # Batch, a header of 64 bytes and the records
//
//	offset size  field
//	     0    4  magic "CHB1"
//	     4    2  version, 1
//	     6    2  header size, 64
//	     8   16  instrument
//	    24    8  epoch of the writer, from 1: the exchange's incarnation in the upper half, its session in the lower
//	    32    8  seq of the first record
//	    40    4  count n, 1 to MaxBatchRecords
//	    44    4  CRC32C of bytes 0–43, 48–63 and the records
//	    48   16  zero
//	    64 128n  records, seq ascending without a gap; the batch ends with them
package record
