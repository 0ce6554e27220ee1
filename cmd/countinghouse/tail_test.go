package main

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/lab/testkit/testcluster"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/frame"
	"github.com/countinghouse/countinghouse/recorder/journal/journaltest"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// checkTailOfAll reads the feed of a playground whose books are filled.
func checkTailOfAll(t *testing.T, server string) {
	t.Helper()
	tail := func(args ...string) (out, note string) {
		t.Helper()
		out, note, err := execute(t, append([]string{"tail", "--server", server, "--timeout", "1m"}, args...)...)
		if err != nil {
			t.Fatalf("%v: %v", args, err)
		}
		return out, note
	}
	var out, note string
	for out == "" { // until the deposit is final
		out, note = tail("--after", "oldest", "--account", "1000", "--type", "deposit")
	}
	if !regexp.MustCompile(`deposit +account=1000 .*amount=\d+\.00 `).MatchString(out) {
		t.Errorf("the deposit: %s", out)
	}
	position := strings.TrimSpace(strings.TrimPrefix(note, "go on with --after "))
	if out, _ := tail("--after", position, "--account", "1000", "--type", "deposit"); out != "" {
		t.Errorf("after %s: %s", position, out)
	}
	if out, _ := tail("--from", "1", "--type", "InstrumentListed", "--instrument", "IF2501,IH2501", "-o", "json"); len(objects(t, out)) != 2 {
		t.Errorf("the listings: %s", out)
	}
	if out, _ := tail("-n", "3"); strings.Count(out, "\n") != 3 {
		t.Errorf("the last three: %s", out)
	}
}

func TestTailCountsWhatPassesItsFilters(t *testing.T) {
	one := countinghouse.MustDecimal("1")
	w, err := countinghouse.OpenWriter(t.Context(), countinghouse.WriterOptions{Dir: t.TempDir(), BacklogBytes: 35 << 20, Instruments: []countinghouse.Listing{{Instrument: "ABC", Tick: one}}})
	if err != nil {
		t.Fatal(err)
	}
	for n := uint64(1); n <= 100; n++ {
		var e countinghouse.Entry = countinghouse.Trade{Instrument: "ABC", ID: n, Price: one, Volume: 1, TakerSide: countinghouse.Buy}
		if n <= 3 {
			e = countinghouse.Order{Instrument: "ABC", ID: n, Price: one, Volume: 1, Side: countinghouse.Buy}
		}
		err = errors.Join(err, w.Publish(n, e))
	}
	defer w.Close()
	if err = errors.Join(err, w.WaitDurable(t.Context())); err != nil {
		t.Fatal(err)
	}
	for args, want := range map[string]int{"--type order": 3, "--type order -n 2": 2, "--type trade": 10, "--type cancel": 0, "-n 0": 0} {
		for _, command := range []string{"tail ", "tail ABC "} {
			out, _, err := execute(t, append(strings.Fields(command+args), "--shards", w.Shards(), "--timeout", "1m", "-o", "json")...)
			if err != nil || strings.Count(out, "\n") != want {
				t.Errorf("%s: %v: %s", command+args, err, out)
			}
		}
	}
}

// undelivered returns the map of a cluster that has rs in its journal alone.
func undelivered(t *testing.T, rs []record.Record) string {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	cluster := testcluster.Start(t, localcluster.Shard{Name: "s1", Instruments: []string{rs[0].Instrument.String(), record.AccountStream}, Replicas: 1})
	c, err := client.New(cluster.Map(), client.Options{AttemptTimeout: time.Minute})
	must(err)
	defer c.Close()
	j, err := journaltest.Begin(t.Context(), c, 0, "s1")
	must(err)
	state, err := c.Journal(t.Context())
	must(err)
	state, err = c.OpenJournal(t.Context(), &storagepb.JournalOpenRequest{Epoch: state.Epoch + 1})
	must(err)
	link, err := j.Storage.Append(t.Context())
	must(err)
	defer link.Close()
	e := frame.Encoder{Tip: frame.Tip{Seq: state.Seq, End: state.End, Origin: state.Origin}}
	batch, _, err := e.Encode(state.Epoch, rs)
	must(err)
	must(link.Send([][]byte{batch}))
	return cluster.MapPath
}

func TestTailCountsBackFromTheDurableEnd(t *testing.T) {
	shards := undelivered(t, inserts(record.MustSymbol("ABC"), 20))
	for args, want := range map[string]string{
		"-n 2": "[19 20]", "-n 2 --type order": "[19 20]", "-n 0": "[]", "-n 0 --type order": "[]", "--type trade": "[]", "--from 18": "[18 19 20]",
	} {
		out, _, err := execute(t, append(strings.Fields("tail ABC "+args), "--shards", shards, "--timeout", "1m", "-o", "json")...)
		var got []any
		for _, r := range objects(t, out) {
			got = append(got, r["seq"])
		}
		if err != nil || fmt.Sprint(got) != want {
			t.Errorf("%s: %v, %v; want %s", args, got, err, want)
		}
	}
}
