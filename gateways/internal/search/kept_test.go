package search

import (
	"context"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// trimmedShard is a stream of account 1 whose first record is trimmed.
type trimmedShard struct {
	Storage
	times []time.Duration // of the records, since 1970
}

func (s trimmedShard) refusal() error {
	return &rpcerr.Error{Code: storagepb.Code_CODE_TRIMMED, FirstSeq: 2, LastSeq: uint64(len(s.times))}
}

func (s trimmedShard) Scan(_ context.Context, _ record.Symbol, r client.Range, _ client.Replica, yield client.Yield) error {
	switch {
	case r.FromSeq != 0:
		return yield([]record.Record{{Header: record.Header{Time: int64(s.times[r.FromSeq-1])}}})
	case r.FromTime <= int64(s.times[0]):
		return s.refusal()
	}
	return nil
}

func (s trimmedShard) Get(_ context.Context, _ record.Symbol, by client.ByID, _ client.Replica, _ client.Yield) error {
	if by.Account == 1 {
		return s.refusal()
	}
	return nil
}

func TestKeptFromIsTheFirstMillisecondAfterTheTrim(t *testing.T) {
	const milli, half = time.Millisecond, time.Millisecond / 2
	for _, c := range []struct {
		name       string
		times      []time.Duration
		account    uint64
		from, want time.Duration
	}{
		{"the next record is much later", []time.Duration{7*milli + half, time.Hour}, 1, 0, 8 * milli},
		{"it is in the next millisecond", []time.Duration{7*milli + half, 8*milli + half}, 1, 0, 8 * milli},
		{"it is in the same millisecond", []time.Duration{7 * milli, 7*milli + half}, 1, 7 * milli, 8 * milli},
		{"all records are trimmed", []time.Duration{7 * milli}, 1, -time.Hour, 8 * milli},
		{"the time is after the trim", []time.Duration{7 * milli, time.Hour}, 1, 7*milli + 1, 0},
		{"the account has no trimmed records", []time.Duration{7 * milli, time.Hour}, 2, 0, 0},
	} {
		got, err := KeptFrom(t.Context(), trimmedShard{times: c.times}, "A", Filter{Account: c.account}, int64(c.from))
		if err != nil || got != int64(c.want) {
			t.Errorf("%s: %v, %v; want %v", c.name, time.Duration(got), err, c.want)
		}
	}
}
