package sharddir

import (
	"bytes"
	"reflect"
	"strconv"
	"testing"

	"github.com/countinghouse/countinghouse/record"
)

func TestARememberedListOfStubsIsTheOneThatWouldBeWritten(t *testing.T) {
	stub := func(name string, seq uint64) []*Manifest {
		return []*Manifest{{Instrument: record.MustSymbol(name), LastSeq: seq}}
	}
	var earlier StubList
	var stubs Stubs
	for _, added := range [][]*Manifest{nil, stub("B", 1), nil, stub("A", 1), stub("A", 2), nil} {
		stubs = stubs.With(added)
		if got, want := earlier.append([]byte("head"), stubs), stubs.Append([]byte("head")); !bytes.Equal(got, want) {
			t.Fatalf("after %v: %x, want %x", added, got, want)
		}
	}
}

func TestANewStubCompressesOnlyItsPieceAgain(t *testing.T) {
	stub := func(i int) *Manifest {
		last := record.Record{Header: record.Header{Version: record.Version, Type: record.TypeOrderInsert, Instrument: record.MustSymbol("D" + strconv.Itoa(i)), Seq: 1, GlobalSeq: 1}}
		m, err := NewStub(Trim{Seq: 1, GlobalSeq: 1, First: last, Where: "lake"}, last)
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
	var added []*Manifest
	for i := range 20 * pieceStubs {
		added = append(added, stub(2*i))
	}
	var list StubList
	stubs := Stubs(nil).With(added)
	list.append(nil, stubs)
	before := list.pieces
	stubs = stubs.With([]*Manifest{stub(1001)})
	back, err := ParseStubs(list.append(nil, stubs))
	if err != nil || !reflect.DeepEqual(back, stubs) {
		t.Fatalf("%d of %d stubs come back: %v", len(back), len(stubs), err)
	}
	fresh := 0
	for first, p := range list.pieces {
		if old := before[first].compressed; old == nil || &old[0] != &p.compressed[0] {
			fresh++
		}
	}
	if fresh < 1 || fresh > 2 || len(list.pieces) < 10 {
		t.Errorf("%d of %d pieces were compressed again", fresh, len(list.pieces))
	}
}
