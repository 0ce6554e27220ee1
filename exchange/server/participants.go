package server

import (
	"context"

	"google.golang.org/grpc/metadata"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/record"
)

// participantKey carries the trader's participant in a forwarded call. It is trusted only from an exchange.
const participantKey = "countinghouse-participant"

// caller identifies on whose behalf a call is made.
type caller struct {
	trader      bool // a trader may use only its participant's accounts
	participant string
}

// callerOf returns the caller. Without certificates everybody may use every account.
func callerOf(ctx context.Context) caller {
	id, ok := identity.FromContext(ctx)
	switch {
	case !ok:
		return caller{}
	case id.Role == identity.Trader:
		return caller{trader: true, participant: id.Participant}
	case id.Role == identity.Exchange:
		if of := metadata.ValueFromIncomingContext(ctx, participantKey); len(of) == 1 {
			return caller{trader: true, participant: of[0]}
		}
	}
	return caller{}
}

// attach adds the caller to a forwarded call.
func (c caller) attach(ctx context.Context) context.Context {
	if !c.trader {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, participantKey, c.participant)
}

// owns reports whether the caller may use an account. Anyone may use one that is not open: the
// exchange then answers that there is none.
func (s *Server) owns(c caller, account uint64) bool {
	if !c.trader {
		return true
	}
	of, open := s.x.Load().participantOf(account)
	return !open || of.String() == c.participant
}

// participantOf returns an account's owner, zero for none; open is false if the account is not open.
func (t *backendState) participantOf(account uint64) (of record.Symbol, open bool) {
	if known, ok := t.participants.Load(account); ok {
		return known.(record.Symbol), true
	}
	if of, open = t.backend.Router().Participant(account); open {
		t.participants.Store(account, of)
	}
	return of, open
}

// notYours refuses a query about another participant's account.
func (s *Server) notYours(ctx context.Context, account uint64) error {
	if s.owns(callerOf(ctx), account) {
		return nil
	}
	return statusOf(risk.NotYourAccount, "")
}

// own clears the fields of a drop copy event that belong to other participants. It returns false if nothing is left.
func (s *Server) own(c caller, e *pb.Execution) bool {
	switch {
	case !c.trader:
		return true
	case e.Order != nil:
		return s.owns(c, e.Order.Account)
	}
	maker, taker := s.owns(c, e.MakerAccount), s.owns(c, e.TakerAccount)
	if !maker {
		e.MakerAccount, e.MakerOrderId, e.MakerClientOrderId, e.MakerFee, e.MakerOffset = 0, 0, 0, 0, 0
	}
	if !taker {
		e.TakerAccount, e.TakerOrderId, e.TakerClientOrderId, e.TakerFee, e.TakerOffset = 0, 0, 0, 0, 0
	}
	return maker || taker
}
