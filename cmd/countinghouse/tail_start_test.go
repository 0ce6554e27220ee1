package main

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

func TestTailBeginsAtATimeAndKeepsItsPosition(t *testing.T) {
	one, dir := countinghouse.MustDecimal("1"), t.TempDir()
	w, err := countinghouse.OpenWriter(t.Context(), countinghouse.WriterOptions{
		Dir: t.TempDir(), BacklogBytes: 35 << 20, Instruments: []countinghouse.Listing{{Instrument: "ABC", Tick: one}, {Instrument: "沪/深", Tick: one}},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	publish := func(instrument string, day int) {
		trade := countinghouse.Trade{Instrument: instrument, ID: uint64(day), Price: one, Volume: 1, Data: "x"}
		err := errors.Join(w.PublishAt(w.Sequence()+2, time.Date(2020, 9, day, 0, 0, 0, 0, time.UTC), trade), w.WaitDurable(t.Context()))
		if err != nil {
			t.Fatal(err)
		}
	}
	publish("ABC", 11)
	publish("ABC", 12)
	publish("沪/深", 15)
	publish("沪/深", 13) // time goes back
	publish("ABC", 16)
	list := filepath.Join(dir, "clusters.yaml")
	err = errors.Join(clusters.Put(list, clusters.Cluster{Name: "a", Shards: w.Shards()}), clusters.Put(list, clusters.Cluster{Name: "old", Lake: "old", SQLOnly: true}))
	if err != nil {
		t.Fatal(err)
	}
	expect := func(want string, args ...string) {
		t.Helper()
		out, _, err := execute(t, append([]string{"tail", "--timeout", "1m"}, args...)...)
		days := ""
		for _, match := range regexp.MustCompile(`trade_id=(\d+)`).FindAllStringSubmatch(out, -1) {
			days += match[1] + " "
		}
		if got := fmt.Sprint("[", strings.TrimSpace(days), "] ", err); !strings.Contains(got, want) {
			t.Errorf("%v: %s, want %s", args, got, want)
		}
	}
	for after, want := range map[string]string{
		"1900-01-01": "[11 12 15 13 16] <nil>", "2020-09-12": "[12 15 13 16] <nil>", "2020-09-14T08:00:00+08:00": "[15 13 16] <nil>",
		"2020-09-15 08:00:00.000000001 08:00": "[16] <nil>", "2021-01-01": "[] <nil>", "2020-09-12T00:00:00": "with its zone", "2200-01-01": "in the future",
	} {
		expect(want, "--shards", w.Shards(), "--after", after)
		expect(want, "--clusters", list, "--after", after)
	}
	kept := []string{"--clusters", list, "--after", "2020-09-16", "--position-file", filepath.Join(dir, "position")}
	expect("[16] <nil>", kept...)
	expect("[] <nil>", kept...)
	publish("ABC", 17)
	expect("[17] <nil>", kept...)
}
