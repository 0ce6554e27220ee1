package storagenode

import (
	"slices"
	"sync"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/frame"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store"
)

const (
	// recentRecordsMax is how far a shard may be behind the journal for a lookup to succeed.
	recentRecordsMax = 1 << 18
	// recentSlack is how many records are added, at least, before old ones are dropped.
	recentSlack = 1 << 12
)

// recentRecords has the journal's newest transactions unpacked, so that each frame is unpacked once for all lookups. Only lookups
// fill it.
type recentRecords struct {
	mu      sync.Mutex
	origin  uint64          // of the journal that they are from
	start   uint64          // the global sequence number before records
	records []record.Record // only appended to, so readers need no lock
	decoder frame.Decoder
	next    uint64 // the seq of the next carrier; 0 if there is no decoder

	oldest uint64 // the lowest position that was asked for since the last drop
	dropAt int    // the number of records at which the next drop is due
}

// after returns the transactions that end after a position, which the journal must cover, at least up to the state's end.
func (c *recentRecords) after(shard *store.Shard, state *storagepb.JournalState, carriers frame.Carriers, position uint64) ([]record.Record, error) {
	if position == state.End {
		return nil, nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	hasPosition := c.start <= position && position <= c.decoder.After+recentSlack
	if c.next <= carriers.First || c.origin != state.Origin || !hasPosition {
		if err := c.begin(state, carriers, position); err != nil {
			return nil, err
		}
	}
	if c.next <= carriers.Last {
		if err := c.extend(shard, carriers.Last); err != nil {
			c.next = 0
			return nil, err
		}
	}
	c.oldest = min(c.oldest, position)
	if len(c.records) >= c.dropAt {
		kept := slices.Clone(c.from(c.oldest))
		c.start, c.records = c.decoder.After-uint64(len(kept)), kept
		c.oldest, c.dropAt = c.decoder.After, len(kept)+max(recentSlack, len(kept))
	}
	return c.from(position), nil
}

// from returns the records from the start of the transaction that has the record after a position.
func (c *recentRecords) from(position uint64) []record.Record {
	i := int(position - c.start)
	for i > 0 && c.records[i-1].Flags&record.FlagLast == 0 {
		i--
	}
	return c.records[i:len(c.records):len(c.records)]
}

func (c *recentRecords) begin(state *storagepb.JournalState, carriers frame.Carriers, position uint64) error {
	seq, err := carriers.Seek(position)
	if err != nil {
		return err
	}
	first, err := carriers.At(seq)
	if err != nil {
		return err
	}
	start := frame.EndOf(&first)
	c.origin, c.start, c.records, c.decoder, c.next = state.Origin, start, nil, frame.Decoder{After: start}, seq
	c.oldest, c.dropAt = position, recentSlack
	return nil
}

func (c *recentRecords) extend(shard *store.Shard, last uint64) error {
	it, err := shard.Scan(frame.Stream, store.ScanOptions{FromSeq: c.next, ToSeq: last})
	if err != nil {
		return retryTrimmed(err)
	}
	defer it.Close()
	for it.Next() {
		err := c.decoder.Add(it.Records(), func(rs []record.Record) error {
			c.records = append(c.records, rs...)
			return nil
		})
		if err != nil {
			return err
		}
	}
	c.next = last + 1
	return retryTrimmed(it.Err())
}
