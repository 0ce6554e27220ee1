package sites

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// MessageRecords is the most records that Read yields at once: 512 KiB.
const MessageRecords = 4096

var errRenamed = status.Error(codes.Aborted, "the history has another name now")

// Read is Sites.Read. The records are valid during the call of yield.
func (d *Driver) Read(ctx context.Context, after uint64, name lineage.Name, yield func([]record.Record) error) error {
	own, err := d.look(ctx)
	if err != nil {
		return refuse("this site's storage does not answer: %v", err)
	}
	if name == "" || own.GetIdentity().Name() != name {
		return errRenamed
	}
	send := func(rs []record.Record) error {
		after = rs[len(rs)-1].GlobalSeq
		return yield(rs)
	}
	for {
		err := d.readStorage(ctx, after, name, send)
		if !errors.Is(err, rpcerr.ErrTrimmed) {
			return err
		}
		before := after
		if d.Lake == nil {
			return status.Errorf(codes.OutOfRange, "%v: name the exporter here with --exporter, or restore the replica's shards from that lake", err)
		}
		if err := d.Lake.Read(ctx, after, name, send); err != nil || after == before {
			return status.Errorf(codes.OutOfRange, "the records after %d are trimmed, and the exporter at %s does not send them: %v", after, d.Lake.Address, err)
		}
	}
}

func (d *Driver) readStorage(ctx context.Context, after uint64, name lineage.Name, send func([]record.Record) error) error {
	var gathered []record.Record
	f := history.Source{Shards: d.Storage().Shards, Host: d.Host}.Follow(after)
	f.Expect(name)
	f.Flush = func() error {
		switch rs := gathered; {
		case f.History() != name:
			return errRenamed
		case len(rs) > 0:
			gathered = rs[:0]
			return send(rs)
		}
		return nil
	}
	return f.Tail(ctx, func(t history.Transactions) error {
		for _, r := range t.Records {
			if gathered = append(gathered, *r); len(gathered) == MessageRecords {
				if err := f.Flush(); err != nil {
					return err
				}
			}
		}
		return nil
	})
}
