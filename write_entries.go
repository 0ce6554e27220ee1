//go:build linux

package countinghouse

import (
	"github.com/countinghouse/countinghouse/internal/writer"
	"github.com/countinghouse/countinghouse/record"
)

// EntriesMax is the most entries of one transaction.
const EntriesMax = 1 << 16

const (
	// TextBytesMax is the maximum length of a textual id. With a Volume, a client's order id has at most record.OrderNameMax bytes.
	TextBytesMax = 100
	// DataBytesMax is the maximum length of an entry's Data.
	DataBytesMax = 256
)

// Entry is a part of a transaction: a [Trade], [Bust], [Order], [Triggered], [Cancel], [Amend], [Rejection], [AccountUpdate], [Deposit],
// [Withdrawal], [Balance], [Adjustment], [TradingState], [Settlement], [Delisting], [Account] or [Other], or a pointer to one.
// Ids go up to 2^63-1, and 0 means none.
type Entry interface{ entry() }

func (Trade) entry()         {}
func (Order) entry()         {}
func (Cancel) entry()        {}
func (Amend) entry()         {}
func (AccountUpdate) entry() {}
func (Account) entry()       {}
func (Bust) entry()          {}
func (Deposit) entry()       {}
func (Withdrawal) entry()    {}
func (Balance) entry()       {}
func (Adjustment) entry()    {}
func (Settlement) entry()    {}
func (Delisting) entry()     {}
func (Triggered) entry()     {}
func (Rejection) entry()     {}
func (TradingState) entry()  {}
func (Other) entry()         {}

// Account gives a new account to a participant, whose followers see its events from this transaction on. The owner
// never changes: another one is refused with ErrConflict. Other accounts need no entry.
type Account struct {
	ID          uint64 // TextID gives that of a textual account
	Participant string
	Fields      Fields `json:",omitempty"` // as in Trade
}

type entryList []Entry

// stage hands the entries to the encoder. It calls no method of them, which would move them to the heap.
func (list entryList) stage(encoder *writer.Encoder) error {
	e := writer.Stager[Decimal]{Encoder: encoder}
	for i, entry := range list {
		switch v := entry.(type) {
		case Trade:
			e.Trade((*writer.Trade[Decimal])(&v), record.TypeTradeExecuted)
		case *Trade:
			e.Trade((*writer.Trade[Decimal])(v), record.TypeTradeExecuted)
		case Order:
			e.Order((*writer.Order[Decimal])(&v), record.TypeOrderInsert)
		case *Order:
			e.Order((*writer.Order[Decimal])(v), record.TypeOrderInsert)
		case Triggered:
			e.Order((*writer.Order[Decimal])(&v), record.TypeOrderTriggered)
		case *Triggered:
			e.Order((*writer.Order[Decimal])(v), record.TypeOrderTriggered)
		case Rejection:
			e.Rejection((*writer.Rejection[Decimal])(&v))
		case *Rejection:
			e.Rejection((*writer.Rejection[Decimal])(v))
		case TradingState:
			e.TradingState((*writer.TradingState)(&v))
		case *TradingState:
			e.TradingState((*writer.TradingState)(v))
		case Other:
			e.Other((*writer.Other)(&v))
		case *Other:
			e.Other((*writer.Other)(v))
		case Cancel:
			e.Cancel((*writer.Cancel[Decimal])(&v))
		case *Cancel:
			e.Cancel((*writer.Cancel[Decimal])(v))
		case Amend:
			e.Amend((*writer.Amend[Decimal])(&v))
		case *Amend:
			e.Amend((*writer.Amend[Decimal])(v))
		case AccountUpdate:
			e.AccountUpdate((*writer.AccountUpdate[Decimal])(&v))
		case *AccountUpdate:
			e.AccountUpdate((*writer.AccountUpdate[Decimal])(v))
		case Account:
			e.Account((*writer.Account)(&v))
		case *Account:
			e.Account((*writer.Account)(v))
		case Bust:
			e.Trade((*writer.Trade[Decimal])(&v), record.TypeTradeBusted)
		case *Bust:
			e.Trade((*writer.Trade[Decimal])(v), record.TypeTradeBusted)
		case Deposit:
			e.Transfer((*writer.Transfer[Decimal])(&v), record.AssetDeposit)
		case *Deposit:
			e.Transfer((*writer.Transfer[Decimal])(v), record.AssetDeposit)
		case Withdrawal:
			e.Transfer((*writer.Transfer[Decimal])(&v), record.AssetWithdrawal)
		case *Withdrawal:
			e.Transfer((*writer.Transfer[Decimal])(v), record.AssetWithdrawal)
		case Balance:
			e.Balance((*writer.Balance[Decimal])(&v))
		case *Balance:
			e.Balance((*writer.Balance[Decimal])(v))
		case Adjustment:
			e.Adjustment((*writer.Adjustment[Decimal])(&v))
		case *Adjustment:
			e.Adjustment((*writer.Adjustment[Decimal])(v))
		case Settlement:
			e.Settlement((*writer.Settlement[Decimal])(&v))
		case *Settlement:
			e.Settlement((*writer.Settlement[Decimal])(v))
		case Delisting:
			e.Delisting((*writer.Delisting)(&v))
		case *Delisting:
			e.Delisting((*writer.Delisting)(v))
		}
		if !e.EndEntry() {
			return e.Refusal(i)
		}
	}
	return nil
}
