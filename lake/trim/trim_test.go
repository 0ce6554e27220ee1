package trim

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/countinghouse/countinghouse/exchange/rebuild"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/history"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
)

func TestMain(m *testing.M) { laketest.Main(m) }

func openLake(t *testing.T) *warehouse.Lake {
	t.Helper()
	l, err := warehouse.Open(t.Context(), t.TempDir(), warehouse.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// bring stores and exports records.
func bring(t *testing.T, s *laketest.Shards, l *warehouse.Lake, records []record.Record) {
	t.Helper()
	s.Store(t, records)
	if _, err := export.New(export.Config{Client: s.Client, Lake: l}).Once(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func trimmer(t *testing.T, s *laketest.Shards, l *warehouse.Lake) *Trimmer {
	return New(Config{Client: s.Client, Lake: l, KeepHot: time.Hour, Log: slog.New(slog.NewTextHandler(t.Output(), nil))})
}

// trimmedCount returns how many records were trimmed from the shards.
func trimmedCount(t *testing.T, x *Trimmer) (n uint64) {
	t.Helper()
	held, err := x.held(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range held {
		n += s.trimmed
	}
	return n
}

// parts cuts records into two halves at the end of a transaction.
func parts(records []record.Record) (first, second []record.Record) {
	half := len(records) / 2
	for records[half-1].Flags&record.FlagLast == 0 {
		half++
	}
	return records[:half], records[half:]
}

// Old records are trimmed from the shards round by round. The lake's checkpoint holds the state after them.
func TestOldRecordsLeave(t *testing.T) {
	long.Scenario(t)
	s, l := laketest.StartShards(t, 1), openLake(t)
	records := laketest.Day(t, 1, 5000)
	first, second := parts(records)
	bring(t, s, l, first)
	x := trimmer(t, s, l)
	if through, err := x.Once(t.Context(), time.Unix(0, first[0].Time)); through != 0 || err != nil || trimmedCount(t, x) != 0 {
		t.Fatalf("records were trimmed up to %d, %v, although all are new", through, err)
	}
	bring(t, s, l, second)
	for _, until := range [][]record.Record{records[:len(records)/3], first, records} {
		end := until[len(until)-1]
		through, err := x.Once(t.Context(), time.Unix(0, end.Time).Add(x.KeepHot))
		if err != nil {
			t.Fatal(err)
		}
		if through < end.GlobalSeq-100 || trimmedCount(t, x) != through {
			t.Errorf("%d records were trimmed up to %d, want %d", trimmedCount(t, x), through, end.GlobalSeq)
		}
		got, _, err := x.load(t.Context(), through)
		if err != nil {
			t.Fatal(err)
		}
		b, err := rebuild.After(got)
		if err != nil {
			t.Fatal(err)
		}
		if d := b.State().Diff(laketest.Rebuild(t, records[:through]).State()); len(d) > 0 {
			t.Errorf("the checkpoint of record %d: %.1000q", through, d)
		}
		// An exporter that starts after the trim still works.
		if _, err := export.New(export.Config{Client: s.Client, Lake: l}).Once(t.Context()); err != nil {
			t.Error(err)
		}
	}
	globalSeqs, err := l.Checkpoints(t.Context())
	if err != nil || len(globalSeqs) != 2 {
		t.Fatalf("checkpoints %v, %v", globalSeqs, err)
	}
	want, err := l.Get(t.Context(), l.CheckpointPath(globalSeqs[0]))
	if err != nil {
		t.Fatal(err)
	}
	if got := served(t, l, globalSeqs[0]-1); !bytes.Equal(got, want) {
		t.Errorf("%d bytes are served, want %d", len(got), len(want))
	}
	if got := served(t, l, globalSeqs[0]); len(got) > 0 {
		t.Errorf("%d bytes are served to one who has the newest", len(got))
	}
}

// served returns the checkpoint that the server sends to an exchange whose own checkpoint is at after.
func served(t *testing.T, l *warehouse.Lake, after uint64) (content []byte) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := NewServer(l, nil)
	defer s.Stop()
	go func() { _ = s.Serve(listener) }()
	conn, err := grpc.NewClient(listener.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	parts, err := pb.NewPairClient(conn).Checkpoint(t.Context(), &pb.CheckpointRequest{After: after})
	if err != nil {
		t.Fatal(err)
	}
	for {
		part, err := parts.Recv()
		if errors.Is(err, io.EOF) {
			return content
		}
		if err != nil {
			t.Fatal(err)
		}
		content = append(content, part.Content...)
	}
}

// Nothing is trimmed while the lake lacks a file, has a damaged one, or holds the records of another exchange.
func TestNothingLeavesWithoutAWholeLake(t *testing.T) {
	long.Scenario(t)
	s, l := laketest.StartShards(t, 1), openLake(t)
	records := laketest.Day(t, 2, 2000)
	bring(t, s, l, records)
	x, later := trimmer(t, s, l), time.Unix(0, records[len(records)-1].Time).Add(2*time.Hour)
	files, err := l.Files(t.Context(), tables.Trades)
	if err != nil {
		t.Fatal(err)
	}
	path := strings.TrimPrefix(files[0].Path, "file://")
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string][]byte{"missing": nil, "cut off": whole[:100], "changed": append([]byte("PAR2"), whole[4:]...)} {
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		if content != nil {
			if err := os.WriteFile(path, content, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := x.Once(t.Context(), later); err == nil || !strings.Contains(err.Error(), filepath.Base(path)) || trimmedCount(t, x) != 0 {
			t.Errorf("%s: %d records were trimmed: %v", name, trimmedCount(t, x), err)
		}
		if err := os.WriteFile(path, whole, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	others := laketest.Day(t, 3, 2000)
	foreign := openLake(t)
	bring(t, laketest.StartShards(t, 1), foreign, others)
	x.Lake = foreign
	if _, err := x.Once(t.Context(), later); err == nil || !errors.Is(err, history.ErrOtherExchange) || trimmedCount(t, x) != 0 {
		t.Errorf("%d records were trimmed: %v", trimmedCount(t, x), err)
	}
	x.Lake = l
	if through, err := x.Once(t.Context(), later); err != nil || through < uint64(len(records)-100) {
		t.Errorf("with the whole lake: %d, %v", through, err)
	}
}

// A trimmer reads each manifest once, but a restore needs the file.
func TestNothingLeavesOnceAKnownManifestIsLost(t *testing.T) {
	long.Scenario(t)
	s, l := laketest.StartShards(t, 1), openLake(t)
	records := laketest.Day(t, 2, 200)
	bring(t, s, l, records)
	x := trimmer(t, s, l)
	if through, err := x.Once(t.Context(), time.Unix(0, records[0].Time)); through != 0 || err != nil {
		t.Fatalf("before any record is old: %d, %v", through, err)
	}
	trades := must(l.Table(t.Context(), tables.Trades))
	manifest := must(trades.CurrentSnapshot().Manifests(must(trades.FS(t.Context()))))[0].FilePath()
	if err := os.Remove(strings.TrimPrefix(manifest, "file://")); err != nil {
		t.Fatal(err)
	}
	_, err := x.Once(t.Context(), time.Unix(0, records[len(records)-1].Time).Add(2*time.Hour))
	if !errors.Is(err, warehouse.ErrDamaged) || trimmedCount(t, x) != 0 {
		t.Errorf("%d records were trimmed: %v", trimmedCount(t, x), err)
	}
}

// A round is repeated if it was interrupted between the checkpoint and the last shard, or if its checkpoints are lost.
func TestRoundsAreRepeated(t *testing.T) {
	long.Scenario(t)
	s, l := laketest.StartShards(t, 1), openLake(t)
	records := laketest.Day(t, 4, 3000)
	bring(t, s, l, records)
	x := trimmer(t, s, l)
	at := func(i int) time.Time { return time.Unix(0, records[i].Time).Add(x.KeepHot) }
	if _, err := x.Once(t.Context(), at(len(records)/3)); err != nil {
		t.Fatal(err)
	}
	// An exchange that starts from the previous checkpoint gets time to read the records after it.
	before := trimmedCount(t, x)
	patient, ended := trimmer(t, s, l), make(chan error)
	patient.Grace = time.Hour
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		_, err := patient.Once(ctx, at(len(records)/2))
		ended <- err
	}()
	for {
		globalSeqs, err := l.Checkpoints(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if len(globalSeqs) == 2 {
			break
		}
	}
	cancel()
	if err := <-ended; !errors.Is(err, context.Canceled) || trimmedCount(t, x) != before {
		t.Errorf("%d records were trimmed, and %d before: %v", trimmedCount(t, x), before, err)
	}
	held, err := x.held(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	cut := laketest.Rebuild(t, records[:2*len(records)/3]).Snapshot()
	if _, err := x.save(t.Context(), cut); err != nil {
		t.Fatal(err)
	}
	for sym, s := range held { // only those of one shard
		if s.shard != "s1" {
			continue
		}
		for i := range records[:cut.GlobalSeq] {
			if records[i].Instrument == sym && records[i].Seq > s.Seq {
				if err := s.Add(&records[i]); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	if err := x.trim(t.Context(), held); err != nil {
		t.Fatal(err)
	}
	through, err := x.Once(t.Context(), at(3*len(records)/4))
	if err != nil || trimmedCount(t, x) != through {
		t.Fatalf("%d of %d records were trimmed: %v", trimmedCount(t, x), through, err)
	}
	globalSeqs, err := l.Checkpoints(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, globalSeq := range globalSeqs {
		if err := os.WriteFile(strings.TrimPrefix(l.CheckpointPath(globalSeq), "file://"), []byte("CHCHECK1"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	through, err = x.Once(t.Context(), at(len(records)-1))
	if err != nil || through < uint64(len(records)-100) || trimmedCount(t, x) != through {
		t.Errorf("without checkpoints, %d of %d records were trimmed: %v", trimmedCount(t, x), through, err)
	}
}

// The trimmer decodes a checkpoint only if the file is not the one that it has written.
func TestTheStateIsKeptWhileItsFileIsIntact(t *testing.T) {
	long.Scenario(t)
	s, l := laketest.StartShards(t, 1), openLake(t)
	records := laketest.Day(t, 4, 1000)
	bring(t, s, l, records)
	x := trimmer(t, s, l)
	at := func(i int) time.Time { return time.Unix(0, records[i].Time).Add(x.KeepHot) }
	if _, err := x.Once(t.Context(), at(len(records)/3)); err != nil {
		t.Fatal(err)
	}
	first := x.kept.Rebuilder
	through, err := x.Once(t.Context(), at(len(records)/2))
	if err != nil || through == 0 || x.kept.Rebuilder != first {
		t.Fatalf("the second round trimmed up to %d with another state: %v", through, err)
	}
	if err := os.Truncate(strings.TrimPrefix(l.CheckpointPath(through), "file://"), 100); err != nil {
		t.Fatal(err)
	}
	if _, err := x.restore(t.Context(), through); !errors.Is(err, record.ErrCorrupt) {
		t.Errorf("a damaged checkpoint gives %v", err)
	}
}

// A restored shard has all its records again, and trimming starts over for it. The newest checkpoint must stay: the other shards
// are trimmed, so no exchange can start without it.
func TestCheckpointStaysWhenAShardIsRestored(t *testing.T) {
	long.Scenario(t)
	s, l := laketest.StartShards(t, 1), openLake(t)
	records := laketest.Day(t, 6, 3000)
	bring(t, s, l, records)
	x := trimmer(t, s, l)
	at := func(i int) time.Time { return time.Unix(0, records[i].Time).Add(x.KeepHot) }
	needed, err := x.Once(t.Context(), at(len(records)/2))
	if err != nil || needed == 0 {
		t.Fatal(needed, err)
	}
	shard := s.Client.Map().Shard("s2")
	if err := s.RenewShard(t.Context(), shard.Name, shard.Instruments); err != nil {
		t.Fatal(err)
	}
	s.Store(t, slices.DeleteFunc(slices.Clone(records), func(r record.Record) bool { return !slices.Contains(shard.Instruments, r.Instrument.String()) }))
	through, err := x.Once(t.Context(), at(len(records)/4)) // a lake with many records takes several rounds
	if err != nil || through == 0 || through >= needed {
		t.Fatal(through, err)
	}
	if globalSeqs, err := l.Checkpoints(t.Context()); err != nil || len(globalSeqs) == 0 || globalSeqs[0] != needed {
		t.Errorf("checkpoints %v, %v: records up to %d were trimmed from a shard", globalSeqs, err, needed)
	}
}

// The lake gets its records from the journal, so it can have some that a shard still lacks.
func TestTrimmingStopsAtAShardThatIsBehindTheLake(t *testing.T) {
	long.Scenario(t)
	s, l := laketest.StartShards(t, 1), openLake(t)
	venue := s.StartExchange(t)
	laketest.Trade(t, venue, 10)
	if err := venue.WaitDrained(t.Context()); err != nil {
		t.Fatal(err)
	}
	delivered := venue.Published()
	s.KillShard("s2")
	laketest.Trade(t, venue, 10)
	if err := venue.WaitDurable(t.Context(), venue.Published()); err != nil {
		t.Fatal(err)
	}
	bring(t, s, l, nil)
	if _, err := venue.Close(); err != nil {
		t.Fatal(err)
	}
	if err := s.StartShard(t.Context(), "s2"); err != nil {
		t.Fatal(err)
	}
	x, later := trimmer(t, s, l), time.Now().Add(2*time.Hour)
	first, err := x.Once(t.Context(), later)
	if err != nil || first < delivered || trimmedCount(t, x) != first {
		t.Fatalf("%d records were trimmed up to %d, and all shards have %d: %v", trimmedCount(t, x), first, delivered, err)
	}
	if through, err := x.Once(t.Context(), later); through != 0 || err != nil {
		t.Errorf("the next round trimmed up to %d, %v", through, err)
	}
}
