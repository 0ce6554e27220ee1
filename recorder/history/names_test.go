package history

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

var own, stranger = lineage.New(1, 0), lineage.New(2, 0)

func branchAt(fork uint64) lineage.Name { return own + "/" + lineage.New(3, fork) }

// venue has one shard with the account stream. Each letter of records is a transaction.
type venue struct {
	Shards
	name    lineage.Name
	records string
	journal bool // it is open, and begins at its end
}

func (v *venue) ShardOf(string) *client.Shard { return &client.Shard{Name: "s1"} }

func (v *venue) AskAll(_ context.Context, ask func([]client.Shard) error) error {
	return ask([]client.Shard{{Name: "s1"}})
}

func (v *venue) Journal(context.Context) (*storagepb.JournalState, error) {
	state := &storagepb.JournalState{IdentityBytes: (&storagepb.Identity{History: string(v.name)}).Bytes()}
	if end := uint64(len(v.records)); v.journal {
		state.Status, state.Start, state.End = storagepb.JournalStatus_JOURNAL_STATUS_OPEN, end, end
	}
	return state, nil
}

func answerOf(name lineage.Name, end uint64) *storagepb.InstrumentsResponse {
	return &storagepb.InstrumentsResponse{
		IdentityBytes: (&storagepb.Identity{History: string(name)}).Bytes(), Instruments: []*storagepb.InstrumentStats{{Instrument: record.AccountStream, LastSeq: end, LastGlobalSeq: end}},
	}
}

func (v *venue) AwaitInstruments(context.Context, string, client.News) (*storagepb.InstrumentsResponse, error) {
	return answerOf(v.name, uint64(len(v.records))), nil
}

func (v *venue) Scan(_ context.Context, sym record.Symbol, r client.Range, _ client.Replica, yield client.Yield) (err error) {
	for seq := r.FromSeq; seq <= min(r.ToSeq, uint64(len(v.records))) && err == nil; seq++ {
		one := plain(seq, true)
		one.Instrument, one.Seq, one.Time = sym, seq, int64(v.records[seq-1])
		err = yield([]record.Record{one})
	}
	return err
}

// outcome returns the letters that a Read yields, and how it ends.
func outcome(t *testing.T, f *Follower) (got string) {
	_, err := f.Read(t.Context(), func(tr Transactions) error {
		got += string(rune(tr.Valid()[0].Time))
		return nil
	})
	switch r, retracted := errors.AsType[*Retraction](err); {
	case retracted && r.Exact:
		return got + "back to " + "abc"[:r.LastValid]
	case retracted:
		return got + "replaced"
	case errors.Is(err, lineage.ErrForeign):
		return got + "foreign"
	case f.Lost() && !errors.Is(err, client.ErrRewritten):
		return got + "short"
	case err != nil:
		t.Error(err)
	}
	return got
}

func TestAFollowerStaysInItsHistory(t *testing.T) {
	type step struct {
		name          lineage.Name
		records, want string
	}
	begin := step{own, "abc", "abc"}
	for name, steps := range map[string][]step{
		"another venue, and back":     {begin, {stranger, "abcx", "foreign"}, {stranger, "a", "foreign"}, {own, "abcd", "d"}},
		"a branch before it":          {begin, {branchAt(2), "ab", "back to ab"}, {branchAt(2), "abcd", "back to ab"}},
		"a branch at it":              {begin, {branchAt(3), "abcd", "d"}, {own, "abcdx", "foreign"}},
		"a repair":                    {begin, {own, "a", "short"}, {own, "abc", ""}, {own, "abcd", "d"}},
		"other records up to it":      {begin, {own, "a", "short"}, {own, "axy", "replaced"}},
		"other records beyond it":     {begin, {own, "axyz", "replaced"}},
		"an upgrade":                  {{"", "abc", "abc"}, {lineage.New(1, 3), "abcd", "d"}, {stranger, "abcdx", "foreign"}},
		"a branch of a name it lacks": {{"", "abc", "abc"}, {branchAt(1), "a", "back to a"}},
	} {
		for _, journal := range []bool{false, true} {
			v := &venue{journal: journal}
			f := Source{Shards: v}.Follow(0)
			for i, s := range steps {
				v.name, v.records = s.name, s.records
				if got := outcome(t, f); got != s.want {
					t.Errorf("%s, journal %t, step %d: %q, want %q", name, journal, i, got, s.want)
				}
			}
		}
	}
	f := Source{Shards: &venue{records: "abc", journal: true}}.Follow(2)
	if f.Expect(own); outcome(t, f) != "foreign" {
		t.Error("a named position continues in an unnamed journal")
	}
}

