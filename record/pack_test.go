package record

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

func mustBatch(tb testing.TB, rs []Record) *Batch {
	tb.Helper()
	raw, err := AppendBatch(nil, 5, rs)
	if err != nil {
		tb.Fatal(err)
	}
	b, err := ParseBatch(raw)
	if err != nil {
		tb.Fatal(err)
	}
	return &b
}

func mustPack(tb testing.TB, rs []Record) (packed []byte, b *Batch) {
	tb.Helper()
	b = mustBatch(tb, rs)
	packed, ok := PackBatch(nil, b)
	if !ok {
		tb.Fatal("not packed")
	}
	return packed, b
}

// unpackBothWays is UnpackBatch. It fails the test unless CheckPacked, ReadPart and Repack give the same records, or the
// same kind of error.
func unpackBothWays(t *testing.T, packed []byte) (Batch, error) {
	t.Helper()
	want, wantErr := UnpackBatch(packed)
	got, err := CheckPacked(packed)
	if (err == nil) != (wantErr == nil) || errors.Is(err, ErrCorrupt) != errors.Is(wantErr, ErrCorrupt) || errors.Is(err, ErrVersion) != errors.Is(wantErr, ErrVersion) {
		t.Fatalf("CheckPacked: %v; UnpackBatch: %v", err, wantErr)
	}
	if err != nil {
		return want, wantErr
	}
	var all []Record
	for part := 0; part*PartRecords < got.Len(); part++ {
		r := got.ReadPart(part)
		for {
			rs, piece, err := r.Take(1 + len(all)%pieceRecords)
			if err != nil {
				t.Fatal(err)
			}
			if len(rs) == 0 {
				break
			}
			again := make([]Record, len(rs))
			if err := unpackAll(again, got.Instrument, rs[0].Seq, Repack(nil, rs, piece)); err != nil || !slices.Equal(again, rs) {
				t.Fatalf("%d records from seq %d differ after Repack: %v", len(rs), rs[0].Seq, err)
			}
			all = append(all, rs...)
		}
		r.Close()
	}
	first, last := got.Ends()
	if !slices.Equal(all, want.Records) || *first != all[0] || *last != all[len(all)-1] || got.Len() != len(all) || got.Size() != len(want.Bytes) ||
		got.Instrument != want.Instrument || got.Epoch != want.Epoch || got.LastSeq() != want.LastSeq() || got.CRC != want.CRC || got.HeaderCRC() != want.HeaderCRC() {
		t.Fatalf("the batch of %d records differs if it stays packed", len(want.Records))
	}
	return want, nil
}

// A buggy writer produces invalid records with a correct checksum. They are refused wherever they are in the batch.
func TestInvalidRecordsInAPackedBatchAreRefused(t *testing.T) {
	for _, at := range []int{0, pieceRecords - 1, pieceRecords, 2 * pieceRecords} {
		for _, c := range []struct {
			spoil func(*Record)
			want  error
		}{
			{func(r *Record) { r.Type = 0 }, ErrVersion},
			{func(r *Record) { r.Type = typeLimit }, ErrVersion},
			{func(r *Record) { r.GlobalSeq = 0 }, ErrCorrupt},
		} {
			b := mustBatch(t, run(2*pieceRecords+1))
			c.spoil(&b.Records[at])
			binary.LittleEndian.PutUint32(b.Bytes[44:], batchCRC(b.Bytes))
			packed, ok := PackBatch(nil, b)
			if _, err := unpackBothWays(t, packed); !ok || !errors.Is(err, c.want) {
				t.Errorf("record %d: packed %t, %v, want %v", at, ok, err, c.want)
			}
		}
	}
}

func TestPackedBatchBytesAreGolden(t *testing.T) {
	packed, b := mustPack(t, run(15)) // each type, three of them twice
	golden(t, "packed.golden", hex.Dump(packed))
	if got, err := unpackBothWays(t, packed); err != nil || !bytes.Equal(got.Bytes, b.Bytes) {
		t.Errorf("read back as something else: %v", err)
	}
}

// scrambled returns records with valid headers. Their words have all lengths, and many
// repeat those of earlier records.
func scrambled(rnd *rand.Rand, n int) []Record {
	rs := run(n)
	word := func() uint64 {
		if rnd.IntN(3) == 0 {
			return 0
		}
		return rnd.Uint64() >> rnd.IntN(64)
	}
	for i := range rs {
		r := &rs[i]
		r.Type = Type(1 + rnd.IntN(int(typeLimit)-1))
		r.Flags = Flags(rnd.IntN(2))
		r.GlobalSeq, r.Time = 1+word()/2, int64(word())
		for at := 0; at < BodySize; at += 8 {
			for k, v := 0, word(); k < 8; k, v = k+1, v>>8 {
				r.Body[at+k] = byte(v)
			}
		}
	}
	return rs
}

