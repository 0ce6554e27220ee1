package web

import (
	"net/http"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fapi"
)

// futures implements fapi.Access. Clients of that API have no certificate: each request carries a key and a signature.
type futures struct{ *Access }

// Market returns an error if the sender of a request may not see market data.
func (f futures) Market(r *http.Request) error {
	caller := callerOf(r.Context())
	if caller == nil && f.PublicMarket {
		return nil
	}
	return f.Check(caller, pb.MarketData_Book_FullMethodName)
}

// Holder returns the owner of a signing key, or nil.
func (f futures) Holder(key string) *fapi.Holder {
	if f.Keys == nil {
		return nil
	}
	h := f.Keys.find(key)
	if h == nil || h.Account == 0 {
		return nil
	}
	return &fapi.Holder{Name: h.Name, Account: h.Account, Secret: h.secret(key), Operator: h.author(key), May: func(method string) error { return f.Check(&h.ID, method) }}
}
