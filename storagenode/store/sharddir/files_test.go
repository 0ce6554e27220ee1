package sharddir

import (
	"encoding/hex"
	"errors"
	"flag"
	"hash/crc32"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/sstable"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the golden files")

var sym = record.MustSymbol("IF2501")

func golden(t *testing.T, name string, got []byte) {
	t.Helper()
	path := filepath.Join("testdata", name)
	if *rewrite {
		if err := os.WriteFile(path, got, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(got, want) {
		t.Errorf("%s differs: the format of stored files would change\ngot:\n%s", path, got)
	}
}

func sampleManifest() *Manifest {
	last := record.Record{Header: record.Header{
		Version: record.Version, Type: record.TypeTradeExecuted, Seq: 9, GlobalSeq: 118, Time: 1_000_030, Instrument: sym,
	}}
	b := last.TradeExecuted()
	b.TradeID, b.MakerOrderID, b.TakerOrderID, b.MakerAccount, b.TakerAccount = 3, 3, 4, 71, 42
	return &Manifest{
		Instrument: sym, Index: 1, Epoch: 2, LastSeq: 9, LastGlobalSeq: last.GlobalSeq, FirstTime: 3, LastTime: last.Time, Chain: 6, LastRecord: &last,
		Tables: []Table{{First: 1, Last: 4, Size: 7, MinTime: -8, MaxTime: 9, CRC: 10, Chain: 11}, {First: 5, Last: 9, Size: 12, MinTime: 13, MaxTime: 14, CRC: 15, Chain: 6}},
	}
}

// trimmedManifest is sampleManifest after the first six records were trimmed.
func trimmedManifest() *Manifest {
	m := sampleManifest()
	m.Tables = m.Tables[1:]
	m.Trim = &Trim{Seq: 6, GlobalSeq: 13, MaxTime: 7, Chain: 8, IDs: sstable.IDRanges{{Min: 9, Max: 10}, {Min: 11, Max: 12}, {}}, First: *m.LastRecord, Where: "/lake"}
	return m
}

func sampleShard() *State {
	return &State{OwnedIndex: 1, Covered: 2, Instruments: []Instrument{{record.MustSymbol("IC2501"), 3, 4}, {sym, 5, 6}}}
}

func sampleListing() *Listing {
	return &Listing{Index: 7, Files: []ListedFile{{"SHARD", 8, 9}, {"instruments/IF2501/MANIFEST", 10, 0xfedcba98}}}
}

func TestGoldenFiles(t *testing.T) {
	golden(t, "manifest-v1.golden", []byte(hex.Dump(sampleManifest().encode())))
	golden(t, "manifest-trimmed-v1.golden", []byte(hex.Dump(trimmedManifest().encode())))
	golden(t, "snapshot-v1.golden", sampleListing().encode())
	m, err := parseManifest(sampleManifest().encode())
	if err != nil || !reflect.DeepEqual(m, sampleManifest()) {
		t.Errorf("manifest: %+v, %v", m, err)
	}
	m, err = parseManifest(trimmedManifest().encode())
	if err != nil || !reflect.DeepEqual(m, trimmedManifest()) {
		t.Errorf("trimmed manifest: %+v, %v", m, err)
	}
	s, err := parseShard(sampleShard().encode())
	if err != nil || !reflect.DeepEqual(s, sampleShard()) {
		t.Errorf("shard file: %+v, %v", s, err)
	}
	l, err := parseListing(sampleListing().encode())
	if err != nil || !reflect.DeepEqual(&l, sampleListing()) {
		t.Errorf("listing: %+v, %v", l, err)
	}
}

// The file ends with a deflated list and a CRC. Releases of Go deflate differently, so that end is compared by what it reads as.
func TestTheShardFileKeepsItsFormat(t *testing.T) {
	stored, err := os.ReadFile("testdata/shard-v5")
	if err != nil {
		t.Fatal(err)
	}
	s, err := parseShard(stored)
	if err != nil || !reflect.DeepEqual(s, sampleShard()) {
		t.Errorf("the stored file reads as %+v, %v", s, err)
	}
	const emptySections = 2 * 4
	list := shardHeaderSize + len(sampleShard().Instruments)*shardEntrySize + emptySections
	if got := sampleShard().encode(); !slices.Equal(got[:list], stored[:list]) {
		t.Errorf("the format of stored files would change:\n%s", hex.Dump(got))
	}
}

func TestEveryVersionOfTheShardFileIsRead(t *testing.T) {
	for version := byte(1); version < shardVersion; version++ {
		want := sampleShard()
		b := want.encode()[:shardHeaderSize+len(want.Instruments)*shardEntrySize]
		b[8] = version
		if version >= 3 {
			want.Moves = []byte("moves")
			b = appendSection(b, want.Moves)
		}
		if version >= 4 {
			want.Identity = []byte("identity")
			b = appendSection(b, want.Identity)
		}
		if version >= 2 {
			b = want.Earlier.append(b, nil)
		}
		if got, err := parseShard(appendCRC(b)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("version %d: %+v, %v", version, got, err)
		}
	}
}

func TestEveryFlippedByteOfAListingIsNoticed(t *testing.T) {
	good := sampleListing().encode()
	for i := range good {
		for bit := range 8 {
			bad := slices.Clone(good)
			bad[i] ^= 1 << bit
			if _, err := parseListing(bad); !errors.Is(err, record.ErrCorrupt) {
				t.Fatalf("byte %d: %v", i, err)
			}
		}
	}
	for n := range good {
		if _, err := parseListing(good[:n]); !errors.Is(err, record.ErrCorrupt) {
			t.Fatalf("the first %d bytes: %v", n, err)
		}
	}
	for _, path := range []string{"../x", "/etc/passwd", "a/../../b", "a//b", "", ".", `a\b`} {
		l := Listing{Files: []ListedFile{{path, 1, 1}}}
		if _, err := parseListing(l.encode()); err == nil {
			t.Errorf("path %q was accepted", path)
		}
	}
}

// sealed returns b with a valid checksum at its end, so that fuzzing gets past the
// check.
func sealed(b []byte) []byte {
	if len(b) < 4 {
		return b
	}
	return appendCRC(slices.Clone(b[:len(b)-4]))
}

func FuzzManifest(f *testing.F) {
	f.Add(sampleManifest().encode())
	f.Add(trimmedManifest().encode())
	f.Add((&Manifest{Instrument: sym, Index: 3, Epoch: 1}).encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		_, _ = parseManifest(b)
		m, err := parseManifest(sealed(b))
		if err != nil {
			return
		}
		again, err := parseManifest(m.encode())
		if err != nil || !reflect.DeepEqual(m, again) {
			t.Fatalf("an accepted manifest reads differently when written again: %v", err)
		}
	})
}

func FuzzShardFile(f *testing.F) {
	f.Add(sampleShard().encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		_, _ = parseShard(b)
		s, err := parseShard(sealed(b))
		if err != nil {
			return
		}
		again, err := parseShard(s.encode())
		if err != nil || !reflect.DeepEqual(s, again) {
			t.Fatalf("an accepted shard file reads differently when written again: %v", err)
		}
	})
}

