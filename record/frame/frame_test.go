package frame

import (
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/record"
)

// transactions returns transactions of the given sizes, from the first record on.
func transactions(seed uint64, instruments int, sizes ...int) (rs []record.Record) {
	rng, seqs := rand.New(rand.NewPCG(seed, 0)), make([]uint64, instruments)
	for _, size := range sizes {
		for range size {
			i := rng.IntN(instruments)
			seqs[i]++
			r := record.Record{Header: record.Header{
				Version: record.Version, Type: record.Type(1 + rng.IntN(5)), Seq: seqs[i], GlobalSeq: uint64(len(rs) + 1), Time: int64(len(rs)),
				Instrument: record.MustSymbol(fmt.Sprint("I", i)),
			}}
			r.Body[rng.IntN(record.BodySize)] = byte(rng.Uint32())
			rs = append(rs, r)
		}
		rs[len(rs)-1].SetLast()
	}
	return rs
}

// stream is a journal in memory.
type stream struct {
	Encoder
	stored []record.Record
}

func begin(t testing.TB) *stream {
	s := &stream{Encoder: Encoder{Tip: Tip{Origin: 1, Timeline: 7}}}
	s.write(t, nil, 0)
	return s
}

// write stores at least one frame, and offers each up to most records.
func (s *stream) write(t testing.TB, rs []record.Record, most int) {
	t.Helper()
	for more := true; more; more = len(rs) > 0 {
		raw, taken, err := s.Encode(1, rs[:min(most, len(rs))])
		if err != nil {
			t.Fatal(err)
		}
		b, err := record.ParseBatch(raw)
		if err != nil {
			t.Fatal(err)
		}
		if tip, err := TipOf(&b.Records[b.Len()-1]); err != nil || tip != s.Tip {
			t.Fatalf("tip %+v, want %+v: %v", tip, s.Tip, err)
		}
		s.stored, rs = append(s.stored, b.Records...), rs[taken:]
	}
}

func (s *stream) read(d Decoder) (got []record.Record, err error) {
	seq, err := Carriers{First: 1, Last: uint64(len(s.stored)), At: func(seq uint64) (record.Record, error) { return s.stored[seq-1], nil }}.Seek(d.After)
	for ; err == nil && seq <= uint64(len(s.stored)); seq++ {
		err = d.Add(s.stored[seq-1:seq], func(rs []record.Record) error {
			if got = append(got, rs...); !isLast(&rs[len(rs)-1]) {
				return errors.New("a part of a transaction was yielded")
			}
			return nil
		})
	}
	return got, err
}

func (s *stream) expect(t testing.TB, after int, all []record.Record) {
	t.Helper()
	d := Decoder{After: uint64(after)}
	if after > 0 {
		d.Last = all[after-1]
	}
	if got, err := s.read(d); err != nil || !slices.Equal(got, all[after:]) {
		t.Fatalf("after %d: got %d records that are not the %d written: %v", after, len(got), len(all)-after, err)
	}
}

func TestRoundTripFromEveryPosition(t *testing.T) {
	for seed := range uint64(30) {
		rng, sizes := rand.New(rand.NewPCG(seed, 1)), make([]int, 12)
		for i := range sizes {
			sizes[i] = 1 + rng.IntN(9)
		}
		s, rs := begin(t), transactions(seed, 1+rng.IntN(20), sizes...)
		s.write(t, rs, 1+int(seed))
		for after := range len(rs) + 1 {
			s.expect(t, after, rs)
		}
	}
}

func TestHugeTransactionAppearsAtOnce(t *testing.T) {
	s, rs := begin(t), transactions(1, 1000, 2, 100_000)
	if s.write(t, rs[:len(rs)-1], len(rs)); s.End != 2 {
		t.Fatalf("the end is %d before the last record", s.End)
	}
	s.expect(t, 0, rs[:2])
	s.write(t, rs[len(rs)-1:], 1)
	s.expect(t, 2, rs)
}

func TestUnfinishedTailIsDiscarded(t *testing.T) {
	s, old := begin(t), transactions(1, 3, 2, 20)
	s.write(t, old[:15], 4)
	rs := slices.Concat(old[:2], transactions(2, 3, 2, 9, 1)[2:])
	s.Encoder = Encoder{Tip: s.Tip}
	s.write(t, rs[2:], 4)
	s.Sealed = true
	s.write(t, nil, 0)
	for after := range len(rs) + 1 {
		s.expect(t, after, rs)
	}
}