func TestPackedBatchReadsBack(t *testing.T) {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rnd := rand.New(rand.NewPCG(seed, 0))
	for _, n := range []int{1, 2, 3, 10, 99, pieceRecords, pieceRecords + 1, 1000, PartRecords, PartRecords + 1, MaxBatchRecords} {
		packed, b := mustPack(t, scrambled(rnd, n))
		got, err := unpackBothWays(t, packed)
		if err != nil {
			t.Fatalf("%d records: %v", n, err)
		}
		if !bytes.Equal(got.Bytes, b.Bytes) || got.CRC != b.CRC || got.Epoch != b.Epoch || len(got.Records) != n {
			t.Errorf("%d records: read back as something else", n)
		}
	}
}

func TestRepackWritesWhatPackingWould(t *testing.T) {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rnd := rand.New(rand.NewPCG(seed, 0))
	for _, all := range [][]Record{run(MaxBatchRecords), scrambled(rnd, MaxBatchRecords)} {
		packed, _ := mustPack(t, all)
		b, err := CheckPacked(packed)
		if err != nil {
			t.Fatal(err)
		}
		for part := range MaxBatchRecords / PartRecords {
			r := b.ReadPart(part)
			for rest := all[part*PartRecords:][:PartRecords]; len(rest) > 0; {
				n := 1 + rnd.IntN(1+rnd.IntN(2*pieceRecords))
				rs, piece, err := r.Take(n)
				if err != nil || len(rs) != min(n, len(rest), pieceRecords) {
					t.Fatalf("%d records of %d: %v", len(rs), n, err)
				}
				want, _ := PackRecords([]byte("before"), rest[:len(rs)])
				if got := Repack([]byte("before"), rs, slices.Clip(piece)); !bytes.Equal(got, want) {
					t.Fatalf("%d records from seq %d:\n%x, want\n%x", len(rs), rest[0].Seq, got, want)
				}
				rest = rest[len(rs):]
			}
			r.Close()
		}
	}
}

func TestPackBatchAppends(t *testing.T) {
	alone, b := mustPack(t, run(300))
	for _, room := range []int{0, 100, 1 << 20} {
		got, ok := PackBatch(append(make([]byte, 0, 6+room), "before"...), b)
		if !ok || string(got) != "before"+string(alone) {
			t.Errorf("with %d bytes of room: something else", room)
		}
	}
}

// Packing must not silently drop a part of a record that unpacking can not restore.
func TestWhatCanNotBePackedIsNot(t *testing.T) {
	rs := run(3)
	rs[1].Bytes()[5] = 1 // a reserved byte of the header
	if got, ok := PackBatch([]byte("before"), mustBatch(t, rs)); ok || string(got) != "before" {
		t.Errorf("packed to %d bytes", len(got))
	}
}

// A batch that was damaged before packing is either not packed, or rejected when it is
// unpacked. Packing omits some fields; unpacking must not restore them to their correct
// values.
func TestPackingMendsNothing(t *testing.T) {
	raw := mustBatch(t, run(4)).Bytes
	for i := BatchHeaderSize; i < len(raw); i++ {
		damaged := bytes.Clone(raw)
		damaged[i] ^= 1 << (i % 8)
		b, err := TrustBatch(damaged)
		if err != nil {
			t.Fatal(err)
		}
		if packed, ok := PackBatch(nil, &b); ok {
			if _, err := unpackBothWays(t, packed); !errors.Is(err, ErrCorrupt) && !errors.Is(err, ErrVersion) {
				t.Errorf("byte %d of record %d: %v", (i-BatchHeaderSize)%Size, (i-BatchHeaderSize)/Size, err)
			}
		}
	}
}

// Another client's packer may write differences longer than they need to be.
func TestPaddedDifferencesAreRead(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	packed, want := mustPack(t, scrambled(rnd, 500))
	padded := bytes.Clone(packed[:BatchHeaderSize])
	for rest := packed[BatchHeaderSize:]; len(rest) > 0; {
		head, diffs := binary.LittleEndian.Uint64(rest), []byte(nil)
		rest = rest[packedHeadBytes:]
		for shift := 8; shift < packedHeadBits; shift += 4 {
			n := head >> shift & 0xf
			zeros := rnd.Uint64N(9 - n)
			head, diffs, rest = head+zeros<<shift, slices.Concat(diffs, rest[:n], make([]byte, zeros)), rest[n:]
		}
		padded = append(binary.LittleEndian.AppendUint64(padded, head), diffs...)
	}
	if got, err := unpackBothWays(t, padded); err != nil || !bytes.Equal(got.Bytes, want.Bytes) {
		t.Errorf("read back as something else: %v", err)
	}
}

