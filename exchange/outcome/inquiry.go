package outcome

import (
	"context"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/resend"
)

// lookUpsMax bounds the inquiries of one Exchange.LookUp.
const lookUpsMax = 64

// Fate is what the active exchange has of a request.
type Fate uint8

// The fates.
const (
	Absent    Fate = iota // also before anybody has asked
	Executed              // as its answer says, if it has had one
	Replaced              // the answer is void, but the same client order id has been executed since
	Forgotten             // it may have been executed
)

// Stamp identifies the execution that an answer has reported. It is zero without an answer.
type Stamp struct {
	Epoch              uint32
	OrderID, GlobalSeq uint64
}

// Inquiry asks for the fate of one request.
type Inquiry struct {
	Account, ClientOrderID uint64
	Stamp
	Fate Fate
}

// Take sets the fate from the result of OrderStatus. It returns the error if that says nothing about the request.
func (q *Inquiry) Take(found *pb.OrderResponse, err error) error {
	switch resend.Reason(err) {
	case "too-old":
		q.Fate = Forgotten
		return nil
	case "unknown-order", "unknown-account", "not-your-account":
		q.Fate = Absent
		return nil
	}
	if err != nil {
		return err
	}
	isSame := found.GetGlobalSeq() == q.GlobalSeq && found.GetOrderId() == q.OrderID
	if isSame || q.GlobalSeq == 0 {
		q.Fate = Executed
	} else {
		q.Fate = Replaced
	}
	return nil
}

// survivors has, for each epoch, the last record that is known to have survived. A takeover undoes only the end of an
// epoch, so the earlier records have survived too.
type survivors map[uint32]uint64

func (s survivors) add(inquiries []*Inquiry) {
	for _, q := range inquiries {
		if q.Fate == Executed && q.Epoch != 0 {
			s[q.Epoch] = max(s[q.Epoch], q.GlobalSeq)
		}
	}
}

func (s survivors) cover(q *Inquiry) bool { return q.GlobalSeq != 0 && q.GlobalSeq <= s[q.Epoch] }

// Inquire settles the inquiries whose fate is Absent. Give them oldest first. It asks for the newest first, because one
// that has survived spares the questions for the earlier ones of its epoch.
func Inquire(ctx context.Context, x Exchange, inquiries []*Inquiry) error {
	known := survivors{}
	known.add(inquiries)
	var asked []*Inquiry
	for i := len(inquiries) - 1; i >= 0; i-- {
		if q := inquiries[i]; q.Fate == Absent && !known.cover(q) {
			asked = append(asked, q)
		}
		isDue := len(asked) == lookUpsMax || i == 0
		if !isDue || len(asked) == 0 {
			continue
		}
		if err := x.LookUp(ctx, asked); err != nil {
			return err
		}
		known.add(asked)
		asked = asked[:0]
	}
	for _, q := range inquiries {
		if known.cover(q) {
			q.Fate = Executed
		}
	}
	return nil
}
