package fapi

import (
	"math"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
)

// countdownName keeps the countdowns of this API apart from those of FIX sessions. All gateways use the same one.
const countdownName = "futures API"

// countdown starts, renews or stops the countdown after which an account's orders in an instrument are cancelled. It
// runs in the exchange, so it outlives this gateway.
func (s *Server) countdown(r *request) (any, error) {
	in, err := s.instrument(r, r.Values["symbol"])
	if err != nil {
		return nil, err
	}
	if _, err := r.Text("countdownTime"); err != nil {
		return nil, err
	}
	millis, err := r.Integer("countdownTime", 0, math.MaxUint32, 0)
	if err != nil {
		return nil, err
	}
	ask := &pb.CancelAfterRequest{Account: r.holder.Account, Instrument: in.Name, Name: countdownName, TimeoutMillis: uint32(millis)}
	err = r.retry(func() error {
		got, err := pb.NewCountdownsClient(s.options.Exchange).CancelAfter(r, ask)
		if err == nil && !got.Durable {
			return status.Error(codes.Unavailable, "the countdown is set, but not stored yet")
		}
		return err
	})
	return object{"symbol": in.Name, "countdownTime": decimalInt(millis)}, err
}
