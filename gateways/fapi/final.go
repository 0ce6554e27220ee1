package fapi

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fapi/errcode"
	"github.com/countinghouse/countinghouse/gateways/internal/final"
	"github.com/countinghouse/countinghouse/record"
)

// finalMax is how long an answer or an event waits for the journal. An election in its shard takes less, and ccxt gives
// up after twice as long.
const finalMax = 5 * time.Second

var (
	errNotFinal       = errcode.FailWith(http.StatusServiceUnavailable, errcode.Busy, "the last moments are not known to be stored yet: try again")
	errChangeNotFinal = errcode.FailWith(http.StatusServiceUnavailable, errcode.Unknown, "the request may have been executed, but is not stored yet: ask for the order")
)

func (s *Server) openFeed() *final.Feed {
	feed := final.Open(s.options.Storage, s.options.Log)
	context.AfterFunc(s.running, feed.Close)
	return feed
}

// reach waits until a stream is final up to seq. A gateway without storage can not tell, and does not wait.
func (s *Server) reach(ctx context.Context, stream string, seq uint64) error {
	symbol, err := record.InstrumentSymbol(stream)
	if err != nil || s.options.Storage == nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, s.finalWait)
	defer cancel()
	if s.feed().Reach(ctx, symbol, seq) != nil {
		return errNotFinal
	}
	return nil
}

// told returns an order for the answer to a query: final, and with its history.
func (s *Server) told(r *request, o *state) (*state, error) {
	if err := s.reach(r, o.In.Name, o.Seq); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(r, s.finalWait)
	defer cancel()
	return o, s.recall(ctx, r.holder.Account, o)
}

// toldChanged is told for the answer to a change. The change stands, so the answer does without a history that is late.
func (s *Server) toldChanged(r *request, o *state) error {
	if err := s.reach(r, o.In.Name, o.Seq); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r, recallMax)
	defer cancel()
	_ = s.recall(ctx, r.holder.Account, o)
	return nil
}

var errLost = errors.New("an event was never stored")

// confirm waits until the record of an event is final, and returns it: nil without storage.
func (s *Server) confirm(ctx context.Context, e *pb.Execution) (*record.Record, error) {
	symbol, err := record.InstrumentSymbol(e.Instrument)
	if err != nil || s.options.Storage == nil {
		return nil, err
	}
	if e.Seq == 0 { // dropped from a full outbox
		return nil, errLost
	}
	ctx, cancel := context.WithTimeout(ctx, s.finalWait)
	defer cancel()
	switch r, err := s.feed().Await(ctx, symbol, e.Seq); {
	case err != nil:
		return nil, fmt.Errorf("an event is not stored after %v", s.finalWait)
	case r.Time != e.Time: // the next exchange has used the number again
		return nil, errLost
	default:
		return &r, nil
	}
}

// durably sends a request to the exchange, and returns a rejection or a durable answer. Once a part of a batch was not
// stored in time, the others are sent without a wait, so that all of them reach the exchange.
func (s *Server) durably(r *request, send func(ctx context.Context, durable bool) (*pb.OrderResponse, error)) (*pb.OrderResponse, error) {
	ctx, cancel := context.WithTimeout(r, s.finalWait)
	defer cancel()
	got, err := send(ctx, !r.late)
	if status.Code(err) == codes.DeadlineExceeded || err == nil && got.RejectReason == "" && !got.Durable {
		r.late = true
		return nil, errChangeNotFinal
	}
	if got.GetDurable() {
		s.durable.Store(got.GlobalSeq)
	}
	return got, err
}

// reachNow waits until all that the exchange has done in an instrument is final. For an empty name, it waits for the
// instruments in which the account has had orders: others may be quiet, and in a shard that is down.
func (t *trader) reachNow(ctx context.Context, name string) error {
	if t.options.Storage == nil {
		return nil
	}
	known, err := t.listed.Current(ctx)
	if err != nil {
		return err
	}
	wanted := []string{name}
	if name == "" {
		t.mu.Lock()
		wanted = slices.Collect(maps.Keys(t.entered))
		t.mu.Unlock()
	}
	for _, name := range wanted {
		if in := known.Find(name); in != nil {
			if err := t.reach(ctx, in.Name, in.LastSeq); err != nil {
				return err
			}
		}
	}
	return nil
}

// notRead returns the failure of a query whose records could not be read in time.
func notRead(why error) error {
	return errcode.FailWith(http.StatusServiceUnavailable, errcode.Busy, "try again: %v", why)
}
