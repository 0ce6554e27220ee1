package fix

import (
	"context"
	"maps"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fix/faults"
	"github.com/countinghouse/countinghouse/gateways/fix/sent"
	"github.com/countinghouse/countinghouse/gateways/listed"
)

// expect records a request that is about to be sent. refuse notifies the client if the request is lost in a failover.
func (a *account) expect(number uint64, instrument string, refuse func(*faults.Fault)) *sent.Request {
	return a.sent.Add(number, instrument, a.server.readTo(instrument), func() {
		refuse(&faults.Fault{Reason: "lost", Text: "the request was lost with the machine of an exchange, and had no effect: send it again"})
	})
}

// rejectLost rejects the requests that were lost in a failover.
func (s *Server) rejectLost(ctx context.Context) {
	s.records.mu.RLock()
	all, read, tailed := maps.Clone(s.records.accounts), maps.Clone(s.records.read), maps.Clone(s.records.tailed)
	s.records.mu.RUnlock()
	now := time.Now() // before the list is fetched, so that the list reflects every doubtful request
	current := sync.OnceValues(func() (*listed.Known, error) { return s.listed.Current(ctx) })
	for _, a := range all {
		certain, doubtful := a.sent.Lost(read, now)
		for _, r := range doubtful {
			// The exchange forgets old answers, so NotFound alone proves nothing. If a record may still come, the stream decides.
			known, err := current()
			if err != nil {
				break
			}
			if in := known.Find(r.Instrument); (in == nil || in.LastSeq >= r.Seq) && (tailed[r.Instrument] || in != nil && !in.Expired) {
				continue
			}
			_, err = s.entry.OrderStatus(ctx, &pb.OrderStatusRequest{Account: a.id, ClientOrderId: r.Number})
			if status.Code(err) == codes.NotFound && a.sent.Remove(r) { // otherwise it was sent again, or the outcome is unknown
				certain = append(certain, r)
			}
		}
		for _, r := range certain {
			a.unlearn(r.Number)
			r.Refuse()
		}
	}
}

// readTo returns the sequence number of the last record read from an instrument's stream.
func (s *Server) readTo(instrument string) uint64 {
	s.records.mu.RLock()
	defer s.records.mu.RUnlock()
	return s.records.read[instrument]
}
