package server

import (
	"bytes"
	"context"
	"fmt"

	"google.golang.org/grpc/metadata"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/identity/author"
	"github.com/countinghouse/countinghouse/record"
)

// participantKey carries the trader's participant in a forwarded call. It is trusted only from an exchange.
const participantKey = "countinghouse-participant"

// operatorKey marks a forwarded call of an operator.
const operatorKey = "countinghouse-operator"

// caller identifies on whose behalf a call is made.
type caller struct {
	trader      bool // a trader may use only its participant's accounts
	operator    bool // an operator may open no position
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
		return caller{operator: len(metadata.ValueFromIncomingContext(ctx, operatorKey)) > 0 || author.Attached(ctx)} // a gateway names only operators
	}
	return caller{operator: id.Role == identity.Operator}
}

// attach adds the caller to a forwarded call.
func (c caller) attach(ctx context.Context) context.Context {
	if c.operator {
		return metadata.AppendToOutgoingContext(ctx, operatorKey, "1")
	}
	if !c.trader {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, participantKey, c.participant)
}

// mayUse returns risk.OK if the caller may use an account. A trader is refused any account that is not open here: by the time
// the request runs, it may be another participant's. Only the active exchange knows that an account does not exist.
func (s *Server) mayUse(c caller, account uint64) risk.Reason {
	if !c.trader {
		return risk.OK
	}
	t := s.x.Load()
	switch of, open := t.participantOf(account); {
	case open && string(bytes.TrimRight(of[:], "\x00")) == c.participant: // of.String would allocate
		return risk.OK
	case open:
		return risk.NotYourAccount
	case t.active && t.backend.Router().Takes():
		return risk.UnknownAccount
	}
	return risk.Unavailable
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

// notYours returns an error unless the caller may use an account.
func (s *Server) notYours(ctx context.Context, account uint64) error {
	return statusOf(s.mayUse(callerOf(ctx), account), fmt.Sprintf("account: %d", account))
}

// own clears the fields of a drop copy event that belong to other participants. It returns false if nothing is left.
func (s *Server) own(c caller, e *pb.Execution) bool {
	switch {
	case !c.trader:
		return true
	case e.Order != nil:
		return s.mayUse(c, e.Order.Account) == risk.OK
	}
	maker, taker := s.mayUse(c, e.MakerAccount) == risk.OK, s.mayUse(c, e.TakerAccount) == risk.OK
	if !maker {
		e.MakerAccount, e.MakerOrderId, e.MakerClientOrderId, e.MakerFee, e.MakerOffset = 0, 0, 0, 0, 0
	}
	if !taker {
		e.TakerAccount, e.TakerOrderId, e.TakerClientOrderId, e.TakerFee, e.TakerOffset = 0, 0, 0, 0, 0
	}
	return maker || taker
}
