package feed

// This file gives writers and gateways what they need of trimmed records.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/feed/lakepb"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/catalog"
	"github.com/countinghouse/countinghouse/storagenode/finding"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// IDsInLake yields the ids with a text between two positions, in parts. Each part has the position after which a new call may go on.
func (s Source) IDsInLake(ctx context.Context, after, through uint64, yield func(ids []catalog.ID, through uint64) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	return s.callLake(ctx, func(ctx context.Context, lake lakepb.LakeClient, name *lakepb.LakeName) error {
		parts, err := lake.Texts(ctx, &lakepb.TextsRequest{Lake: name, After: after, Through: through})
		if err != nil {
			return err
		}
		for after < through {
			part, err := parts.Recv()
			if err != nil {
				return err
			}
			if len(part.Numbers) != len(part.Kinds) || len(part.Texts) != len(part.Kinds) {
				return errors.New("its lists of ids differ in length")
			}
			ids := make([]catalog.ID, len(part.Kinds))
			for i, kind := range part.Kinds {
				ids[i] = catalog.ID{Kind: catalog.IDKind(kind), Number: part.Numbers[i], Text: part.Texts[i]}
			}
			if err := yield(ids, part.Through); err != nil {
				return err
			}
			after = part.Through
		}
		return nil
	})
}

// orderRecordsMax bounds the records of one order that are read from the lake: 16 MiB.
const orderRecordsMax = 1 << 17

// OrderInLake returns the lake's records of an order of our exchange, the oldest first.
func (s Source) OrderInLake(ctx context.Context, instrument record.Symbol, id uint64) (all []record.Record, _ error) {
	query := &storagepb.FindQuery{Sought: finding.Order, Id: id, Instrument: instrument.String(), Limit: finding.LimitMax, IsExchange: true}
	for query.Before != 1 {
		h, err := s.findOnceInLake(ctx, query)
		if err != nil {
			return nil, err
		}
		all, query.Before = append(all, slices.Concat(h.events...)...), h.floor+1
		if len(all) > orderRecordsMax {
			return nil, fmt.Errorf("order %d has more than %d records", id, orderRecordsMax)
		}
	}
	all = slices.DeleteFunc(all, func(r record.Record) bool {
		return r.Instrument != instrument || !r.HasID(record.ID{Kind: record.OrderID, Value: id})
	})
	slices.SortFunc(all, func(a, b record.Record) int { return cmp.Compare(a.Seq, b.Seq) })
	return slices.CompactFunc(all, func(a, b record.Record) bool { return a.Seq == b.Seq }), nil
}

func (s Source) findOnceInLake(ctx context.Context, query *storagepb.FindQuery) (*hits, error) {
	encoded, err := proto.Marshal(query)
	if err != nil {
		return nil, err
	}
	found := new(storagepb.Findings)
	err = s.callLake(ctx, func(ctx context.Context, lake lakepb.LakeClient, name *lakepb.LakeName) error {
		answer, err := lake.Find(ctx, &lakepb.FindRequest{Lake: name, Query: encoded})
		if err != nil {
			return err
		}
		return proto.Unmarshal(answer.Findings, found)
	})
	if err != nil {
		return nil, err
	}
	return hitsOf(found)
}
