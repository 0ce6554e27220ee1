// Package exchangepb is the exchange's gRPC protocol; see exchange.proto.
package exchangepb

// Inconclusive reports whether the answer leaves open what became of the request, so that it must be sent again. retry
// says that an earlier attempt may have been executed: the exchange applies its limits before it looks for that one. r
// may be nil.
func (r *OrderResponse) Inconclusive(retry bool) bool {
	switch r.GetRejectReason() {
	case "unavailable", "uncertain":
		return true
	case "too-many-requests", "overloaded":
		return retry
	}
	return false
}
