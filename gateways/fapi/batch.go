package fapi

import (
	"strconv"
	"strings"

	"github.com/countinghouse/countinghouse/gateways/fapi/errcode"
	"github.com/countinghouse/countinghouse/gateways/fapi/params"
)

// batchMax bounds the orders of a call.
const batchMax = 10

// batch calls do with each set of parameters in turn. An error becomes that element's result, and does not stop the
// rest.
func (r *request) batch(all []params.Values, do func(*request) (any, error)) (any, error) {
	if len(all) > batchMax {
		return nil, errcode.Fail(errcode.Invalid, "%d orders: send at most %d in a call", len(all), batchMax)
	}
	out := make([]any, len(all))
	for i := range all {
		one := *r
		one.Values, one.signed = all[i], r.signed+"#"+strconv.Itoa(i)
		answer, err := do(&one)
		r.late = one.late
		if out[i] = answer; err != nil {
			out[i] = errcode.Of(err)
		}
	}
	return out, nil
}

func (s *Server) submitBatch(r *request) (any, error) { return r.eachOrder(submitKnown, s.submit) }
func (s *Server) amendBatch(r *request) (any, error)  { return r.eachOrder(amendKnown, s.amend) }

// eachOrder calls do with each element of batchOrders. known lists their parameters.
func (r *request) eachOrder(known string, do func(*request) (any, error)) (any, error) {
	all, err := r.Objects("batchOrders")
	if err != nil {
		return nil, err
	}
	return r.batch(all, func(one *request) (any, error) {
		if err := one.only(strings.Fields(known)); err != nil {
			return nil, err
		}
		return do(one)
	})
}

func (s *Server) cancelBatch(r *request) (any, error) {
	ids, err := r.List("orderIdList", "orderidlist")
	if err != nil {
		return nil, err
	}
	clientIDs, err := r.List("origClientOrderIdList", "origclientorderidlist")
	if err != nil {
		return nil, err
	}
	name, found := "orderId", ids
	switch {
	case len(ids) > 0 && len(clientIDs) > 0:
		return nil, errcode.Fail(errcode.NotNeeded, "orderIdList, origClientOrderIdList: send only one of them")
	case len(clientIDs) > 0:
		name, found = "origClientOrderId", clientIDs
	case len(ids) == 0:
		return nil, errcode.Fail(errcode.Missing, "orderIdList, origClientOrderIdList: one of them is required")
	}
	all := make([]params.Values, len(found))
	for i := range found {
		all[i] = params.Values{"symbol": r.Values["symbol"], name: found[i]}
	}
	return r.batch(all, s.cancel)
}
