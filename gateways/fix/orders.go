package fix

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fix/faults"
	"github.com/countinghouse/countinghouse/gateways/fix/past"
	"github.com/countinghouse/countinghouse/gateways/fix/reports"
	"github.com/countinghouse/countinghouse/gateways/fix/session"
	"github.com/countinghouse/countinghouse/gateways/fix/tags"
	"github.com/countinghouse/countinghouse/gateways/fix/terms"
	"github.com/countinghouse/countinghouse/gateways/fix/wire"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/clientid"
	"github.com/countinghouse/countinghouse/storagenode/finding"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// kinds are the messages that clients may send, by MsgType.
var kinds map[string]*kind

func init() { // in init, because the handlers refer to the table
	kinds = map[string]*kind{
		"D": {
			"NewOrderSingle", pb.OrderEntry_Submit_FullMethodName,
			[]int{tags.Account, tags.ClOrdID, tags.ExecInst, tags.OrderQty, tags.OrdType, tags.Price, tags.Side, tags.Symbol, tags.TimeInForce, tags.PositionEffect, tags.StopPx, tags.MaxFloor, tags.ExpireDate}, nil, false,
			(*request).submit, (*request).refuseOrder,
		},
		"F": {
			"OrderCancelRequest", pb.OrderEntry_Cancel_FullMethodName, []int{tags.Account, tags.ClOrdID, tags.OrderID, tags.OrderQty, tags.OrigClOrdID, tags.Side, tags.Symbol}, nil, false,
			(*request).cancel, (*request).refuseChange,
		},
		"G": {
			"OrderCancelReplaceRequest", pb.OrderEntry_Amend_FullMethodName,
			[]int{tags.Account, tags.ClOrdID, tags.ExecInst, tags.OrderID, tags.OrderQty, tags.OrdType, tags.OrigClOrdID, tags.Price, tags.Side, tags.Symbol, tags.TimeInForce, tags.PositionEffect, tags.StopPx, tags.MaxFloor, tags.ExpireDate}, nil, false,
			(*request).replace, (*request).refuseChange,
		},
		"H": {
			"OrderStatusRequest", pb.OrderEntry_OrderStatus_FullMethodName, []int{tags.Account, tags.ClOrdID, tags.OrderID, tags.Side, tags.Symbol, tags.OrdStatusReqID}, nil, true,
			(*request).status, (*request).refuseOrder,
		},
		"AF": {
			"OrderMassStatusRequest", pb.OrderEntry_LiveOrders_FullMethodName, []int{tags.Account, tags.Symbol, tags.MassStatusReqID, tags.MassStatusReqType}, nil, true,
			(*request).massStatus, (*request).refuseBusiness,
		},
		"q": {
			"OrderMassCancelRequest", pb.OrderEntry_CancelAll_FullMethodName, []int{tags.Account, tags.ClOrdID, tags.Symbol, tags.MassCancelRequest}, nil, false,
			(*request).massCancel, (*request).refuseMassCancel,
		},
		"AD": {
			"TradeCaptureReportRequest", pb.Accounts_Account_FullMethodName,
			[]int{tags.Account, tags.Symbol, tags.TransactTime, tags.TradeRequestID, tags.TradeRequestType, tags.NoDates}, []int{tags.TransactTime}, true,
			(*request).trades, (*request).refuseTrades,
		},
		"x": {
			"SecurityListRequest", pb.MarketData_Instruments_FullMethodName, []int{tags.Symbol, tags.SecurityReqID, tags.SecurityListRequest, tags.SubscriptionRequest}, nil, false,
			(*request).securityList, (*request).refuseList,
		},
		"V": {
			"MarketDataRequest", pb.MarketData_Books_FullMethodName,
			[]int{tags.Symbol, tags.NoRelatedSym, tags.MDReqID, tags.SubscriptionRequest, tags.MarketDepth, tags.MDUpdateType, tags.AggregatedBook, tags.NoMDEntryTypes, tags.MDEntryType}, []int{tags.Symbol, tags.MDEntryType}, false,
			(*request).marketData, (*request).refuseMarketData,
		},
	}
}

// number returns the numeric id that the exchange uses for a ClOrdID or another text that names a request.
func (r *request) number(tag int, name string) (uint64, error) {
	text := r.Get(tag)
	switch {
	case text == "":
		return 0, faults.Missing(tag, name)
	case len(text) > record.OrderNameMax || !utf8.ValidString(text) || strings.ContainsFunc(text, unicode.IsControl):
		return 0, faults.Wrong(tag, name, text, fmt.Sprintf("at most %d bytes in UTF-8, without control characters", record.OrderNameMax))
	}
	number, _ := clientid.Of(text)
	return number, nil
}

