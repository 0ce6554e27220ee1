// Package exchangepb is the exchange's gRPC protocol; see exchange.proto.
package exchangepb

// Inconclusive reports whether the request's outcome is still unknown, so it must be sent again. Set retry if an earlier
// attempt may have been executed. A rate limit or overload rejection then proves nothing, because the exchange checks
// those limits before it deduplicates. r may be nil.
func (r *OrderResponse) Inconclusive(retry bool) bool {
	switch r.GetRejectReason() {
	case "unavailable", "uncertain":
		return true
	case "too-many-requests", "overloaded":
		return retry
	}
	return false
}

// TooOld reports whether the exchange has forgotten what became of an earlier attempt. That is no rejection of the
// request, and sending it again does not help: its outcome is in the account's records. r may be nil.
func (r *OrderResponse) TooOld() bool { return r.GetRejectReason() == "too-old" }

// HistoryTrailer is the trailer of an exchange's health check that has the name of its history.
const HistoryTrailer = "countinghouse-history"
