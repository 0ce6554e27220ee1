package fire

import (
	"context"
	"hash/crc32"
	"sync"
	"time"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// lake holds the first records of each instrument, copied before they are trimmed.
type lake struct {
	mu      sync.Mutex
	content map[string][]byte
}

// put adds the records that the lake does not have yet.
func (l *lake) put(instrument string, content []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.content == nil {
		l.content = map[string][]byte{}
	}
	l.content[instrument] = append(l.content[instrument], content...)
}

// get returns the records from seq first to end − 1.
func (l *lake) get(instrument string, first, end uint64) []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.content[instrument][(first-1)*record.Size : (end-1)*record.Size]
}

// trimRecords repeatedly copies some of the leader's records to the lake and trims them.
func (k *client) trimRecords() {
	defer k.close()
	held := map[string]uint64{} // the last seq in the lake
	for k.pause(400 * time.Millisecond) {
		name := instruments[k.rng.IntN(len(instruments))]
		m := k.pick()
		content, err := k.scan(m, &storagepb.ScanRequest{Instrument: name, FromSeq: held[name] + 1})
		if err != nil {
			k.follow(m, refusalOf(err))
			continue
		}
		n := k.rng.IntN(len(content)/record.Size + 1)
		k.c.lake.put(name, content[:n*record.Size])
		held[name] += uint64(n)
		if held[name] == 0 {
			continue
		}
		trim := &storagepb.StreamTrim{
			Instrument: name, ThroughSeq: held[name], Where: "the test's memory",
			Chain: crc32.Checksum(k.c.lake.get(name, 1, held[name]+1), record.Castagnoli),
		}
		if !k.until(func(ctx context.Context, m *member) error {
			_, err := k.admin(m).Trim(ctx, &storagepb.TrimRequest{Streams: []*storagepb.StreamTrim{trim}})
			if r := refusalOf(err); r != nil && !rpcerr.Retryable(r.Code) {
				k.c.find(err)
			}
			return err
		}) {
			return
		}
		k.c.count("trims")
	}
}
