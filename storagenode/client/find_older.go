package client

// This file has what Find does about members of v0.8, which know fewer queries.

import (
	"errors"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/finding"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

var errOlderMember = errors.New("a member is of an earlier release, which does not know this lookup: it works once the storage nodes are upgraded")

// fromAnyRelease corrects or refuses the result of a valid query, if the member has not understood all of it.
func fromAnyRelease(q *storagepb.FindQuery, answer *storagepb.FindResponse, err error) (*storagepb.FindResponse, error) {
	switch {
	case err != nil && q.Sought > finding.Rejections && errors.Is(typed(err), rpcerr.ErrInvalid):
		return nil, errOlderMember
	case err != nil, answer.KnowsRanges:
		return answer, err
	case q.OldestFirst:
		return nil, errOlderMember
	}
	times := finding.TimesOf(q)
	return answer, errors.Join(keepTimes(answer.Streams, times), keepTimes(answer.Journal, times))
}

// keepTimes drops the events of other times. The floor stays right.
func keepTimes(part *storagepb.Findings, times finding.Times) error {
	if part == nil || times == finding.Always {
		return nil
	}
	events, err := part.Events.Split()
	kept := new(storagepb.EventRecords)
	for _, rs := range events {
		if times.Has(rs[0].Time) {
			kept.Records, kept.Sizes = append(kept.Records, record.SliceBytes(rs)...), append(kept.Sizes, uint32(len(rs)))
		}
	}
	part.Events = kept
	return err
}
