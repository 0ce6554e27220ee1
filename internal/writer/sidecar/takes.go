package sidecar

import (
	"slices"

	pb "github.com/countinghouse/countinghouse/sidecarpb"
)

// The values of Status.takes.
const (
	TakesQuantity  = "quantity"
	takesFields    = "fields"
	takesOrderLife = "order_life"
	takesOther     = "other"
)

var takes = []string{TakesQuantity, takesFields, takesOrderLife, takesOther}

// isBeyondV07 reports whether a sidecar of v0.7 would store a request without some of its fields. It refuses the other new forms.
func isBeyondV07(request any) bool {
	switch req := request.(type) {
	case *pb.ListRequest:
		return slices.ContainsFunc(req.Listings, func(l *pb.Listing) bool { return len(l.Fields) > 0 })
	case *pb.PublishRequest:
		return slices.ContainsFunc(req.Transactions, func(t *pb.Transaction) bool { return slices.ContainsFunc(t.Events, hasFieldBeyondV07) })
	}
	return false
}

func hasFieldBeyondV07(e *pb.Event) bool {
	o, a := e.GetOrder(), e.GetAmend()
	hasQuantity := e.GetTrade().GetQuantity()+e.GetBust().GetQuantity()+o.GetQuantity()+a.GetQuantity()+a.GetOldQuantity()+e.GetCancel().GetQuantity() != ""
	isStop := o.GetTrigger() != 0 || o.GetTriggerPrice() != ""
	isIceberg := o.GetDisplay() != 0 || o.GetDisplayQuantity() != ""
	return len(e.Fields) > 0 || hasQuantity || isStop || isIceberg || o.GetValidUntil() != 0
}