// newOrder parses an order, except for account and offset.
func (r *request) newOrder() (*pb.SubmitRequest, error) {
	number, err := r.number(tags.ClOrdID, "ClOrdID")
	if err != nil {
		return nil, err
	}
	in, err := r.instrument()
	if err != nil {
		return nil, err
	}
	o := &pb.SubmitRequest{Instrument: in.Name, ClientOrderId: number, ClientOrderText: r.Get(tags.ClOrdID), Price: r.Get(tags.Price)}
	if o.Side, err = terms.Side(r.Message); err != nil {
		return nil, err
	}
	if o.Volume, err = terms.Lots(r.Message, tags.OrderQty, "OrderQty"); err == nil && o.Volume == 0 {
		err = faults.Missing(tags.OrderQty, "OrderQty")
	}
	if err == nil {
		o.Display, err = terms.Lots(r.Message, tags.MaxFloor, "MaxFloor")
	}
	if err != nil {
		return nil, err
	}
	return o, terms.Read(r.Message, o)
}

// offset sets whether an order opens or closes. terms.Read has set the offset of a reduce-only order.
func (r *request) offset(o *pb.SubmitRequest) error {
	reduces, waits := o.Offset == pb.Offset_OFFSET_REDUCE, o.TriggerPrice != ""
	switch effect := r.Get(tags.PositionEffect); {
	case reduces && (effect == "" || effect == "C"): // a resting take-profit must not prevent an exit
		o.CancelOwn = waits || o.TimeInForce == pb.TimeInForce_TIME_IN_FORCE_IOC || o.TimeInForce == pb.TimeInForce_TIME_IN_FORCE_FOK
	case reduces:
		return faults.Wrong(tags.PositionEffect, "PositionEffect", effect, "C (close) with ExecInst (18) E, or leave it out")
	case effect == "O":
		o.Offset = pb.Offset_OFFSET_OPEN
	case effect == "C":
		o.Offset, o.CancelOwn = pb.Offset_OFFSET_CLOSE_ANY, waits
	case effect == "":
		o.Offset = pb.Offset_OFFSET_NET
	default:
		return faults.Wrong(tags.PositionEffect, "PositionEffect", effect, "O (open) or C (close), or leave it out")
	}
	return nil
}

// submit checks an order, and leaves it to Flush. Its reports come from its records.
func (r *request) submit() error {
	o, err := r.newOrder()
	if err != nil {
		return err
	}
	a, err := r.account()
	if err != nil {
		return err
	}
	o.Account = a.id
	if r.isResend() { // the checks below ask the exchange what earlier orders have done
		r.trader.Flush()
	}
	if handled, err := r.taken(a, o.ClientOrderId); handled || err != nil {
		return err
	}
	if a.find(0, o.ClientOrderId) != nil { // the exchange only remembers recent requests
		return refused(&pb.OrderResponse{RejectReason: "duplicate-id"})
	}
	if err := r.stale(); err != nil {
		return err
	}
	if err := r.offset(o); err != nil {
		return err
	}
	if err := r.guarded(a.id); err != nil {
		return err
	}
	o.Resend, o.SentAfterGlobalSeq = r.isResend(), r.sentAfter()
	r.trader.gather(&placement{request: r, order: o, owner: a})
	return nil
}

// staleAfter bounds the age of an order or a replace. Requests get old in a disconnected client's queue, or behind
// earlier requests while the exchange does not answer.
const staleAfter = 10 * time.Second

// stale rejects a request that was first sent staleAfter ago or more.
func (r *request) stale() error {
	age := terms.Age(r.Message, r.waited)
	if age < staleAfter {
		return nil
	}
	return &faults.Fault{Tag: tags.SendingTime, Reason: "stale", Text: fmt.Sprintf("SendingTime (52), OrigSendingTime (122), TransactTime (60): this is %v old, and prices may have moved: send a new one. If your clock was set back, log on again", age.Round(time.Second))}
}

// sentAfter returns a global sequence number that comes before the first attempt of a request that is not stale, or 0.
// Call it before the request is sent.
func (r *request) sentAfter() uint64 {
	feed := r.trader.server.feed // set before the request's account was followed
	if r.isResend() {
		return feed.Before(time.Now().Add(-staleAfter - clockSkewMax))
	}
	return feed.Through()
}

// refusedFields maps reject reasons to the FIX field at fault, where the exchange's message does not name it.
var refusedFields = map[string]string{"would-trigger": "StopPx (99): ", "bad-day": "ExpireDate (432): "}

func refused(got *pb.OrderResponse) error {
	if got.TooOld() {
		return unsure("too-old: ClOrdID (11): the exchange has forgotten whether it executed this before: ask for its status")
	}
	message := got.Message
	if after, is := strings.CutPrefix(message, "display: "); is {
		message = "MaxFloor (111): " + after
	}
	if got.RejectReason == "duplicate-id" {
		message = "ClOrdID (11): the account has used it: use a new one; to ask what became of the request that had it, send that again with PossResend (97) Y"
	}
	return &faults.Fault{Reason: got.RejectReason, Text: got.RejectReason + ": " + refusedFields[got.RejectReason] + message}
}