func TestAMergeTakesNoForeignShard(t *testing.T) {
	shards := []client.Shard{{Name: "s0"}, {Name: "s1"}, {Name: "s2"}} // s1 is the journal's
	for _, c := range []struct {
		names   [3]lineage.Name
		foreign string
	}{
		{[3]lineage.Name{"", own, own}, ""},
		{[3]lineage.Name{stranger, own, stranger}, "s0"},
		{[3]lineage.Name{own, "", stranger}, "s2"},
		{[3]lineage.Name{branchAt(4), own, own}, ""},
		{[3]lineage.Name{own, branchAt(5), own}, ""},
		{[3]lineage.Name{branchAt(4), branchAt(4), own}, "s2"},
		{[3]lineage.Name{own, "", branchAt(4)}, "s0"},
	} {
		_, err := Source{Shards: &venue{}}.nameOf(shards, []*storagepb.InstrumentsResponse{answerOf(c.names[0], 5), answerOf(c.names[1], 5), answerOf(c.names[2], 5)})
		if (err != nil) != (c.foreign != "") || err != nil && !strings.HasPrefix(err.Error(), "shard "+c.foreign+" is foreign") {
			t.Errorf("%v: %v", c.names, err)
		}
	}
}

// A reader of a stream and a search that omits the cuts meet the same retractions at the same places.
func TestSplitAndReplayAgree(t *testing.T) {
	rs := []record.Record{plain(2, true), cut(3, 0, 2, true), plain(4, true), plain(6, true), plain(7, true), cut(8, 4, 7, true)}
	for i := range rs {
		rs[i].Seq = uint64(i + 1)
	}
	rs[1].HistoryCut().Records, rs[5].HistoryCut().Records = 1, 2
	cuts := Cuts{client.Voids{*rs[1].HistoryCut(), *rs[5].HistoryCut()}}
	var got []int // seqs, and the first void one of each retraction negated
	note := func(r *record.Record) {
		if r.Type != record.TypeHistoryCut {
			got = append(got, int(r.Seq))
		}
	}
	retract := func(first uint64, _ *record.HistoryCut) error { got = append(got, -int(first)); return nil }
	want := func(err error, seqs ...int) {
		t.Helper()
		if err != nil || !slices.Equal(got, seqs) {
			t.Errorf("%v, %v; want %v", got, err, seqs)
		}
		got = nil
	}
	want(Split(Cuts{}.Valid(note), retract)(rs), 1, -1, 3, 4, 5, -4)
	search := func(yield client.Yield) error { return yield(slices.Concat(rs[:1], rs[2:5])) }
	want(cuts.Replay(search, func(r *record.Record, _ bool) error { note(r); return nil }, retract), 1, -1, 3, 4, 5, -4)
	want(cuts.Valid(note)(rs), 3)
	want(cuts.Before(6).Valid(note)(rs), 3, 4, 5)
	if cuts.First() != 3 || cuts.Start(6) != 4 || cuts.Start(7) != 7 {
		t.Error(cuts.First(), cuts.Start(6), cuts.Start(7))
	}
}

func TestAJournalThatBeginsAgainEndsThePauseAtAGap(t *testing.T) {
	var f Follower
	for i, want := range []bool{true, false, true, false} {
		err := f.enterJournal(&storagepb.JournalState{Status: storagepb.JournalStatus_JOURNAL_STATUS_OPEN, Origin: uint64(1 + i/2)})
		if got := f.readsPast(7); err != nil || got != want {
			t.Errorf("read %d looks past the gap: %t, %v", i, got, err)
		}
	}
}