func FuzzListing(f *testing.F) {
	f.Add(sampleListing().encode(), true)
	f.Add([]byte(listingHead+"\nindex 0\ncrc 00000000\n"), false)
	f.Fuzz(func(t *testing.T, b []byte, seal bool) {
		if i := strings.LastIndex(string(b), "crc "); seal && i >= 0 {
			sum := crc32.Checksum(b[:i], record.Castagnoli)
			b = append(slices.Clone(b[:i]), []byte("crc "+hex.EncodeToString([]byte{byte(sum >> 24), byte(sum >> 16), byte(sum >> 8), byte(sum)})+"\n")...)
		}
		l, err := parseListing(b)
		if err == nil && !slices.Equal(l.encode(), b) {
			t.Fatal("an accepted listing is written differently")
		}
	})
}

func TestDirNames(t *testing.T) {
	seen := map[string]bool{}
	for _, name := range []string{"IF2501", ".", "..", "...", "a/b", "/", "a.b", "__ACCOUNT__", "//////", "BTC/USD"} {
		sym := record.MustSymbol(name)
		dir := dirName(sym)
		back, err := symbolOf(dir)
		if err != nil || back != sym || strings.Contains(dir, "/") || dir == "." || dir == ".." || seen[dir] {
			t.Errorf("%s → %s → %s, %v", name, dir, back, err)
		}
		seen[dir] = true
	}
	for _, dir := range []string{"%2E%2E", "a%2Eb", "", "é"} {
		if _, err := symbolOf(dir); err == nil {
			t.Errorf("%q was taken for an instrument's directory", dir)
		}
	}
}
