package server

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/exchange/core"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/identity/author"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/recorderpb"
)

// act is who makes an administrative call, and why. The zero value records nothing.
type act struct {
	record.Act
	operator bool
}

// actOf returns the act of a call, or an error if its reason cannot be recorded.
func (*Server) actOf(ctx context.Context, reason string) (*act, error) {
	if err := author.CheckReason(reason); err != nil {
		return nil, invalid("reason", "%v", err)
	}
	by := &act{author.Of(ctx, isForwarded(ctx)), callerOf(ctx).operator}
	by.Reason = reason
	return by, nil
}

// entryActOf is actOf for order entry. It returns nil for a trader's own request. Without certificates, a caller may
// claim to be an operator.
func (s *Server) entryActOf(ctx context.Context, who caller, reason string, claims bool) (*act, error) {
	operator := who.operator || !who.trader && claims
	if !operator && (who.trader || reason == "") && !author.Attached(ctx) {
		return nil, nil
	}
	by, err := s.actOf(ctx, reason)
	if err == nil {
		by.operator = operator
	}
	return by, err
}

// sign returns a request whose transactions state the act.
func (by *act) sign(request func(int64, *core.Exchange) core.Receipt) func(int64, *core.Exchange) core.Receipt {
	return func(now int64, e *core.Exchange) (res core.Receipt) {
		e.As(&by.Act, by.operator, func() { res = request(now, e) })
		return res
	}
}

// orderAs runs a request of order entry as an act. res has the ids that an answer without an outcome repeats.
func (s *Server) orderAs(by *act, instrument record.Symbol, res core.Result, request func(int64, *core.Exchange) core.Result) core.Result {
	why := s.x.Router().In(instrument, func(now int64, e *core.Exchange) risk.Reason {
		e.As(&by.Act, by.operator, func() { res = request(now, e) })
		return res.Reason
	})
	if why != res.Reason {
		return core.Result{OrderID: res.OrderID, ClientOrderID: res.ClientOrderID, Reason: why}
	}
	return res
}

// finalMax is how long an administrative call waits for the journal. It outlasts the replacement of a leader that hangs,
// which takes up to three heartbeat timeouts, and is less than forwardWaitMax.
const finalMax = 4 * time.Second

// final reports whether a record becomes durable within finalMax. 0 stands for the last one: a call that has changed
// nothing may repeat one that is not durable yet. These waits have their own bound, so traders cannot use it up.
func (s *Server) final(ctx context.Context, globalSeq uint64) bool {
	t := s.x.Load()
	if x, knows := t.backend.(interface{ NeverStored() bool }); knows && x.NeverStored() {
		return false // there is no journal to wait for
	}
	return t.active && s.await(ctx, &s.actWaits, cmp.Or(globalSeq, published(t.backend)), finalMax)
}

// deeds are the administrative calls that write no record of their own.
var deeds = map[string]string{
	recorderpb.Pair_Handover_FullMethodName:       "asked for a handover",
	recorderpb.Takeover_AcceptLoss_FullMethodName: "asked to accept a loss",
	recorderpb.Sites_Switch_FullMethodName:        "asked for a switch to the other site",
}

// actUnary is an interceptor that records deeds. It also withholds an answer with not_durable if this exchange is no longer
// active, because the change may be undone already.
func (s *Server) actUnary(ctx context.Context, in any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	before, unwritten := s.x.Load(), (*record.Act)(nil)
	if deed := deeds[info.FullMethod]; deed != "" && before != nil {
		reason := ""
		if r, has := in.(interface{ GetReason() string }); has {
			reason = r.GetReason()
		}
		by, err := s.actOf(ctx, reason)
		if err != nil {
			return nil, err
		}
		if by.operator || reason != "" {
			before.backend.Config().Log.Info("an operator has "+deed, "author", by.Author, "credential", by.Credential, "via", by.Via, "reason", reason)
			if by.Reason = strings.TrimSuffix(deed+": "+reason, ": "); !s.note(&by.Act) {
				unwritten = &by.Act
			}
		}
	}
	out, err := next(ctx, in)
	if unwritten != nil {
		s.noteAfter(unwritten, err == nil && !before.active)
	}
	if before != nil && err == nil && isAdministrative(info.FullMethod) {
		before.noteAnswerToAll()
	}
	_, optional := in.(interface{ GetDurable() bool }) // such a call has its own rules
	if answer, waits := out.(interface{ GetNotDurable() bool }); waits && answer.GetNotDurable() && !optional && !s.stillActive(before) {
		return nil, uncertain("this exchange has ceased to be active before the journal confirmed the change")
	}
	return out, err
}

// isAdministrative reports whether a method changes the exchange's state, and is not one of the order entry.
func isAdministrative(method string) bool {
	isReadOnly := queries[method] || method == pb.Operations_PreviewSettlement_FullMethodName
	return slices.Contains(services, serviceOf(method)) && !isReadOnly && !takesOrders(method)
}

func (s *Server) stillActive(t *backendState) bool {
	return s.x.Load() == t && t.backend.Router().Takes()
}

// note writes an act alone, and reports whether it could.
func (s *Server) note(a *record.Act) bool {
	return s.x.Router().Control(func(now int64, e *core.Exchange) core.Receipt {
		return core.Receipt{GlobalSeq: e.Note(now, record.Symbol{}, a.Notes())}
	}).GlobalSeq != 0
}

// noteAfter writes an act whose call may have made this exchange active, and waits for the journal. A takeover is answered
// a moment before the server has the new backend.
func (s *Server) noteAfter(a *record.Act, tookOver bool) {
	ctx, cancel := context.WithTimeout(context.Background(), finalMax)
	defer cancel()
	for tookOver && !s.x.Load().active {
		tookOver = sleep.For(ctx, time.Millisecond)
	}
	if s.note(a) {
		s.final(ctx, 0)
	}
}
