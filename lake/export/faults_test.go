package export

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/parquet-go/parquet-go"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/sweep"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/lake/warehouse/s3test"
	"github.com/countinghouse/countinghouse/record"
)

// trial exports to buckets while one request is hit by a fault.
type trial struct {
	shards  *laketest.Shards
	server  *s3test.Server
	proxy   *s3test.Proxy
	records []record.Record
}

// run exports with a fault, carries out the late request, and exports again. Then each
// record must be in the lake once. run returns the number of requests of the first
// export.
func (r *trial) run(t testing.TB, bucket string, plan s3test.Plan) int {
	t.Helper()
	if err := r.server.MakeBucket(bucket); err != nil {
		t.Error(err)
		return 0
	}
	l := openLake(t, "s3://"+bucket+"/history")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var limits timeouts
	plan.Kill, plan.Hangs = cancel, limits.pass
	r.proxy.Plan(bucket, plan)
	x := newExporter(r.shards, l)
	x.withTimeout = limits.start
	through, err := x.Once(ctx)
	if plan.Fault != s3test.Last && err != nil || err == nil && through != uint64(len(r.records)) {
		t.Errorf("request %d %s: complete up to %d of %d, %v", plan.At, plan.Fault, through, len(r.records), err)
	}
	requests := r.proxy.Release(bucket)
	if _, err := newExporter(r.shards, l).Once(t.Context()); err != nil {
		t.Errorf("request %d %s: a second export: %v", plan.At, plan.Fault, err)
	}
	checkOnce(t, l, len(r.records), fmt.Sprintf("request %d %s", plan.At, plan.Fault))
	return requests
}

// timeouts are time limits that run out only when the test says so.
type timeouts struct {
	mu      sync.Mutex
	running []context.CancelFunc
}

func (l *timeouts) start(ctx context.Context, _ time.Duration) (context.Context, context.CancelFunc) {
	l.mu.Lock()
	defer l.mu.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	l.running = append(l.running, cancel)
	return ctx, cancel
}

func (l *timeouts) pass() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, cancel := range l.running {
		cancel()
	}
}

// checkOnce checks that each global sequence number from 1 to last is in the lake exactly
// once. It reads only that column. what describes the fault for error messages.
func checkOnce(t testing.TB, l *warehouse.Lake, last int, what string) {
	t.Helper()
	times := make([]int, last+1)
	for _, table := range tables.All {
		made, err := l.Table(t.Context(), table)
		if made == nil || err != nil {
			t.Errorf("%s: table %s is not there: %v", what, table.Name, err)
			continue
		}
		files, err := warehouse.FilesOf(t.Context(), made)
		if err != nil {
			t.Error(err)
		}
		for _, f := range files {
			b, err := l.Get(t.Context(), f.Path)
			if err != nil {
				t.Error(err)
				continue
			}
			rows, err := parquet.Read[struct {
				GlobalSeq int64 `parquet:"global_seq"`
			}](bytes.NewReader(b), int64(len(b)))
			if err != nil {
				t.Error(err)
			}
			for _, row := range rows {
				times[row.GlobalSeq]++
			}
		}
	}
	for globalSeq, n := range times[1:] {
		if n != 1 {
			t.Errorf("%s: record %d is there %d times", what, globalSeq+1, n)
		}
	}
}

// twoDays returns records that need every kind of commit, but few requests. On the first
// day two tables and OrderEvents get rows, on the second only OrderEvents, which so needs
// a file of several days.
func twoDays(t testing.TB) []record.Record {
	records := laketest.Day(t, 1, 100)
	first := slices.IndexFunc(records, func(r record.Record) bool { return r.Type == record.TypeOrderInsert }) + 1
	for records[first-1].Flags&record.FlagLast == 0 {
		first++
	}
	end := first + 5
	for records[end-1].Flags&record.FlagLast == 0 {
		end++
	}
	for i := first; i < end; i++ {
		records[i].Time += int64(24 * time.Hour)
	}
	return records[:end]
}

// The lake gets each record once, whichever storage request fails, and however.
func TestEveryRequestFails(t *testing.T) {
	long.Scenario(t)
	sample := sweep.OneIn(t, 32)
	server := s3test.Memory(t)
	r := &trial{shards: laketest.StartShards(t, 1), server: server, proxy: s3test.NewProxy(t, server), records: twoDays(t)}
	r.shards.Store(t, r.records)
	s3test.Use(t, r.proxy.URL)
	all, writes := r.run(t, "none", s3test.Plan{}), r.run(t, "writes", s3test.Plan{Writes: true})
	t.Logf("an export makes %d requests, of which %d write", all, writes)
	if writes == 0 {
		t.Fatal("no write was counted")
	}
	for name, c := range map[string]struct {
		attempts string // of the S3 client for one request
		plan     s3test.Plan
	}{
		"lost-and-repeated": {"3", s3test.Plan{Fault: s3test.Lost}},
		"late":              {"1", s3test.Plan{Fault: s3test.Late, LateBy: 3}},
		"late-to-the-end":   {"1", s3test.Plan{Fault: s3test.Late, LateBy: 1 << 30, Writes: true}}, // it makes no difference how late a read is
		"hanging":           {"1", s3test.Plan{Fault: s3test.Hanging}},
		"killed":            {"1", s3test.Plan{Fault: s3test.Last, Writes: true}}, // after each write, which leaves the same as before the next
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("AWS_MAX_ATTEMPTS", c.attempts)
			requests := all
			if c.plan.Writes {
				requests = writes
			}
			var running sync.WaitGroup
			slots := make(chan struct{}, 16) // the exports mostly wait
			for at := range sample.Below(requests) {
				plan := c.plan
				plan.At = at + 1
				slots <- struct{}{}
				running.Go(func() {
					defer func() { <-slots }()
					r.run(t, fmt.Sprintf("%s-%d", name, at), plan)
				})
			}
			running.Wait()
		})
	}
}

// An export succeeds on versitygw, which checks signatures and conditions as S3 does.
func TestExportToVersitygw(t *testing.T) {
	long.Needs(t, "versitygw")
	server := s3test.Versity(t)
	if err := server.MakeBucket("lake"); err != nil {
		t.Fatal(err)
	}
	s3test.Use(t, server.URL)
	shards, l, records := laketest.StartShards(t, 1), openLake(t, "s3://lake/history"), laketest.Day(t, 2, 2000)
	shards.Store(t, records)
	if through, err := newExporter(shards, l).Once(t.Context()); err != nil || through != uint64(len(records)) {
		t.Fatalf("complete up to %d of %d: %v", through, len(records), err)
	}
	checkContent(t, l, records)
}