// A difference may have at most the 8 bytes of a word. Otherwise a batch could exceed
// the maximum size of a log entry.
func TestLongDifferencesAreRefused(t *testing.T) {
	packed, _ := mustPack(t, run(1))
	head := binary.LittleEndian.Uint64(packed[BatchHeaderSize:])
	for i := range packedDiffs {
		shift := 8 + 4*i
		n := int(head >> shift & 0xf)
		for length := 9; length <= 15; length++ {
			at := BatchHeaderSize + packedHeadBytes
			for k := range i {
				at += int(head >> (8 + 4*k) & 0xf)
			}
			long := slices.Insert(bytes.Clone(packed), at+n, make([]byte, length-n)...)
			binary.LittleEndian.PutUint64(long[BatchHeaderSize:], head&^(0xf<<shift)|uint64(length)<<shift)
			if _, err := unpackBothWays(t, long); !errors.Is(err, ErrCorrupt) {
				t.Errorf("difference %d of %d bytes: %v", i, length, err)
			}
		}
	}
}

func TestDamagedPackedBatchIsRefused(t *testing.T) {
	packed, b := mustPack(t, run(20))
	check := func(what string, damaged []byte) {
		t.Helper()
		got, err := unpackBothWays(t, damaged)
		if err == nil && !bytes.Equal(got.Bytes, b.Bytes) {
			t.Errorf("%s: taken for another batch", what)
		}
		if err != nil && !errors.Is(err, ErrCorrupt) && !errors.Is(err, ErrVersion) {
			t.Errorf("%s: untyped error: %v", what, err)
		}
	}
	for n := range packed {
		if _, err := unpackBothWays(t, packed[:n:n]); err == nil {
			t.Errorf("the first %d of %d bytes are taken for a batch", n, len(packed))
		}
	}
	if _, err := unpackBothWays(t, append(bytes.Clone(packed), 0)); err == nil {
		t.Error("a byte behind the batch is not noticed")
	}
	for bit := range 8 * len(packed) {
		damaged := bytes.Clone(packed)
		damaged[bit/8] ^= 1 << (bit % 8)
		check(fmt.Sprintf("bit %d", bit), damaged)
	}
}

// The first records can be unpacked without the others, and the bytes after them make
// no difference.
func TestUnpackRecordsFromTheFirstOn(t *testing.T) {
	rs := scrambled(rand.New(rand.NewPCG(1, 2)), 100)
	packed, ok := PackRecords(nil, rs)
	if !ok {
		t.Fatal("not packed")
	}
	long := append(bytes.Clone(packed), bytes.Repeat([]byte{0xff}, 500)...)
	for _, in := range [][]byte{slices.Clip(packed), long[:len(packed)]} {
		for n := 1; n <= len(rs); n++ {
			got := make([]Record, n)
			var u unpacker
			u.begin(rs[0].Instrument, rs[0].Seq, in)
			err := u.next(got)
			used := len(in) - len(u.rest)
			if err != nil || !slices.Equal(got, rs[:n]) || (used == len(packed)) != (n == len(rs)) {
				t.Fatalf("%d records: %d of %d bytes, %v", n, used, len(packed), err)
			}
		}
		got := make([]Record, len(rs)+1)
		if err := unpackAll(got, rs[0].Instrument, rs[0].Seq, in); !errors.Is(err, ErrCorrupt) {
			t.Errorf("a record more than there are: %v", err)
		}
	}
}

func FuzzUnpackBatch(f *testing.F) {
	for _, n := range []int{1, 3, 15} {
		packed, _ := mustPack(f, run(n))
		f.Add(packed)
	}
	f.Fuzz(func(t *testing.T, packed []byte) {
		b, err := unpackBothWays(t, packed)
		if err != nil {
			return
		}
		again, ok := PackBatch(nil, &b)
		if !ok {
			t.Fatal("what was packed can not be packed again")
		}
		if back, err := unpackBothWays(t, again); err != nil || !bytes.Equal(back.Bytes, b.Bytes) {
			t.Fatalf("packed again it reads differently: %v", err)
		}
	})
}

func BenchmarkPackBatch(b *testing.B) {
	for _, n := range []int{1, 100, 1000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			packed, batch := mustPack(b, run(n))
			b.SetBytes(int64(len(batch.Bytes)))
			for b.Loop() {
				if _, ok := PackBatch(packed[:0], batch); !ok {
					b.Fatal("not packed")
				}
			}
		})
	}
}

func BenchmarkUnpackRecords(b *testing.B) {
	for _, n := range []int{1, 32, 1000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			rs := run(n)
			packed, ok := PackRecords(nil, rs)
			if !ok {
				b.Fatal("not packed")
			}
			b.SetBytes(int64(n) * Size)
			for b.Loop() {
				if err := unpackAll(rs, rs[0].Instrument, rs[0].Seq, packed); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
