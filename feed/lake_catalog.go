package feed

// A cluster that has ended has no shards to read units and labels from. This file reads them from its lake. That also has the
// terms which trimming has taken from the exchange's shards.

import (
	"context"

	"github.com/countinghouse/countinghouse/feed/lakepb"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/catalog"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

// hasEnded reports whether only the lake is left of the source's cluster.
func (s Source) hasEnded() bool { return s.Storage == nil }

func (s Source) isOfImports() bool { return clusters.Cluster{Name: s.cluster}.IsForImports() }

func (s Source) describeInLake(ctx context.Context, req *lakepb.DescribeRequest) (rs []record.Record, _ error) {
	err := s.callLake(ctx, func(ctx context.Context, lake lakepb.LakeClient, name *lakepb.LakeName) error {
		req.Lake = name
		answer, err := lake.Describe(ctx, req)
		if err == nil {
			rs, err = record.View(answer.Records)
		}
		return err
	})
	return rs, err
}

func (s Source) streamInLake(ctx context.Context, stream record.Symbol) ([]record.Record, error) {
	return s.describeInLake(ctx, &lakepb.DescribeRequest{Subject: &lakepb.DescribeRequest_Stream{Stream: stream.String()}})
}

// accountsInLake returns the openings that begin the account stream, and its last one, which may be a sequence mark.
func (s Source) accountsInLake(ctx context.Context) (first []record.Record, last record.Record, err error) {
	first, err = s.streamInLake(ctx, accountStream)
	if len(first) > 0 {
		last = first[len(first)-1]
	}
	return first, last, err
}

func (s Source) shelf() catalog.Shelf {
	if s.hasEnded() {
		return lakeShelf{s}
	}
	return s.Storage
}

// lakeShelf is a catalog.Shelf that has the newest notes of each key.
type lakeShelf struct{ Source }

func (s lakeShelf) Get(ctx context.Context, _ record.Symbol, key client.ByID, _ client.Replica, yield client.Yield) error {
	rs, err := s.describeInLake(ctx, &lakepb.DescribeRequest{Subject: &lakepb.DescribeRequest_Key{Key: key.Account}})
	if err != nil {
		return err
	}
	return yield(rs)
}

// readInLake learns what the lake has of an instrument or an asset.
func (u *units) readInLake(ctx context.Context, name record.Symbol) error {
	if name == accountStream {
		return u.readCurrencyInLake(ctx)
	}
	if err := u.readListingInLake(ctx, name); err != nil || u.scales[name] != nil {
		return err
	}
	return u.readAssetInLake(ctx, name)
}

func (u *units) readCurrencyInLake(ctx context.Context) error {
	first, _, err := u.accountsInLake(ctx)
	for i := range first {
		u.learn(&first[i])
	}
	return err
}

func (u *units) readListingInLake(ctx context.Context, instrument record.Symbol) error {
	rs, err := u.streamInLake(ctx, instrument)
	if len(rs) == 0 {
		return err
	}
	listed := rs[0].InstrumentListed()
	u.scales[instrument] = &scale{tick: int64(listed.TickSize), decimals: listed.Decimals}
	for i := range rs {
		switch r := &rs[i]; {
		case r.Type == record.TypeOrderNamed:
			u.names.Learn(r)
		case r.Type == record.TypeTradingState && r.Seq == listed.Seq+1 && mayBePair(listed):
			u.learnPair(instrument, catalog.PairOf(r.TradingState()))
		}
	}
	return nil
}

func (u *units) readAssetInLake(ctx context.Context, name record.Symbol) error {
	rs, err := u.describeInLake(ctx, &lakepb.DescribeRequest{Subject: &lakepb.DescribeRequest_Asset{Asset: name.String()}})
	for i := range rs {
		u.learnPair(rs[i].Instrument, catalog.PairOf(rs[i].TradingState()))
	}
	return err
}
