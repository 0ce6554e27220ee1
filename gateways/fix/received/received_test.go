package received

import (
	"maps"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/gateways/fix/tags"
	"github.com/countinghouse/countinghouse/gateways/fix/wire"
	"github.com/countinghouse/countinghouse/record"
)

// A client gets every report that it may have missed.
func TestWhatAClientLacks(t *testing.T) {
	at := time.Date(2026, 12, 22, 9, 30, 0, 0, time.UTC)
	for _, c := range []struct {
		has, instrument string
		seq             uint64
		made            time.Time
		lacks           bool
	}{
		{"20261222-09:30:00.000", "IF2501", 1, at, true},
		{"20261222-09:30:00.000", "IF2501", 1, at.Add(-2 * lateMax), false},
		{"20261222-09:30:00.000 IF2501-4711-m", "IF2501", 4711, at, false},
		{"20261222-09:30:00.000 IF2501-4711-m", "IF2501", 4712, at.Add(-2 * lateMax), true},
		{"20261222-09:30:00.000 IF2501-4711-m-void", "IF2501", 4712, at.Add(-2 * lateMax), true},
		{"20261222-09:30:00.000 IF2501-4711-m", "IC2501", 4712, at.Add(-2 * lateMax), false},
		{"20261222-09:30:00.000 IF2501-99999999999999999999", "IF2501", 1, at, true}, // no record has such a number
		{"20261222-09:30:00.000 refused", "IF2501", 1, at, true},
	} {
		has, err := FromLogon(wire.Message{{Tag: tags.RawData, Value: c.has}})
		if err != nil {
			t.Fatal(err)
		}
		symbol, err := record.MakeSymbol(c.instrument)
		if err != nil {
			t.Fatal(err)
		}
		r := record.Record{}
		if r.Instrument, r.Seq, r.Time = symbol, c.seq, c.made.UnixNano(); has.Lacks(&r) != c.lacks {
			t.Errorf("%s: lacks %s-%d of %s: %v", c.has, c.instrument, c.seq, c.made, !c.lacks)
		}
	}
}

// Each account of a session has its own start, and a cursor counts more than what the client has said.
func TestWhatASessionHasReported(t *testing.T) {
	at := time.Date(2026, 12, 22, 9, 30, 0, 0, time.UTC)
	said := Reports{Until: at.Add(-time.Hour), Read: map[string]uint64{"IF2501": 5, "BTC-USD": 6}}
	all := FromSession([]string{Note(1, at, said), Note(11, at.Add(time.Hour), Reports{})}, map[string]uint64{"1 IF2501": 9, "11 IC2501": 3})
	if h := all[1]; !h.Until.Equal(said.Until) || !maps.Equal(h.Read, map[string]uint64{"IF2501": 9, "BTC-USD": 6}) {
		t.Errorf("account 1: %+v", h)
	}
	if h := all[11]; !h.Until.Equal(at.Add(time.Hour-lateMax)) || !maps.Equal(h.Read, map[string]uint64{"IC2501": 3}) {
		t.Errorf("account 11: %+v", h)
	}
}

// RawData means the same after it was kept in a note.
func FuzzRawData(f *testing.F) {
	f.Add("20261222-09:30:00.000 IF2501-4711 IC2501-38-m BTC-USD-1-t 0")
	f.Fuzz(func(t *testing.T, text string) {
		has, err := FromLogon(wire.Message{{Tag: tags.RawData, Value: text}})
		if err != nil || has.Until.IsZero() {
			return
		}
		got := FromSession([]string{Note(1, time.Unix(1, 0), has)}, nil)[1]
		if !maps.Equal(got.Read, has.Read) || got.Until.UnixMicro() != has.Until.UnixMicro() {
			t.Errorf("%+v became %+v", has, got)
		}
	})
}

// A damaged note does not affect the next one.
func FuzzNote(f *testing.F) {
	f.Add("2 1800000000 1700000000 IF2501-4711")
	f.Fuzz(func(t *testing.T, note string) {
		if got := FromSession([]string{note, "1 2 3"}, map[string]uint64{"1 IF2501": 7})[1]; !maps.Equal(got.Read, map[string]uint64{"IF2501": 7}) {
			t.Errorf("account 1 has %+v", got)
		}
	})
}
