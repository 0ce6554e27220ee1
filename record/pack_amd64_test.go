package record

import (
	"bytes"
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"golang.org/x/sys/cpu"
	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// guarded returns a copy of b that ends where readable memory ends.
func guarded(t *testing.T, b []byte) []byte {
	t.Helper()
	page := os.Getpagesize()
	size := (len(b)/page + 1) * page
	m, err := unix.Mmap(-1, 0, size+page, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Munmap(m) })
	if err := unix.Mprotect(m[size:], unix.PROT_NONE); err != nil {
		t.Fatal(err)
	}
	return append(m[size-len(b):size-len(b):size], b...)
}

// bothWays unpacks data, and packs it as records, in assembly and in Go. The assembly gets memory with a guard page.
func bothWays(t *testing.T, data []byte, count int) {
	t.Helper()
	if !cpu.X86.HasAVX2 {
		t.Skip("no AVX2")
	}
	agree(t, packAVX2, unpackAVX2, data, count)
	if hasAVX512 {
		agree(t, packAVX512, unpackAVX512, data, count)
	}
}

func agree(t *testing.T, pack, unpack func(*history, []Record, []byte) (int, int, uint64), data []byte, count int) {
	t.Helper()
	var fast, plain history
	fast.begin(MustSymbol("IF2501"), 7)
	plain = fast
	got, _ := View(guarded(t, make([]byte, count*Size)))
	want := make([]Record, count)
	done, used, odd := unpack(&fast, got, guarded(t, data))
	wantDone, wantUsed, wantOdd := unpackPortable(&plain, want, data)
	if done != wantDone || used != wantUsed || odd != wantOdd || odd == 0 && (fast != plain || !slices.Equal(got, want)) {
		t.Fatalf("unpack %x: %d records, %d bytes, odd %x; in Go %d, %d, %x", data, done, used, odd, wantDone, wantUsed, wantOdd)
	}

	rs, _ := View(guarded(t, data[:len(data)/Size*Size]))
	if len(rs) == 0 {
		return
	}
	fast = history{}
	fast.begin(rs[0].Instrument, rs[0].Seq)
	plain = fast
	out, wantOut := guarded(t, make([]byte, 17*count)), make([]byte, 17*count)
	done, used, odd = pack(&fast, rs, out)
	wantDone, wantUsed, wantOdd = packPortable(&plain, rs, wantOut)
	if done != wantDone || odd != wantOdd || fast != plain || !bytes.Equal(out[:used], wantOut[:wantUsed]) {
		t.Fatalf("pack %x: %d records, %d bytes, odd %x; in Go %d, %d, %x", data, done, used, odd, wantDone, wantUsed, wantOdd)
	}
}

// Members with different processors must agree on every byte, and on what they refuse.
func TestAssemblyAgreesWithGo(t *testing.T) {
	long.Scenario(t)
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rnd := rand.New(rand.NewPCG(seed, 0))
	for i := range 600 {
		rs := scrambled(rnd, 1+rnd.IntN(40))
		packed, _ := PackRecords(nil, rs)
		for _, data := range [][]byte{packed, SliceBytes(rs)} {
			if i%2 == 1 {
				data[rnd.IntN(len(data))] ^= 1 << rnd.IntN(8)
			}
			bothWays(t, data, rnd.IntN(256))
		}
	}
	for n := range 3 * packedWindow { // the longest lengths, at each distance from the end
		bothWays(t, bytes.Repeat([]byte{0xff}, n), 3)
	}
}

func FuzzAssemblyAgreesWithGo(f *testing.F) {
	packed, _ := PackRecords(nil, run(30))
	f.Add(packed, uint8(30))
	f.Add(SliceBytes(run(3)), uint8(30))
	f.Fuzz(func(t *testing.T, data []byte, count uint8) { bothWays(t, data, int(count)) })
}
