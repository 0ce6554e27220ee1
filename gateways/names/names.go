// Package names pairs textual client order ids with the numbers that the exchange uses. See package clientid.
package names

import (
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/clientid"
)

// Name is the client order id of an order, an amend or a cancel.
type Name struct {
	Number uint64 // 0 for none
	Text   string // empty if it can be derived from Number
}

// String returns the text, empty for none.
func (n Name) String() string {
	if n.Text != "" || n.Number == 0 {
		return n.Text
	}
	text, _ := clientid.Text(n.Number)
	return text
}

// Reader extracts names from consecutive records. The zero value is ready for use.
type Reader struct{ last record.OrderNamed }

// Read returns the name that a record gives its order, or zero.
func (t *Reader) Read(r *record.Record) (n Name) {
	order := uint64(0)
	switch r.Type {
	case record.TypeOrderNamed: // it holds the text for the next record
		t.last = *r.OrderNamed()
		return n
	case record.TypeOrderInsert, record.TypeOrderTriggered:
		order, n.Number = r.OrderInsert().OrderID, r.OrderInsert().ClientOrderID
	case record.TypeOrderAmend:
		order, n.Number = r.OrderAmend().OrderID, r.OrderAmend().ClientOrderID
	case record.TypeOrderCancel:
		order, n.Number = r.OrderCancel().OrderID, r.OrderCancel().ClientOrderID
	}
	if order != 0 && t.last.OrderID == order && t.last.ClientOrderID == n.Number {
		n.Text = t.last.Text()
	}
	return n
}
