package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/countinghouse/countinghouse/internal/task"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/ordered"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// sourceRecords is how many records a Reader takes from a Follower at once.
const sourceRecords = 1024

// Until returns the follower's records up to the end of a final transaction, merged with the extra sources. If some are
// missing, the Reader fails with ordered.ErrGap. The caller must close it, and not use the follower until then.
func (f *Follower) Until(ctx context.Context, through uint64, extra ...ordered.Source) *Reader {
	ctx, cancel := context.WithCancel(ctx)
	host := f.source.Host
	p := &pipe{host: host, chunks: make(chan []record.Record, 1), taken: make(chan struct{}, 1)}
	ended := host.Go(func() {
		p.err = f.send(ctx, through, func(rs []record.Record) error { return p.put(ctx, rs) })
		close(p.chunks)
	})
	return &Reader{Source: ordered.Merge(append(extra, p)...), close: func() {
		cancel()
		host.Join(ended)
	}}
}

func (f *Follower) send(ctx context.Context, through uint64, yield client.Yield) error {
	if f.through >= through {
		return nil
	}
	var chunk []record.Record
	done := errors.New("done")
	_, err := f.Read(ctx, func(t Transactions) error {
		for _, r := range t.Records {
			chunk = append(chunk, *r)
		}
		last := chunk[len(chunk)-1].GlobalSeq >= through
		if len(chunk) < sourceRecords && !last {
			return nil
		}
		if err := yield(chunk); err != nil {
			return err
		}
		if last {
			return done
		}
		chunk = make([]record.Record, 0, sourceRecords+sourceRecords/8)
		return nil
	})
	if errors.Is(err, done) {
		return nil
	}
	return cmp.Or(err, fmt.Errorf("the stored records end or have a gap after %d, before %d: %w: correct the shard map, or restore the shard's data", f.through, through, ordered.ErrGap))
}

// pipe takes records from a task to the merge. The task is at most one chunk ahead.
type pipe struct {
	host   task.Host
	chunks chan []record.Record // none is empty
	taken  chan struct{}        // answers each chunk
	chunk  []record.Record      // the rest of the current chunk
	err    error                // set before chunks is closed
}

func (p *pipe) put(ctx context.Context, rs []record.Record) error {
	if len(rs) > 0 && task.Send(ctx, p.host, p.chunks, rs) {
		p.host.Wait(ctx, task.Forever, p.taken)
	}
	return ctx.Err()
}

func (p *pipe) Next() (*record.Record, error) {
	if len(p.chunk) == 0 {
		if p.chunk, _ = task.Receive(context.Background(), p.host, task.Forever, p.chunks); p.chunk == nil {
			return nil, cmp.Or(p.err, io.EOF)
		}
		p.taken <- struct{}{}
	}
	r := &p.chunk[0]
	p.chunk = p.chunk[1:]
	return r, nil
}
