package outcome

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// markDoubts finds the plain answers for which the call's later answers do not vouch, and reports whether there are any.
func (c *Call) markDoubts() (hasDoubts bool) {
	var last *Request // the last accepted one
	var isDurableLater bool
	for i := len(c.Requests) - 1; i >= 0; i-- {
		q := &c.Requests[i]
		if !q.IsAccepted() {
			continue
		}
		if last == nil {
			last = q
		}
		spansTakeover := q.Answer.Epoch != last.Answer.Epoch
		maySpanTakeover := q.Answer.Epoch == 0 && isDurableLater
		q.isDoubted = !q.Answer.Durable && (spansTakeover || maySpanTakeover)
		hasDoubts = hasDoubts || q.isDoubted
		isDurableLater = isDurableLater || q.Answer.Durable
	}
	return hasDoubts
}

var errUndone = status.Error(codes.Unavailable, "a takeover has undone the order")

// keepOrder prepares a further attempt for several orders. It opens those again that a takeover has undone.
//
// The exchange remembers no rejections. If the answer with one was lost, a retry could succeed after the later orders. So
// an open order is not sent again if only a later one was executed.
func (c *Call) keepOrder(ctx context.Context, x Exchange) error {
	if !c.needsInquiry() {
		return nil
	}
	fates, err := c.inquire(ctx, x)
	if err != nil {
		return err
	}
	var laterHasRun, laterMayHaveRun bool
	for i := len(c.Requests) - 1; i >= 0; i-- {
		q, fate := &c.Requests[i], fates[i].Fate
		isVoid := fate == Absent || fate == Replaced
		if q.IsAccepted() && isVoid {
			q.IsOpen, q.Err = true, errUndone
		}
		isUnsettled := q.IsOpen && laterHasRun || q.isDoubted
		switch {
		case fate == Absent && q.IsOpen && laterMayHaveRun:
			q.giveUp("overtaken", "the order was not executed, and a retry would put it behind later orders of the call")
		case fate == Forgotten && isUnsettled:
			q.giveUp("too-old", "the exchange does not remember the order: look for it in the account's records")
		}
		q.isDoubted = false
		laterHasRun = laterHasRun || fate == Executed || fate == Replaced
		laterMayHaveRun = laterMayHaveRun || fate != Absent
	}
	return nil
}

// needsInquiry reports whether an attempt could disturb the order, or follow orders that are undone.
func (c *Call) needsInquiry() bool {
	var isEarlierOpen, isEarlierPlain bool
	for i := range c.Requests {
		q := &c.Requests[i]
		mayOvertake := isEarlierOpen && q.MayHaveRun
		mayFollowGap := isEarlierPlain && q.IsOpen
		if q.isDoubted || mayOvertake || mayFollowGap {
			return true
		}
		isEarlierOpen = isEarlierOpen || q.IsOpen
		isEarlierPlain = isEarlierPlain || q.IsAccepted() && !q.Answer.Durable
	}
	return false
}

func (q *Request) giveUp(reason, message string) {
	q.IsOpen, q.Err = false, nil
	q.Answer.RejectReason, q.Answer.Message = reason, message
}

// inquire returns the fate of each order. An earlier attempt may still be running. So it asks once more for the orders that
// seem absent although a later one is not.
func (c *Call) inquire(ctx context.Context, x Exchange) ([]Inquiry, error) {
	all := make([]Inquiry, len(c.Requests))
	var possible []*Inquiry
	for i := range c.Requests {
		q := &c.Requests[i]
		isRejected := q.Err == nil && !q.IsAccepted() && !q.Answer.TooOld()
		if !q.MayHaveRun || isRejected {
			continue
		}
		all[i] = Inquiry{Account: q.Order.Account, ClientOrderID: q.ID}
		if q.IsAccepted() {
			all[i].Stamp = Stamp{q.Answer.Epoch, q.Answer.OrderId, q.Answer.GlobalSeq}
		}
		if q.IsAccepted() && q.Answer.Durable {
			all[i].Fate = Executed
		}
		possible = append(possible, &all[i])
	}
	if err := Inquire(ctx, x, possible); err != nil {
		return nil, err
	}
	for len(possible) > 0 && possible[len(possible)-1].Fate == Absent {
		possible = possible[:len(possible)-1]
	}
	return all, Inquire(ctx, x, possible)
}
