package outbox

import (
	"sync"
	"testing"
	"time"
)

// Grown misses no record, whenever it is published relative to the start of the wait. Each record is published only after the
// previous one was seen, so a missed wake-up can not be hidden by the next.
func TestGrownTellsOfEveryRecord(t *testing.T) {
	w := open(t, t.TempDir()+"/outbox", Options{Cluster: "test", SegmentRecords: 1024, BootID: testBoot})
	seen := make([]chan uint64, 3)
	var waiting sync.WaitGroup
	const records = 500
	for i := range seen {
		seen[i] = make(chan uint64, 1)
		waiting.Go(func() {
			for at := uint64(0); at < records; {
				<-w.Grown(at)
				if now := w.Published(); now > at {
					at = now
					seen[i] <- now
				}
			}
		})
	}
	for n := uint64(1); n <= records; n++ {
		if n%4 == 0 {
			time.Sleep(time.Duration(n%100) * 10 * time.Microsecond) // at most 1 ms, as long as a bell takes to settle
		}
		publish(t, w, 1)
		for i, c := range seen {
			select {
			case got := <-c:
				if got != n {
					t.Fatalf("waiter %d saw record %d, expected %d", i, got, n)
				}
			case <-time.After(20 * time.Second):
				t.Fatalf("waiter %d did not hear of record %d", i, n)
			}
		}
	}
	waiting.Wait()
}

func TestGrownStaysOpenWithoutARecord(t *testing.T) {
	w := open(t, t.TempDir()+"/outbox", Options{Cluster: "test", SegmentRecords: 1024, BootID: testBoot})
	publish(t, w, 1)
	select {
	case <-w.Grown(0):
	default:
		t.Error("there is a record after 0, and the channel is open")
	}
	grown := w.Grown(1)
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	closed := func(c <-chan struct{}) bool {
		select {
		case <-c:
			return true
		case <-time.After(5 * time.Millisecond):
			return false
		}
	}
	// The writer's own goroutines may have waited for record 1. They share the channel, so it may close early, but only once.
	if closed(grown) && closed(w.Grown(1)) {
		t.Error("the channel was closed without a record")
	}
}
