package main

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/internal/program"
	"github.com/countinghouse/countinghouse/lake/laketest"
)

func TestAnEmbeddedNodeIsExportedAndRestored(t *testing.T) {
	dir, lake, restored := t.TempDir(), t.TempDir(), filepath.Join(t.TempDir(), "new")
	publish := func(dir, instrument string, sequence uint64) {
		t.Helper()
		one := countinghouse.MustDecimal("1")
		w, err := countinghouse.OpenWriter(t.Context(), countinghouse.WriterOptions{Dir: dir, BacklogBytes: 35 << 20, Instruments: []countinghouse.Listing{{Instrument: instrument, Tick: one}}})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := execute(t, "--data-dir", dir, "--lake", lake, "--once"); !errors.Is(err, program.ErrUsage) {
			t.Errorf("while the writer runs: %v", err)
		}
		found := w.Sequence()
		err = w.Publish(sequence, countinghouse.Trade{Instrument: instrument, ID: 1, Price: one, Volume: 1, TakerSide: countinghouse.Buy})
		if err = errors.Join(err, w.Close()); err != nil || found != sequence-1 {
			t.Fatalf("after sequence %d: %v", found, err)
		}
		if _, err := execute(t, "--data-dir", dir, "--lake", lake, "--once"); err != nil {
			t.Fatal(err)
		}
	}
	publish(dir, "ABC", 1)
	if out, err := execute(t, "restore", "--from", lake, "--data-dir", restored); err != nil || !strings.Contains(out, "sidecar --dir "+restored) {
		t.Fatalf("%v: %s", err, out)
	}
	publish(restored, "XYZ", 2)
}

func TestKeepHotNeedsCheckpointsForAnExchange(t *testing.T) {
	shards := laketest.StartShards(t, 1)
	shards.Store(t, laketest.Day(t, 1, 100))
	file, err := shards.WriteMap()
	if err == nil {
		_, err = execute(t, "--shards", file, "--lake", t.TempDir(), "--keep-hot", "1h")
	}
	if !errors.Is(err, program.ErrUsage) || !strings.Contains(err.Error(), "--checkpoint-listen") {
		t.Error(err)
	}
}