// taken handles a request that is marked as resent, and reports whether it has dealt with it. If the original arrived,
// taken sends the order's status, because the exchange writes no second record and so no report would follow. The
// exchange only remembers recent requests: older ones are looked up in the shard and never executed.
func (r *request) taken(a *account, number uint64) (handled bool, err error) {
	if !r.isResend() {
		r.first = true
		return false, nil
	}
	got, err := r.answer(a, number)
	if err != nil {
		return false, err
	}
	known := got != nil || a.find(0, number) != nil
	if !known && (terms.Age(r.Message, r.waited) < staleAfter || !r.kind.ages()) {
		r.first = true
		return false, nil
	}
	r.later(func(r *request) error {
		handled, err := r.reportStatus(a, 0, number)
		if r.first = err == nil && !known; handled || err != nil {
			return err
		}
		if known {
			return errNotStored
		}
		return r.stale()
	})
	return true, nil
}

// reportStatus reports the status of an order, found by its id or by the client order id of any of its requests.
// Reports of the events that led to this status are sent first.
func (r *request) reportStatus(a *account, id, number uint64) (handled bool, err error) {
	in, err := r.instrument()
	if err == nil {
		err = r.awaitReplay(a, in.Name)
	}
	if err != nil {
		return false, err
	}
	seq := uint64(0)
	if id == 0 {
		if id, seq, err = r.named(a, in, number); id == 0 || err != nil {
			return false, err
		}
	}
	sendStatus := func(o *state) {
		b := o.Report(&execution{Kind: reports.Asked, ID: "0"})
		b.Add(tags.OrdStatusReqID, r.Get(tags.OrdStatusReqID))
		r.report("8", b)
	}
	o := a.find(id, 0)
	if o == nil {
		if o, err = r.find(a, in, id, number); o == nil || err != nil {
			return false, err
		}
		seq = o.Seq
	}
	o.Ahead = !r.trader.server.reach(r, o.In.Name, seq)
	known, err := a.show(r, id, sendStatus)
	if known {
		return true, err
	}
	if err := checkFills(o); err != nil {
		return true, err
	}
	sendStatus(o) // the order is done, and only the shard knows it
	return true, nil
}

// named returns the id of the order that a client order id belongs to, or 0. seq is the request's last record, if the
// exchange remembers it.
func (r *request) named(a *account, in *instrument, number uint64) (id, seq uint64, err error) {
	got, err := r.answer(a, number)
	if id = got.GetOrderId(); id != 0 || err != nil {
		return id, got.GetSeq(), err
	}
	if o := a.find(0, number); o != nil {
		return o.ID, 0, nil
	}
	id, err = r.search(a, in, number)
	return id, 0, err
}

// searchersMax bounds the clients with a concurrent search of the shards.
const searchersMax = 8

var errFound = errors.New("found")

// search looks for a request in the records of an account.
func (r *request) search(a *account, in *instrument, number uint64) (id uint64, err error) {
	done, err := r.turn()
	if err != nil {
		return 0, err
	}
	defer done()
	err = r.trader.server.past.EachExecution(r, a.id, in, 0, func(_ *record.Record, o *state, e *execution) error {
		if !e.Void && (o.Name.Number == number || e.Before.Number == number) {
			id = o.ID
			return errFound
		}
		return nil
	})
	switch {
	case errors.Is(err, errFound), err == nil:
		return id, nil
	case errors.Is(err, past.ErrTooMany):
		return 0, unsure("ClOrdID (11): it is not among the last requests, and the account has too many records to search: give OrderID (37)")
	}
	return 0, unsure("the order's shard does not answer: ask for its status later")
}

var errNotStored = unsure("ClOrdID (11): the exchange has taken this, but it is not stored yet: ask for its status later")

func unsure(text string) error { return &faults.Fault{Business: 4, Unsure: true, Text: text} }

// turn waits for a slot to search the shards. Each client runs one search at a time. The caller must call done.
func (r *request) turn() (done func(), err error) {
	busy := unsure("too many searches for old orders and trades are running: ask again later")
	select {
	case r.trader.search <- struct{}{}:
	case <-r.Done():
		return nil, busy
	}
	select {
	case r.trader.server.searches <- struct{}{}:
		return func() { <-r.trader.server.searches; <-r.trader.search }, nil
	case <-r.Done():
		<-r.trader.search
		return nil, busy
	}
}

// find returns an order that only its shard may know, nil if there is none.
func (r *request) find(a *account, in *instrument, id, number uint64) (*state, error) {
	if o, err := r.read(a, in, id); o != nil || err != nil {
		if err != nil {
			err = unsure("the order's shard does not answer: ask for its status later")
		}
		return o, err
	}
	seq, err := r.written(a, in, id, number)
	if seq == 0 || err != nil {
		return nil, err
	}
	if !r.trader.server.past.Await(r, in, seq, recordMax) {
		return nil, errNotStored
	}
	return r.read(a, in, id)
}

