package fapi

import (
	"context"

	"github.com/countinghouse/countinghouse/record"
)

// noticesMax bounds the ACCOUNT_UPDATEs that wait for an account's balances.
const noticesMax = 4096

// notice is the cause of an ACCOUNT_UPDATE.
type notice struct {
	reason      string
	instruments map[string]bool // whose positions have changed
	cash        *record.Record  // the deposit or withdrawal, if it is one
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
		a, all, err := t.books(ctx, t.account)
		t.mu.Lock()
		if err != nil {
			t.endStreams()
		} else {
			for _, n := range notices {
				t.send(t.accountEvent(a, all, n))
			}
		}
		t.mu.Unlock()
	}
}
