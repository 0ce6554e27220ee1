package fapi

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/finding"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

const (
	// eventsMax bounds the events that are read through one stream.
	eventsMax = 1_000_000
	// firstPage is how many events a search asks for at first, unless it knows better.
	firstPage = 32
)

var errTooMany = fmt.Errorf("more than %d records would have to be searched", eventsMax)

// stream is an instrument's events in the shards, for the searches of one call. It is safe for concurrent use.
type stream struct {
	storage *client.Client
	symbol  record.Symbol
	read    atomic.Int64
	mayLack atomic.Bool // a search may have missed trimmed events
}

// history opens a stream.
func (s *Server) history(name string) (*stream, error) {
	if s.options.Storage == nil {
		return nil, errNoStorage
	}
	symbol, err := record.InstrumentSymbol(name)
	return &stream{storage: s.options.Storage, symbol: symbol}, err
}

// query asks for the stream's events with an id, the oldest first.
func (s *stream) query(sought finding.Sought, id uint64) *storagepb.FindQuery {
	return &storagepb.FindQuery{Sought: sought, Id: id, Instrument: s.symbol.String(), Limit: firstPage, OldestFirst: true, IsExchange: true}
}

// walk is client.Client.Walk.
func (s *stream) walk(ctx context.Context, q *storagepb.FindQuery, yield func(client.Event) error) error {
	mayLack, err := s.storage.Walk(ctx, q, func(e client.Event) error {
		if s.read.Add(1) > eventsMax {
			return errTooMany
		}
		return yield(e)
	})
	if mayLack {
		s.mayLack.Store(true)
	}
	return err
}

// records is walk for each event's own record.
func (s *stream) records(ctx context.Context, q *storagepb.FindQuery, yield func(*record.Record) error) error {
	return s.walk(ctx, q, func(e client.Event) error { return yield(&e.Records[0]) })
}