// read returns an order of the account from its shard, or nil.
func (r *request) read(a *account, in *instrument, id uint64) (*state, error) {
	o, err := r.trader.server.past.History(r, in, id, 0)
	if o != nil && o.Account != a.id { // another account's order, or trimming has left only its trades
		return nil, err
	}
	return o, err
}

// written returns the sequence number that the shard must reach to know an order, or 0 if no record of the order can be
// in flight. The exchange knows resting orders, and recent ones by client order id. A client learns the ids of other
// orders only from reports, and by then the shard has the records.
func (r *request) written(a *account, in *instrument, id, number uint64) (uint64, error) {
	o, err := r.live(a, in, id)
	switch {
	case err != nil:
		return 0, err
	case o != nil:
		return o.Seq, nil
	}
	got, err := r.answer(a, number)
	if got.GetOrderId() != id {
		return 0, err
	}
	return got.GetSeq(), err
}

// live returns an order from the exchange, or nil if it is not live.
func (r *request) live(a *account, in *instrument, id uint64) (*state, error) {
	var got *pb.LiveOrdersResponse
	err := r.retry(func() (err error) {
		got, err = r.trader.server.entry.LiveOrders(r, &pb.LiveOrdersRequest{Account: a.id, Instrument: in.Name, AfterOrderId: id - 1, Limit: 1, Current: true})
		return err
	})
	if err != nil || len(got.Orders) == 0 || got.Orders[0].OrderId != id {
		return nil, err
	}
	return reports.Resting(got.Orders[0], a.id, in), nil
}

// idOf returns the id of the order that a client order id belongs to, or 0.
func (r *request) idOf(a *account, number uint64) (uint64, error) {
	if id := a.idOf(number); id != 0 {
		return id, nil
	}
	got, err := r.answer(a, number)
	return got.GetOrderId(), err
}

// answer returns the exchange's response to the request with a client order id, or nil if it knows none.
func (r *request) answer(a *account, number uint64) (*pb.OrderResponse, error) {
	if number == 0 {
		return nil, nil
	}
	var got *pb.OrderStatusResponse
	err := r.retry(func() (err error) {
		got, err = r.trader.server.entry.OrderStatus(r, &pb.OrderStatusRequest{Account: a.id, ClientOrderId: number})
		return err
	})
	if status.Code(err) == codes.NotFound {
		return nil, nil
	}
	return got.GetAnswer(), err
}

// orderID returns the exchange's id of an order if the message has it, else 0.
func (r *request) orderID() uint64 {
	id, _ := wire.Number(r.Get(tags.OrderID)) // some clients send NONE
	return uint64(id)
}

// change is a cancel or replace, with the order that it refers to.
type change struct {
	account    *account
	instrument string
	order      uint64
	now        *state // the order, nil if it is done and not known here
	number     uint64 // the client order id of the cancel or replace itself
}

// change finds the order that a cancel or replace refers to. handled means that the message was a resend and is dealt
// with.
func (r *request) change() (c *change, handled bool, err error) {
	c = &change{}
	if c.number, err = r.number(tags.ClOrdID, "ClOrdID"); err != nil {
		return nil, false, err
	}
	in, err := r.instrument()
	if err != nil {
		return nil, false, err
	}
	c.instrument = in.Name
	if c.account, err = r.account(); err != nil {
		return nil, false, err
	}
	if handled, err := r.taken(c.account, c.number); handled || err != nil {
		return nil, handled, err
	}
	before, err := r.number(tags.OrigClOrdID, "OrigClOrdID")
	if err == nil {
		err = r.choose(c, in, before)
	}
	return c, false, err
}

// choose finds the order to change: by OrderID if the message has one, otherwise by before, the numeric OrigClOrdID.
func (r *request) choose(c *change, in *instrument, before uint64) (err error) {
	byID := r.orderID() != 0
	if c.order = r.orderID(); !byID {
		c.order, err = r.idOf(c.account, before)
	}
	switch {
	case err != nil:
		return err
	case c.order == 0:
		return unknownOrder(tags.OrigClOrdID, "OrigClOrdID", r.Get(tags.OrigClOrdID))
	}
	if c.now = c.account.find(c.order, 0); c.now == nil { // its record may be in flight
		c.now, err = r.live(c.account, in, c.order)
	}
	if c.now != nil && err == nil {
		return r.fits(c.now)
	}
	return err // the exchange will say why the order is not live
}

func unknownOrder(tag int, name, value string) error {
	return &faults.Fault{Tag: tag, Reason: "unknown-order", Text: fmt.Sprintf("%s (%d): %.40q: the account has no such order", name, tag, value)}
}

