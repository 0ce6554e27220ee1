package storagenode_test

import (
	"fmt"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/replica"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// BenchmarkAppend sends batches of 1000 records on one stream to a shard whose members
// share this process and one disk. records/s counts what was acknowledged as durable on a
// quorum.
func BenchmarkAppend(b *testing.B) {
	for name, n := range map[string]int{"1 replica": 1, "3 replicas": 3} {
		b.Run(name, func(b *testing.B) { benchmarkAppendTo(b, newCluster(b, n, forBenchmark)) })
	}
}

// BenchmarkCommit sends one batch at a time to a shard of three members that share this process and one disk. One operation is a
// batch's round trip to the disks of a quorum.
func BenchmarkCommit(b *testing.B) {
	for _, size := range []int{1, 100, 1000} {
		b.Run(fmt.Sprintf("%d records", size), func(b *testing.B) {
			c := newCluster(b, 3, forBenchmark)
			leader := c.leader()
			open(b, leader, "A", 1)
			stream, err := leader.ingest().Append(testContext(b))
			if err != nil {
				b.Fatal(err)
			}
			var seq uint64 = 1
			for b.Loop() {
				if err := stream.Send(&storagepb.AppendRequest{Batch: batch(b, "A", 1, seq, size)}); err != nil {
					b.Fatal(err)
				}
				if r, err := stream.Recv(); err != nil || r.Error != nil {
					b.Fatal(r, err)
				}
				seq += uint64(size)
			}
		})
	}
}

// BenchmarkAppendTLS is BenchmarkAppend with three replicas, with and without TLS on all
// connections.
func BenchmarkAppendTLS(b *testing.B) {
	b.Run("plain", func(b *testing.B) {
		benchmarkAppendTo(b, newCluster(b, 3, forBenchmark))
	})
	b.Run("tls", func(b *testing.B) {
		c, _ := newClusterTLS(b, 3, forBenchmark)
		benchmarkAppendTo(b, c)
	})
}

func forBenchmark(cfg *replica.Config) {
	cfg.WAL.SegmentBytes, cfg.Store.MemtableBytesMax = 64<<20, 64<<20
	// Leadership must not change when the machine is busy.
	cfg.HeartbeatTimeout, cfg.LeaderLease = 5*time.Second, 0
}

func benchmarkAppendTo(b *testing.B, c *cluster) {
	const size = 1000
	leader := c.leader()
	open(b, leader, "A", 1)
	stream, err := leader.ingest().Append(testContext(b))
	if err != nil {
		b.Fatal(err)
	}
	batches := make([][]byte, b.N)
	for i := range batches {
		batches[i] = batch(b, "A", 1, uint64(i)*size+1, size)
	}
	b.SetBytes(size * record.Size)
	b.ResetTimer()
	cpu := cpuTime(b)
	go func() {
		for _, batch := range batches {
			if stream.Send(&storagepb.AppendRequest{Batch: batch}) != nil {
				return
			}
		}
	}()
	for range b.N {
		r, err := stream.Recv()
		if err != nil || r.Error != nil {
			b.Fatal(r, err)
		}
	}
	b.StopTimer()
	b.ReportMetric(float64(b.N)*size/b.Elapsed().Seconds(), "records/s")
	// The time of all members and the client. Other work on the machine does not change
	// it.
	b.ReportMetric(float64(cpuTime(b)-cpu)/float64(b.N)/1000, "cpu-µs/op")
}

// cpuTime returns the processor time that this process has used.
func cpuTime(b *testing.B) time.Duration {
	b.Helper()
	var r syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &r); err != nil {
		b.Fatal(err)
	}
	return time.Duration(r.Utime.Nano() + r.Stime.Nano())
}

// BenchmarkScrub compares the durable throughput of a shard whose members scrub all the time with that of one whose
// members never do. The two take turns, each time as a new shard. One operation takes about 20 seconds.
func BenchmarkScrub(b *testing.B) {
	var rate [2]float64
	for b.Loop() {
		for _, on := range []int{0, 1, 1, 0} {
			rate[on] += durableRate(b, []time.Duration{-1, 200 * time.Millisecond}[on]) / 2
		}
	}
	b.ReportMetric(rate[0]/float64(b.N), "without-records/s")
	b.ReportMetric(rate[1]/float64(b.N), "with-records/s")
	b.ReportMetric(100*(1-rate[1]/rate[0]), "cost-%")
}

func durableRate(b *testing.B, scrubInterval time.Duration) float64 {
	const round = 200_000
	c := newCluster(b, 3, func(cfg *replica.Config) {
		forBenchmark(cfg)
		cfg.HeartbeatTimeout, cfg.ScrubInterval = time.Second, scrubInterval
	})
	leader := c.leader()
	write(b, leader, "B", 1, 5*round, 1000) // tables for the scrubber
	began, n := time.Now(), uint64(0)
	for ; time.Since(began) < 3*time.Second; n++ {
		write(b, leader, "A", n+1, round, 1000)
	}
	rate := float64(n*round) / time.Since(began).Seconds()
	for _, m := range c.members {
		m.stop()
	}
	os.RemoveAll(c.dir)
	return rate
}
