package fix

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/gateways/fix/faults"
	"github.com/countinghouse/countinghouse/gateways/fix/past"
	"github.com/countinghouse/countinghouse/gateways/fix/reports"
	"github.com/countinghouse/countinghouse/gateways/fix/session"
	"github.com/countinghouse/countinghouse/gateways/fix/tags"
	"github.com/countinghouse/countinghouse/gateways/fix/terms"
	"github.com/countinghouse/countinghouse/gateways/fix/wire"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/finding"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

const (
	// tradeReportsMax bounds the trades in an answer.
	tradeReportsMax = 10_000
)

// trades answers a TradeCaptureReportRequest with an account's trades in an instrument, from the records of its shard.
func (r *request) trades() error {
	id, which := r.Get(tags.TradeRequestID), r.Get(tags.TradeRequestType)
	if id == "" {
		return faults.Missing(tags.TradeRequestID, "TradeRequestID")
	}
	if which != "0" && which != "1" {
		return faults.Wrong(tags.TradeRequestType, "TradeRequestType", which, "0 or 1 (all that match)")
	}
	from, to, err := terms.Span(r.Message)
	if err != nil {
		return err
	}
	in, err := r.instrument()
	if err != nil {
		return err
	}
	a, err := r.account()
	if err != nil {
		return err
	}
	found, err := r.stored(a.id, in, from, to)
	if err == nil {
		err = r.checkKept(a.id, in, from) // after the search, which a trim may have overtaken
	}
	if err != nil {
		return err
	}
	b := r.tradesHead()
	b.Int(tags.TotNumTradeReports, int64(len(found)))
	b.Int(tags.TradeRequestResult, 0)
	b.Int(tags.TradeRequestStatus, 0)
	b.Add(tags.Symbol, in.Name)
	r.send("AQ", b)
	for i, body := range found {
		var head wire.Body
		head.Add(tags.TradeRequestID, id)
		head.Int(tags.TotNumTradeReports, int64(len(found)))
		head.Add(tags.LastRptRequested, map[bool]string{true: "Y", false: "N"}[i == len(found)-1])
		r.send("AE", append(head, body...))
	}
	return nil
}

// checkKept returns an error if some of an account's trades from a time on may have been trimmed. A zero time means all.
func (r *request) checkKept(account uint64, in *instrument, from time.Time) error {
	nanos := int64(0)
	if from.Unix() > 0 {
		nanos = from.UnixNano()
	}
	kept, err := r.keptFrom(in, &storagepb.FindQuery{Sought: finding.Fills, Id: account, Since: nanos})
	if kept == 0 {
		return err
	}
	earliest := session.Time(time.Unix(0, kept))
	return &faults.Fault{Tag: tags.TransactTime, Text: "TransactTime (60): give " + earliest + " or later: the lake has the earlier trades"}
}

// keptFrom is client.Client.KeptFrom in one instrument.
func (r *request) keptFrom(in *instrument, q *storagepb.FindQuery) (int64, error) {
	symbol, err := record.InstrumentSymbol(in.Name)
	if err != nil {
		return 0, err
	}
	q.Instrument = symbol.String()
	return r.trader.server.options.Storage.KeptFrom(r, q)
}

func (r *request) tradesHead() wire.Body {
	var b wire.Body
	b.Add(tags.TradeRequestID, r.Get(tags.TradeRequestID))
	b.Add(tags.TradeRequestType, r.Get(tags.TradeRequestType))
	return b
}

// stored returns TradeCaptureReports, without their first fields, for an account's trades between two times. It
// leaves out busted and trimmed trades.
func (r *request) stored(account uint64, in *instrument, from, to time.Time) (found []wire.Body, err error) {
	done, err := r.turn()
	if err != nil {
		return nil, err
	}
	defer done()
	first, places := uint64(0), map[uint64]int{} // in found, by trade id
	if !from.IsZero() {
		first, err = r.trader.server.past.Since(r, in, from)
	}
	switch {
	case errors.Is(err, rpcerr.ErrTrimmed):
		first = 0
	case err != nil:
		return nil, err
	}
	err = r.trader.server.past.EachExecution(r, account, in, first, func(rec *record.Record, o *state, e *execution) error {
		if at := time.Unix(0, rec.Time); e.Kind == reports.Traded && !e.Void && !at.Before(from) && !at.After(to) {
			places[e.Trade], found = len(found), append(found, o.Capture(e))
		} else if i, has := places[e.Trade]; has && e.Kind == reports.Untraded && !e.Void {
			found[i] = nil
		}
		if len(found) > tradeReportsMax {
			return past.ErrTooMany
		}
		return nil
	})
	if errors.Is(err, past.ErrTooMany) {
		err = fmt.Errorf("TransactTime (60): there are more than %d trades, or too many records to search: the lake has them", tradeReportsMax)
	}
	return slices.DeleteFunc(found, func(b wire.Body) bool { return b == nil }), err
}

// refuseTrades answers a TradeCaptureReportRequest that can not be carried out.
func (r *request) refuseTrades(f *faults.Fault) {
	if r.incomplete(tags.TradeRequestID, tags.TradeRequestType, tags.Symbol) || f.Unsure {
		r.refuseBusiness(f)
		return
	}
	result := int64(99)
	if f.Reason == "unknown-instrument" {
		result = 1
	}
	b := r.tradesHead()
	b.Int(tags.TradeRequestResult, result)
	b.Int(tags.TradeRequestStatus, 2)
	b.Add(tags.Symbol, r.Get(tags.Symbol))
	b.Add(tags.Text, f.Text)
	r.send("AQ", b)
}
