package journal

import (
	"maps"
	"sort"
	"sync"

	"github.com/countinghouse/countinghouse/record"
)

const (
	// feedRecords is how many records a Feed keeps besides the newest commit: 8 MiB.
	feedRecords = 1 << 16
	// neededRecords replaces it while a Sender has not read them. A Sender that has to read the journal gets slower, and
	// under load stays behind.
	neededRecords = 4 * feedRecords
)

// Feed tells the Senders how far the journal is durable. It keeps the newest records, so that only a Sender that has
// fallen behind reads the journal. The zero value is ready, and safe for concurrent use.
type Feed struct {
	mu       sync.Mutex
	end      uint64
	commits  [][]record.Record // consecutive, up to end
	records  int
	lastSeqs map[record.Symbol]uint64
	metSince uint64            // lastSeqs counts all records after it, up to end
	waiting  map[string]waiter // by shard

	older older
}

type waiter struct {
	position uint64
	reached  chan struct{}
}

// after returns the journal's end, and some of the records after a position if the Feed has them.
func (f *Feed) after(position uint64) (rs []record.Record, end uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if i := sort.Search(len(f.commits), func(i int) bool { return f.commits[i][0].GlobalSeq > position+1 }); i > 0 && position < f.end {
		rs = f.commits[i-1]
		rs = rs[position+1-rs[0].GlobalSeq:]
	}
	return rs, f.end
}

// reaches returns a channel that is closed once the end has reached a position. It replaces the shard's last one.
func (f *Feed) reaches(shard string, position uint64) <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	w := waiter{position, make(chan struct{})}
	if f.end >= position {
		close(w.reached)
		return w.reached
	}
	if f.waiting == nil {
		f.waiting = make(map[string]waiter)
	}
	f.waiting[shard] = w
	return w.reached
}

func (f *Feed) add(rs []record.Record) {
	readByAll := f.older.slowest()
	f.mu.Lock()
	defer f.mu.Unlock()
	for f.records > feedRecords {
		oldest := f.commits[0]
		isNeeded := oldest[len(oldest)-1].GlobalSeq > readByAll
		if isNeeded && f.records <= neededRecords {
			break
		}
		f.records -= len(oldest)
		f.commits[0], f.commits = nil, f.commits[1:]
	}
	f.commits, f.records = append(f.commits, rs), f.records+len(rs)
	for i := range rs {
		if i+1 == len(rs) || rs[i+1].Instrument != rs[i].Instrument {
			f.noteLocked(&rs[i])
		}
	}
	f.moveEnd(rs[len(rs)-1].GlobalSeq)
}

// skipTo moves the end without the records. The records after notedSince were given to note.
func (f *Feed) skipTo(end, notedSince uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if notedSince != f.end {
		f.metSince = notedSince
	}
	if end != f.end {
		f.commits, f.records = nil, 0
		f.moveEnd(end)
	}
}

func (f *Feed) moveEnd(end uint64) {
	f.end = end
	for shard, w := range f.waiting {
		if end >= w.position {
			close(w.reached)
			delete(f.waiting, shard)
		}
	}
}

func (f *Feed) note(r *record.Record) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.noteLocked(r)
}

func (f *Feed) noteLocked(r *record.Record) {
	if f.lastSeqs == nil {
		f.lastSeqs = make(map[record.Symbol]uint64)
	}
	f.lastSeqs[r.Instrument] = r.Seq
}

// metThrough returns how far LastSeqs counts all records after a position.
func (f *Feed) metThrough(after uint64) uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	if after < f.metSince {
		return after
	}
	return max(after, f.end)
}

// LastSeqs returns the last durable seq of each stream that the Writer has met.
func (f *Feed) LastSeqs() map[record.Symbol]uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	last := make(map[record.Symbol]uint64, len(f.lastSeqs))
	maps.Copy(last, f.lastSeqs)
	return last
}