// fits rejects a change whose symbol or side differs from the order's, because the client may mean another order.
func (r *request) fits(o *state) error {
	if symbol := r.Get(tags.Symbol); symbol != o.In.Name {
		return faults.Wrong(tags.Symbol, "Symbol", symbol, o.In.Name+" for this order")
	}
	if side, is := r.Get(tags.Side), strconv.Itoa(int(o.Side)); side != "" && side != is {
		return faults.Wrong(tags.Side, "Side", side, is+" for this order")
	}
	return nil
}

func (r *request) cancel() error {
	c, handled, err := r.change()
	if handled || err != nil {
		return err
	}
	return r.ask(c, func() (*pb.OrderResponse, error) {
		return r.trader.server.entry.Cancel(r, &pb.CancelRequest{Instrument: c.instrument, Account: c.account.id, OrderId: c.order, ClientOrderId: c.number, ClientOrderText: r.Get(tags.ClOrdID)})
	})
}

func (r *request) replace() error {
	c, handled, err := r.change()
	if handled || err != nil {
		return err
	}
	if err := r.stale(); err != nil {
		return err
	}
	o := &pb.SubmitRequest{Price: r.Get(tags.Price)}
	if err := terms.Read(r.Message, o); err != nil {
		return err
	}
	if o.Volume, err = terms.Lots(r.Message, tags.OrderQty, "OrderQty"); err != nil {
		return err
	}
	if err := r.keeps(c.now); err != nil {
		return err
	}
	if err := r.guarded(c.account.id); err != nil {
		return err
	}
	after := r.sentAfter()
	return r.ask(c, func() (*pb.OrderResponse, error) {
		return r.trader.server.entry.Amend(r, &pb.AmendRequest{
			Instrument: c.instrument, Account: c.account.id, OrderId: c.order, ClientOrderId: c.number, ClientOrderText: r.Get(tags.ClOrdID), Price: o.Price, Volume: o.Volume,
			Resend: r.sent || r.isResend(), SentAfterGlobalSeq: after,
		})
	})
}

// keeps rejects a replace that would change anything but price and volume. Omitted fields stay as they are.
func (r *request) keeps(o *state) error {
	if o == nil || o.Done() {
		return nil // the exchange refuses it
	}
	stop, err := o.In.Ticks.ParsePrice(r.Get(tags.StopPx))
	display, errDisplay := terms.Lots(r.Message, tags.MaxFloor, "MaxFloor")
	total, _ := terms.Lots(r.Message, tags.OrderQty, "OrderQty") // the caller has validated it
	instructions := terms.Instructions(o.Kind, o.Offset)
	shown := min(o.Display, cmp.Or(total, o.Volume))
	for _, f := range []struct {
		tag       int
		name      string
		now       string
		unchanged bool
	}{
		{tags.OrdType, "OrdType", terms.OrdType(o.Kind, o.Side, o.Trigger), false},
		{tags.StopPx, "StopPx", o.In.Ticks.FormatPrice(o.Stop), err == nil && stop == o.Stop},
		{tags.TimeInForce, "TimeInForce", terms.TimeInForce(o.Force), false},
		{tags.ExpireDate, "ExpireDate", strconv.Itoa(int(o.Until)), false},
		{tags.ExecInst, "ExecInst", instructions, sameWords(r.Get(tags.ExecInst), instructions)},
		{tags.PositionEffect, "PositionEffect", terms.PositionEffect(o.Offset), false},
		{tags.MaxFloor, "MaxFloor", strconv.FormatInt(o.Display, 10), errDisplay == nil && (display == o.Display || display == shown)},
	} {
		if asked := r.Get(f.tag); asked != "" && asked != f.now && !f.unchanged {
			remedy := "use " + f.now
			if f.now == "" {
				remedy = "leave it out"
			}
			return &faults.Fault{Tag: f.tag, Reason: "malformed", Text: fmt.Sprintf("%s (%d): %.40q: a replace keeps what the order has: %s, or cancel the order and send a new one", f.name, f.tag, asked, remedy)}
		}
	}
	return nil
}

func sameWords(a, b string) bool {
	return slices.Equal(slices.Sorted(strings.FieldsSeq(a)), slices.Sorted(strings.FieldsSeq(b)))
}

// ask sends a cancel or replace to the exchange. Its reports come from its records.
func (r *request) ask(c *change, do func() (*pb.OrderResponse, error)) error {
	r.keepRoute(c.account.id, c.number)
	noted := c.account.expect(c.number, c.instrument, r.refuseChange)
	got, err := whileUnsure.Order(r, &r.sent, func(context.Context) (*pb.OrderResponse, error) { return do() })
	repeated := c.account.sent.Answered(noted, got.GetSeq())
	r.settleRoute(got, repeated)
	switch {
	case err != nil:
		return err
	case got.RejectReason != "":
		return refused(got)
	case repeated:
		return r.repeated(c.account, c.number)
	}
	return nil
}

