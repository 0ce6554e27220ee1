package past

import (
	"context"
	"errors"
	"time"

	"github.com/countinghouse/countinghouse/feed"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// lakePause is how long the lake's server is not asked after it has failed. Otherwise each report would wait for it.
const lakePause = 15 * time.Second

// WithoutLake returns a reader of the records that the shards have.
func (r *Reader) WithoutLake() *Reader {
	return &Reader{Storage: r.Storage, Live: r.Live, Recent: r.Recent}
}

// inLake returns the lake's records of an order. It has its own time limit, because a search takes longer than a shard's answer may.
func (r *Reader) inLake(ctx context.Context, instrument record.Symbol, id uint64) (_ []record.Record, isRead bool) {
	failed := r.lakeFailed.Load()
	isPaused := failed != nil && time.Since(*failed) < lakePause
	if r.Lake == nil || isPaused {
		return nil, false
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), historyMax)
	defer cancel()
	rs, err := feed.Source{Storage: r.Storage, Lake: r.Lake}.OrderInLake(ctx, instrument, id)
	if err != nil {
		r.lakeFailed.Store(new(time.Now()))
		r.Log.Error("the trimmed records of an order can not be read", "order", id, "error", err)
	}
	return rs, err == nil
}

// orderRecords yields the trimmed records of an order before those that its shard has.
type orderRecords struct {
	yield   func(*record.Record)
	trimmed func() (_ []record.Record, isRead bool)

	held     []record.Record // until the order's entry comes
	hasEntry bool
}

func (o *orderRecords) add(r *record.Record) {
	if o.hasEntry {
		o.yield(r)
		return
	}
	o.held = append(o.held, *r)
	if r.Type == record.TypeOrderInsert {
		o.hasEntry = true
		o.release()
	}
}

func (o *orderRecords) release() {
	for i := range o.held {
		o.yield(&o.held[i])
	}
	o.held = nil
}

// end takes the error of the shard's search, and returns that of the whole.
func (o *orderRecords) end(err error) error {
	defer o.release()
	if o.hasEntry || !errors.Is(err, rpcerr.ErrTrimmed) {
		return err
	}
	older, isRead := o.trimmed()
	if !isRead {
		return err
	}
	for i := range older {
		if len(o.held) == 0 || older[i].Seq < o.held[0].Seq {
			o.yield(&older[i])
		}
	}
	return nil
}
