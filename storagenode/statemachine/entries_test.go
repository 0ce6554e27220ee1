package statemachine

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/store"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

// Any log entry is either a command that reads back the same, or an error that says
// whether the entry is damaged or of a newer version.
func FuzzCommand(f *testing.F) {
	sym := record.MustSymbol("IF2501")
	trim := store.StreamTrim{Instrument: sym, Trim: sharddir.Trim{Seq: 7, MaxTime: 8, Chain: 9, Where: "/lake"}}
	for _, l := range []raft.Log{TrimEntry([]store.StreamTrim{trim, trim}), OpenStreamEntry(sym, 7), SetOwnedEntry([]record.Symbol{sym, record.MustSymbol(record.AccountStream)})} {
		f.Add(l.Extensions, l.Data)
	}
	f.Add([]byte{9, 1}, []byte(nil))
	f.Fuzz(func(t *testing.T, extensions, data []byte) {
		l := raft.Log{Index: 1, Extensions: extensions, Data: data}
		kind, err := kindOf(&l)
		if err != nil {
			if !errors.Is(err, record.ErrCorrupt) && !errors.Is(err, record.ErrVersion) {
				t.Fatalf("untyped error: %v", err)
			}
			return
		}
		switch kind {
		case commandOpenStream:
			if sym, epoch, err := parseOpen(&l); err == nil {
				sameData(t, data, OpenStreamEntry(sym, epoch))
			}
		case commandSetOwned:
			if owned, err := parseOwned(&l); err == nil {
				sameData(t, data, SetOwnedEntry(owned))
			}
		case commandTrim:
			if trims, err := parseTrim(&l); err == nil {
				sameData(t, data, TrimEntry(trims))
			}
		}
	})
}

func sameData(t *testing.T, data []byte, again raft.Log) {
	t.Helper()
	if string(again.Data) != string(data) {
		t.Fatalf("%x reads back as %x", data, again.Data)
	}
}

// A member that finds an entry corrupt, which the others have applied, sets its files aside.
func TestALaterCommandIsNoDamage(t *testing.T) {
	sym := record.MustSymbol("IF2501")
	longer := func(l raft.Log) raft.Log {
		l.Data = append(l.Data, 1)
		return l
	}
	for name, l := range map[string]raft.Log{
		"kind":             entryOf(lastCommand+1, nil),
		"extension":        {Extensions: []byte{byte(commandReserve), commandVersion, 1}},
		"field of an open": longer(OpenStreamEntry(sym, 7)),
		"field of a fence": longer(OpenJournalEntry(7)),
		"mark":             MarkEntry(store.Mark(sym), 1, 1),
		"kind of a lake":   OfLake("lake", entryOf(lastCommand+1, nil)),
	} {
		if err := CheckCommand(&l); !errors.Is(err, record.ErrVersion) || errors.Is(err, record.ErrCorrupt) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
