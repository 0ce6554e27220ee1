package fix

import (
	"fmt"
	"slices"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fix/session"
	"github.com/countinghouse/countinghouse/gateways/fix/wire"
)

// report answers the request with a message that is kept for resending.
func (r *request) report(kind string, b wire.Body) {
	r.trader.session.Report(kind, append(session.RouteBack(r.Message), b...))
}

// send answers the request with a message that is of use only on the present connection.
func (r *request) send(kind string, b wire.Body) {
	r.trader.session.Send(kind, append(session.RouteBack(r.Message), b...))
}

func requestKey(account, number uint64) string { return fmt.Sprintf("%d %d", account, number) }

// keepRoute has the reports of a request routed back to its origin. Call it before the request goes to the exchange.
func (r *request) keepRoute(account, number uint64) {
	if fields := session.RouteBack(r.Message); fields != nil && r.trader.session.KeepRoute(requestKey(account, number), fields) {
		r.route = requestKey(account, number)
	}
}

// settleRoute undoes keepRoute if the exchange's answer shows that no report will come.
func (r *request) settleRoute(got *pb.OrderResponse, repeated bool) {
	if r.route != "" && (!r.sent || repeated || got.GetRejectReason() != "") {
		r.trader.session.DropRoute(r.route)
	}
}

// routed puts an order's route before one of its reports.
func (t *trader) routed(o *state, b wire.Body) wire.Body {
	if !t.session.HasRoutes() {
		return b
	}
	return slices.Concat(t.session.Route(fmt.Sprintf("%s#%d", o.In.Name, o.ID), requestKey(o.Account, o.Name.Number), o.Done()), b)
}