// repeated answers a request whose ClOrdID was used before.
func (r *request) repeated(a *account, number uint64) error {
	if !r.isResend() {
		return refused(&pb.OrderResponse{RejectReason: "duplicate-id"})
	}
	r.later(func(r *request) error {
		handled, err := r.reportStatus(a, 0, number)
		if !handled && err == nil {
			err = errNotStored
		}
		return err
	})
	return nil
}

// isResend reports whether the message is marked as a possible resend.
func (r *request) isResend() bool {
	return r.Get(tags.PossResend) == "Y" || r.Get(tags.PossDupFlag) == "Y"
}

// status answers with the state of an order.
func (r *request) status() error {
	number, err := r.number(tags.ClOrdID, "ClOrdID")
	if err != nil {
		return err
	}
	a, err := r.account()
	if err != nil {
		return err
	}
	id := r.orderID()
	handled, err := r.reportStatus(a, id, number)
	switch {
	case handled || err != nil:
		return err
	case id != 0:
		return r.notStored(id)
	}
	return unknownOrder(tags.ClOrdID, "ClOrdID", r.Get(tags.ClOrdID))
}

var errOrderTrimmed error = &faults.Fault{Unsure: true, Text: "OrderID (37): the records of orders of this age were trimmed: the lake has them"}

// notStored returns why the shard has no order with an id: there is none, or it may have been trimmed.
func (r *request) notStored(id uint64) error {
	in, err := r.instrument()
	if err != nil {
		return err
	}
	switch kept, err := r.keptFrom(in, &storagepb.FindQuery{Sought: finding.Order, Id: id}); {
	case err != nil:
		return unsure("the order's shard does not answer: ask for its status later")
	case kept != 0:
		return errOrderTrimmed
	}
	return unknownOrder(tags.OrderID, "OrderID", r.Get(tags.OrderID))
}

// massStatus answers with the states of all orders that rest.
func (r *request) massStatus() error {
	id, which := r.Get(tags.MassStatusReqID), r.Get(tags.MassStatusReqType)
	if id == "" {
		return faults.Missing(tags.MassStatusReqID, "MassStatusReqID")
	}
	only, err := r.which(tags.MassStatusReqType, "MassStatusReqType", which)
	if err != nil {
		return err
	}
	a, err := r.account()
	if err == nil {
		err = r.awaitReplay(a, only)
	}
	if err != nil {
		return err
	}
	found := false
	err = a.showLive(r, only, func(all []*state) error {
		for _, o := range all {
			if err := checkFills(o); err != nil {
				return err
			}
		}
		found = len(all) > 0
		for i, o := range all {
			b := o.Report(&execution{Kind: reports.Asked, ID: "0"})
			b.Add(tags.MassStatusReqID, id)
			b.Int(tags.TotNumReports, int64(len(all)))
			b.Add(tags.LastRptRequested, map[bool]string{true: "Y", false: "N"}[i == len(all)-1])
			r.report("8", b)
		}
		return nil
	})
	if err == nil && !found {
		b := r.noOrder(reports.Asked, &faults.Fault{Reason: "unknown-order", Text: "no order rests or waits"})
		b.Add(tags.MassStatusReqID, id)
		b.Int(tags.TotNumReports, 0)
		b.Add(tags.LastRptRequested, "Y")
		r.report("8", b)
	}
	return err
}

// which returns the instrument of a mass status or mass cancel request, or "" for all instruments.
func (r *request) which(tag int, name, value string) (string, error) {
	switch value {
	case "":
		return "", faults.Missing(tag, name)
	case "7":
		return "", nil
	case "1":
		in, err := r.instrument()
		if err != nil {
			return "", err
		}
		return in.Name, nil
	}
	return "", faults.Wrong(tag, name, value, "1 (of one Symbol) or 7 (all)")
}

// massCancel refuses a resent request that may have been executed. The exchange does not remember mass cancels, so it
// would cancel newer orders too.
func (r *request) massCancel() error {
	if r.isResend() && !r.trader.session.Dropped(r.Message) {
		return &faults.Fault{Unsure: true, Text: "PossDupFlag (43), PossResend (97): a resent mass cancel is not executed, because it could cancel newer orders: send a new one"}
	}
	if _, err := r.number(tags.ClOrdID, "ClOrdID"); err != nil {
		return err
	}
	only, err := r.which(tags.MassCancelRequest, "MassCancelRequestType", r.Get(tags.MassCancelRequest))
	if err != nil {
		return err
	}
	a, err := r.account()
	if err != nil {
		return err
	}
	a.mu.Lock()
	resting := a.live(only)
	a.mu.Unlock()
	var got *pb.CancelAllResponse
	r.sent = true
	err = r.retry(func() error {
		got, err = r.trader.server.entry.CancelAll(r, &pb.CancelAllRequest{Account: a.id, Instrument: only})
		return err
	})
	if err != nil {
		return err
	}
	b := r.massCanceled()
	b.Add(tags.MassCancelResponse, r.Get(tags.MassCancelRequest))
	b.Int(tags.TotalAffectedOrders, int64(got.Canceled))
	r.later(func(r *request) error {
		if !a.awaitCanceled(r, only, resting) {
			return unsure("the exchange has cancelled the orders, but that is not stored yet: wait for their reports, or send a new request")
		}
		r.report("r", b)
		return nil
	})
	return nil
}

