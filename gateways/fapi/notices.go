package fapi

import (
	"context"
	"slices"
	"strings"
	"time"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/resend"
	"github.com/countinghouse/countinghouse/gateways/internal/earned"
	"github.com/countinghouse/countinghouse/gateways/listed"
	"github.com/countinghouse/countinghouse/record"
)

// noticesMax bounds the ACCOUNT_UPDATEs that wait for an account's balances.
const noticesMax = 4096

// notice is the cause of an ACCOUNT_UPDATE.
type notice struct {
	reason      string
	instruments map[string]bool // whose positions have changed
	cash        *record.Record  // the deposit, withdrawal or cash adjustment, if it is one
}

// notify has an ACCOUNT_UPDATE sent. Trades in a row share one, and so do settlements. REQUIRES: mu held.
func (t *trader) notify(reason, instrument string, cash *record.Record) {
	switch n := len(t.notices); {
	case len(t.sockets) == 0:
		return
	case n > 0 && cash == nil && t.notices[n-1].reason == reason:
		t.notices[n-1].instruments[instrument] = true
	case n == noticesMax:
		t.endStreams()
	default:
		t.notices = append(t.notices, notice{reason, map[string]bool{instrument: true}, cash})
	}
	select {
	case t.noticed <- struct{}{}:
	default:
	}
}

// endStreams disconnects the subscribers, who have missed an ACCOUNT_UPDATE. REQUIRES: mu held.
func (t *trader) endStreams() {
	for k := range t.sockets {
		k.End("the exchange does not report the account's positions: ask for them")
	}
}

// publishAccount sends balances and positions for each notice.
func (t *trader) publishAccount(ctx context.Context) {
	for {
		select {
		case <-t.noticed:
		case <-ctx.Done():
			return
		}
		t.mu.Lock()
		notices := t.notices
		t.notices = nil
		t.mu.Unlock()
		if len(notices) == 0 {
			continue
		}
		if t.contain(func() error { return t.publishNotices(ctx, notices) }) != nil {
			t.mu.Lock()
			t.endStreams()
			t.mu.Unlock()
		}
	}
}

// booksInTurn is books for an ACCOUNT_UPDATE. After a settlement all accounts ask at once, so they take turns, and ask again
// if the exchange is too busy to answer.
func (t *trader) booksInTurn(ctx context.Context) (a *pb.AccountResponse, all *listed.Known, err error) {
	select {
	case t.traders.updates <- struct{}{}:
		defer func() { <-t.traders.updates }()
	case <-ctx.Done():
		return nil, nil, ctx.Err()
	}
	err = resend.Loop{Until: time.Now().Add(t.finalWait)}.Do(ctx, func(context.Context) (err error) {
		a, all, err = t.books(ctx, t.account)
		return err
	})
	return a, all, err
}

func (t *trader) publishNotices(ctx context.Context, notices []notice) error {
	a, all, err := t.booksInTurn(ctx)
	if err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	balances := balancesAt(a, slices.Concat(notices, t.notices))
	_, fraction, _ := strings.Cut(a.BalanceDecimal, ".")
	money := order.Set{Decimals: len(fraction)}
	for i, n := range notices {
		a.BalanceDecimal = money.FormatMoney(balances[i])
		t.send("ACCOUNT_UPDATE", t.accountEvent(a, all, n))
	}
	return nil
}

// balancesAt returns for each notice the account's balance without the deposits and withdrawals of later notices.
func balancesAt(a *pb.AccountResponse, notices []notice) []int64 {
	out, balance := make([]int64, len(notices)), a.Balance
	for i, n := range slices.Backward(notices) {
		out[i] = balance
		if r := n.cash; r != nil && r.Instrument.String() == record.AccountStream && r.Seq <= a.Seq && r.CashMove().Volume == 0 {
			balance -= earned.Signed(r, r.CashMove().Amount)
		}
	}
	return out
}
