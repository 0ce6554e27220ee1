package server

import (
	"cmp"
	"context"

	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/exchange/risk"
)

// A moneyCall is an operator's call that moves money. People pay out on its answer, so it succeeds only once the journal
// has its records.
type moneyCall struct {
	*backendState // runs the call and confirms it: a later backend may give the same numbers to other records
}

// beginMoneyCall takes one of the administrators' slots for waiting, until the caller calls end.
func (s *Server) beginMoneyCall() (_ moneyCall, end func(), _ error) {
	end = func() { s.actWaits.Add(-1) }
	if s.actWaits.Add(1) > int64(s.options.DurableWaitsMax) {
		end()
		return moneyCall{}, nil, statusOf(risk.Overloaded, "")
	}
	return moneyCall{s.x.Load()}, end, nil
}

// confirm waits until a record is durable. 0 stands for the last one.
func (c moneyCall) confirm(ctx context.Context, globalSeq uint64) error {
	journal, isActive := c.backend.(interface {
		WaitDurable(context.Context, uint64) error
	})
	if !isActive {
		return uncertain("this exchange is not active")
	}
	err := journal.WaitDurable(ctx, cmp.Or(globalSeq, published(c.backend)))
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return status.FromContextError(ctx.Err()).Err()
	}
	return uncertain(whyNotDurable(err))
}