func TestReaderNoticesAnotherHistory(t *testing.T) {
	s, rs := begin(t), transactions(1, 3, 2, 9, 1, 1)
	s.write(t, rs, 4)
	for _, r := range rs {
		r.Time++
		if got, err := s.read(Decoder{After: r.GlobalSeq, Last: r}); !errors.Is(err, ErrRewritten) || len(got) > 0 {
			t.Errorf("after %d: %d records, %v", r.GlobalSeq, len(got), err)
		}
	}
}

func TestGapsAreRefused(t *testing.T) {
	s, rs := begin(t), transactions(1, 1, 1, 1, 1)
	if _, _, err := s.Encode(1, []record.Record{rs[0], rs[2]}); !errors.Is(err, record.ErrCorrupt) {
		t.Errorf("a gap within a frame: %v", err)
	}
	s.write(t, rs[1:], 1)
	if _, err := s.read(Decoder{}); !errors.Is(err, record.ErrCorrupt) {
		t.Errorf("a gap between frames: %v", err)
	}
}

// Each record has random bytes, and begins a run with the longest name and seq.
func TestWorstFrameFitsABatch(t *testing.T) {
	s, rs, rng := begin(t), transactions(1, 1, RecordsMax), rand.NewChaCha8([32]byte{})
	for i := range rs {
		r := &rs[i]
		r.Instrument, r.Seq, r.Time = record.MustSymbol(fmt.Sprintf("I%0*d", record.SymbolSize-1, i)), rng.Uint64()|1<<63, int64(rng.Uint64())
		rng.Read(r.Body[:])
	}
	if s.write(t, rs, RecordsMax); len(s.stored) > record.MaxBatchRecords {
		t.Errorf("%d carriers", len(s.stored))
	}
	s.expect(t, 0, rs)
	t.Logf("%d of %d carriers", len(s.stored)-1, record.MaxBatchRecords)
}

// The file has one carrier a line. Journals of this version are on disk, so it never changes.
func TestGoldenBytes(t *testing.T) {
	s, rs := begin(t), transactions(1, 3, 2, 5)
	s.write(t, rs, 4)
	s.Sealed = true
	s.write(t, nil, 0)
	var got strings.Builder
	for carrier := range slices.Chunk(record.SliceBytes(s.stored), record.Size) {
		fmt.Fprintln(&got, hex.EncodeToString(carrier))
	}
	if want, err := os.ReadFile("testdata/version1.hex"); err != nil || got.String() != string(want) {
		t.Errorf("the format has changed: %v\n%s", err, &got)
	}
	s.expect(t, 0, rs)
	s.stored[0].Body[record.BodySize-1]++
	if _, err := s.read(Decoder{}); !errors.Is(err, record.ErrVersion) {
		t.Errorf("a later version: %v", err)
	}
}

// Whatever a frame's bytes are, the decoder refuses them, or yields whole transactions that can be written again.
func FuzzDecoder(f *testing.F) {
	for _, rs := range [][]record.Record{nil, transactions(1, 1, 1), transactions(2, 5, 3, 9), transactions(3, 2, 4)[:3]} {
		s := begin(f)
		s.write(f, rs, RecordsMax)
		f.Add(s.bytes, uint16(len(rs)))
	}
	f.Fuzz(func(t *testing.T, bytes []byte, end uint16) {
		s := begin(t)
		for piece := range slices.Chunk(bytes, record.BodySize) {
			c := record.Record{Header: s.stored[0].Header}
			c.Flags, c.GlobalSeq = 0, uint64(end)+1
			copy(c.Body[:], piece)
			s.stored = append(s.stored, c)
		}
		s.stored[len(s.stored)-1].SetLast()
		got, err := s.read(Decoder{})
		if err != nil && !errors.Is(err, record.ErrCorrupt) && !errors.Is(err, record.ErrVersion) {
			t.Fatal(err)
		}
		again := begin(t)
		again.write(t, got, RecordsMax)
		again.expect(t, 0, got)
	})
}

// The journal is trimmed by the times of its frames.
func TestAFrameIsAsFreshAsItsFreshestRecord(t *testing.T) {
	rs, s := transactions(1, 1, 1, 1, 1), begin(t)
	rs[0].Time, rs[1].Time, rs[2].Time = 900, 5, 7
	for _, frame := range [][]record.Record{rs[:2], rs[2:]} {
		if s.write(t, frame, len(frame)); s.Time != 900 {
			t.Errorf("the frame up to record %d has the time %d", s.End, s.Time)
		}
	}
}