// awaitCanceled waits until a mass cancel is final: the orders that rested before it have ended, and the exchange's
// records of the instrument only, or of all if that is empty, are reported.
func (a *account) awaitCanceled(ctx context.Context, only string, resting []*state) bool {
	known, err := a.server.listed.Current(ctx)
	if err != nil {
		return false
	}
	unread := slices.Clone(known.All)
	for ok := true; ok; ok = sleep.For(ctx, reachEvery) {
		unread = slices.DeleteFunc(unread, func(in *instrument) bool {
			// Nothing is read of a quiet instrument whose shard was down when the gateway began.
			return only != "" && in.Name != only || a.server.readTo(in.Name) == 0 || a.server.reached(in.Name, in.LastSeq)
		})
		resting = slices.DeleteFunc(resting, func(was *state) bool {
			o := a.find(was.ID, 0)
			return o == nil || o.Done() || o.Forced // a firm cannot cancel its forced close
		})
		if len(unread)+len(resting) == 0 && !a.pending.Load() {
			return true
		}
	}
	return false
}

// massCanceled returns the first fields of an OrderMassCancelReport.
func (r *request) massCanceled() wire.Body {
	var b wire.Body
	b.Add(tags.ClOrdID, r.Get(tags.ClOrdID))
	b.Add(tags.OrderID, r.trader.server.answerID())
	b.Add(tags.MassCancelRequest, r.Get(tags.MassCancelRequest))
	b.Add(tags.Symbol, r.Get(tags.Symbol))
	return b
}

func (r *request) refuseMassCancel(f *faults.Fault) {
	if r.incomplete(tags.ClOrdID, tags.MassCancelRequest) || f.Unsure {
		r.refuseBusiness(f)
		return
	}
	b := r.massCanceled()
	b.Add(tags.MassCancelResponse, "0")
	if f.Reason == "unknown-instrument" { // the field is one character, so clients reject 99 (other)
		b.Add(tags.MassCancelReject, "1")
	}
	b.Add(tags.Text, f.Text)
	r.report("r", b)
}

// answerID returns an id for an answer that has no record.
func (s *Server) answerID() string {
	return "R" + strconv.FormatInt(time.Now().UnixMicro(), 36) + "-" + strconv.FormatUint(s.answers.Add(1), 36)
}

// incomplete reports whether the message lacks fields that its answer must repeat.
func (r *request) incomplete(tags ...int) bool {
	for _, tag := range tags {
		if r.Get(tag) == "" {
			return true
		}
	}
	return false
}

// noOrder writes an ExecutionReport about an order that does not exist.
func (r *request) noOrder(kind string, f *faults.Fault) wire.Body {
	side := r.Get(tags.Side)
	if side == "" {
		side = "7" // undisclosed: the field is required
	}
	symbol := r.Get(tags.Symbol)
	if symbol == "" {
		symbol = "NONE" // required too
	}
	var b wire.Body
	b.Add(tags.OrderID, "NONE")
	b.Add(tags.ClOrdID, r.Get(tags.ClOrdID))
	b.Add(tags.ExecID, r.trader.server.answerID())
	b.Add(tags.ExecType, kind)
	b.Add(tags.OrdStatus, reports.Rejected)
	b.Int(tags.OrdRejReason, f.OrdRejReason())
	b.Add(tags.Account, r.Get(tags.Account))
	b.Add(tags.Symbol, symbol)
	b.Add(tags.Side, side)
	if lots, err := terms.Lots(r.Message, tags.OrderQty, "OrderQty"); err == nil && lots > 0 {
		b.Int(tags.OrderQty, lots) // a client may reject a report that echoes an invalid number
	}
	b.Int(tags.LeavesQty, 0)
	b.Int(tags.CumQty, 0)
	b.Int(tags.AvgPx, 0)
	b.Add(tags.TransactTime, session.Time(time.Now()))
	b.Add(tags.Text, f.Text)
	return b
}

