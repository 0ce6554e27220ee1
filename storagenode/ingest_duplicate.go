package storagenode

import (
	"cmp"
	"strings"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store"
)

// confirmDuplicate returns the refusal duplicate only if the stream has exactly the request's records, because writers
// take it for an acknowledgement. The state machine compares only their numbers: it must not depend on reads.
func (i *ingest) confirmDuplicate(req *storagepb.AppendRequest, duplicate *rpcerr.Error) error {
	parse := record.ParseBatch
	if req.Packed {
		parse = record.UnpackBatch
	}
	batch, err := parse(req.Batch)
	if err != nil {
		return err
	}
	view, err := i.server.replica.Read(i.server.stopped, true) // this member has applied the refused entry
	if err != nil {
		return err
	}
	defer view.Release()
	it, err := view.Shard.Scan(batch.Instrument, store.ScanOptions{FromSeq: batch.FirstSeq, ToSeq: batch.LastSeq()})
	if err != nil {
		return err
	}
	defer it.Close()
	for stored := range it.All() {
		if sent := &batch.Records[stored.Seq-batch.FirstSeq]; *sent != *stored {
			e := rpcerr.New(storagepb.Code_CODE_INVALID, "instrument %s: seq %d is used by another record, with %s; continue from %d",
				batch.Instrument, stored.Seq, strings.Join(stored.Diff(sent), ", "), duplicate.ExpectedSeq)
			e.Instrument, e.LastSeq, e.Epoch, e.ExpectedSeq = duplicate.Instrument, duplicate.LastSeq, duplicate.Epoch, duplicate.ExpectedSeq
			return e
		}
	}
	return cmp.Or[error](it.Err(), duplicate)
}