// refuseOrder reports that an order was rejected or does not exist. If the order may exist, it sends a
// BusinessMessageReject instead.
func (r *request) refuseOrder(f *faults.Fault) {
	asks := r.Get(tags.MsgType) == "H"
	_, errSide := terms.Side(r.Message)
	switch {
	case r.incomplete(tags.ClOrdID, tags.Symbol):
		r.trader.session.Reject(r.Message, max(f.Session, 1), f.Tag, f.Text)
	case errSide != nil:
		f = faults.Of(errSide)
		r.trader.session.Reject(r.Message, f.Session, f.Tag, f.Text)
	case f.Unsure, asks && f.Reason != "unknown-order", !asks && r.isResend() && !r.first:
		r.refuseBusiness(f)
	case asks:
		b := r.noOrder(reports.Asked, f)
		b.Add(tags.OrdStatusReqID, r.Get(tags.OrdStatusReqID))
		r.report("8", b)
	default:
		r.report("8", r.noOrder(reports.Rejected, f))
	}
}

// refuseChange answers with an OrderCancelReject. If the order's status must be looked up, it answers asynchronously.
func (r *request) refuseChange(f *faults.Fault) {
	late := f.Reason == "order-done"
	switch o := r.subject(!late); {
	case r.incomplete(tags.ClOrdID, tags.OrigClOrdID):
		r.trader.session.Reject(r.Message, max(f.Session, 1), f.Tag, f.Text)
	case f.Unsure, o == nil && f.Reason == "overloaded":
		r.refuseBusiness(f)
	case o != nil && (o.Done() || !late):
		r.rejectChange(f, o)
	default:
		r.later(func(r *request) error {
			if late {
				r.tooLate(f)
			} else {
				r.rejectChange(f, r.sought())
			}
			return nil
		})
	}
}

// visible returns the account that a rejected message names, or nil unless it is followed and the client may see its orders.
func (r *request) visible() *account {
	account, err := r.accountID()
	a := r.trader.server.follower(account)
	if err != nil || a == nil || !a.allowed.Load() || r.holder.May(pb.OrderEntry_OrderStatus_FullMethodName) != nil {
		return nil
	}
	return a
}

// subject returns the order that a cancel or replace names, if it is known here. With either set, it falls back to
// OrigClOrdID if OrderID is unknown.
func (r *request) subject(either bool) *state {
	a := r.visible()
	if a == nil {
		return nil
	}
	id := r.orderID()
	if o := a.find(id, 0); id != 0 && (o != nil || !either) {
		return o
	}
	number, _ := clientid.Of(r.Get(tags.OrigClOrdID))
	return a.find(0, number)
}

// sought returns the order that a rejected cancel or replace names by an earlier ClOrdID, or nil. It ignores errors,
// because the reason for the rejection matters more.
func (r *request) sought() *state {
	a := r.visible()
	if a == nil {
		return nil
	}
	number, _ := clientid.Of(r.Get(tags.OrigClOrdID))
	id, err := r.idOf(a, number) // the exchange knows the order's earlier client order ids too
	if err != nil || id == 0 {
		return nil
	}
	if o := a.find(id, 0); o != nil {
		return o
	}
	in, err := r.instrument()
	if err != nil {
		return nil
	}
	o, _ := r.find(a, in, id, number)
	return o
}

// tooLate rejects a change of an order that was already done. The order's last report is sent first.
func (r *request) tooLate(f *faults.Fault) {
	a, err := r.account()
	in, err2 := r.instrument()
	if err != nil || err2 != nil {
		r.refuseBusiness(f)
		return
	}
	number, _ := clientid.Of(r.Get(tags.OrigClOrdID))
	id, byID := r.orderID(), r.orderID() != 0
	if !byID {
		id, _ = r.idOf(a, number) // on error, the order counts as unknown
	}
	ctx, cancel := context.WithTimeout(r, recordMax)
	defer cancel()
	o := a.find(id, 0)
	for o != nil && !o.Done() && sleep.For(ctx, reachEvery) {
		o = a.find(id, 0)
	}
	if o == nil && id != 0 {
		o, _ = r.find(a, in, id, number)
	}
	switch {
	case o == nil && byID:
		f = faults.Of(unknownOrder(tags.OrderID, "OrderID", r.Get(tags.OrderID)))
		o = r.subject(true)
	case o != nil && !o.Done():
		o.Status = reports.Ending
	}
	r.rejectChange(f, o)
}

// rejectChange writes an OrderCancelReject. o is the order that was not changed, nil for none.
func (r *request) rejectChange(f *faults.Fault, o *state) {
	id, now := "NONE", reports.Rejected
	if o != nil {
		id, now = strconv.FormatUint(o.ID, 10), o.OrdStatus()
	}
	var b wire.Body
	b.Add(tags.OrderID, id)
	b.Add(tags.ClOrdID, r.Get(tags.ClOrdID))
	b.Add(tags.OrigClOrdID, r.Get(tags.OrigClOrdID))
	b.Add(tags.OrdStatus, now)
	b.Add(tags.CxlRejResponseTo, map[string]string{"F": "1", "G": "2"}[r.Get(tags.MsgType)])
	b.Int(tags.CxlRejReason, f.CxlRejReason())
	b.Add(tags.Text, f.Text)
	r.report("9", b)
}
