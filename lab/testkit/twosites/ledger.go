package twosites

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/countinghouse/countinghouse"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
)

const (
	clients    = 8 // every second one waits until its orders are durable
	instrument = "IF2501"
	price      = "3921.4"
	deposit    = 1 << 50
	orderEvery = 4 * time.Millisecond // of a client
)

// answer is what a client was told about an order.
type answer struct {
	orderID uint64
	durable bool
}

// ledger is the clients' own account of their orders, by client order id.
type ledger struct {
	mu       sync.Mutex
	answered map[uint64]answer
	last     time.Time     // of an answer
	pause    time.Duration // the longest between two
}

func (l *ledger) note(r countinghouse.OrderResponse) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.last.IsZero() {
		l.pause = max(l.pause, time.Since(l.last))
	}
	l.answered[r.ClientOrderID], l.last = answer{r.OrderID, r.Durable}, time.Now()
}

// take returns the answers so far, and the longest pause since the last call.
func (l *ledger) take() (answered map[uint64]answer, pause time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	pause, l.pause = l.pause, 0
	return maps.Clone(l.answered), pause
}

// awaitAnswers returns once so many more orders are answered.
func (l *ledger) awaitAnswers(ctx context.Context, more int) error {
	ctx, cancel := context.WithTimeout(ctx, awaitMax)
	defer cancel()
	for wanted := l.count() + more; l.count() < wanted; {
		if !sleep.For(ctx, orderEvery) {
			return ctx.Err()
		}
	}
	return nil
}

func (l *ledger) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.answered)
}

func fund(ctx context.Context, t *countinghouse.Trader) (err error) {
	accounts := pb.NewAccountsClient(t.Conn())
	for id := uint64(1); id <= 2*clients && err == nil; id++ {
		if _, err = accounts.OpenAccount(ctx, &pb.OpenAccountRequest{Account: id}); err == nil {
			_, err = accounts.Deposit(ctx, &pb.CashRequest{Account: id, Amount: deposit})
		}
	}
	return err
}

// trade sends one client's orders until ctx ends. An order without an answer is no promise, and is not noted.
func (l *ledger) trade(ctx context.Context, t *countinghouse.Trader, client uint64) {
	for n := uint64(0); sleep.For(ctx, orderEvery); n++ {
		answered, err := t.Submit(ctx, countinghouse.SubmitRequest{
			Instrument: instrument, Account: 2*client + 1 + n%2, Side: []record.Side{record.Sell, record.Buy}[n%2],
			Price: countinghouse.MustDecimal(price), Volume: 1, Durable: client%2 == 0,
		})
		if err == nil {
			l.note(answered)
		}
	}
}

// stored is the orders of a feed: the order ids under each client order id.
type stored map[uint64][]uint64

// read adds a site's final orders after a position, and returns the last position.
func (s stored) read(ctx context.Context, site *Site, after string) (string, error) {
	for t, err := range countinghouse.Follow(ctx, countinghouse.FollowOptions{Shards: site.MapPath, After: after, UntilNow: true, Types: []string{"order"}}) {
		if err != nil {
			return "", err
		}
		for _, e := range t.Events {
			o := e.Detail.GetOrder()
			s[o.ClientOrderId] = append(s[o.ClientOrderId], o.OrderId)
		}
		after = t.Position
	}
	return after, nil
}

// lacks returns the answered orders that the feed does not have under their order id.
func (s stored) lacks(answered map[uint64]answer) map[uint64]answer {
	lost := maps.Clone(answered)
	maps.DeleteFunc(lost, func(id uint64, a answer) bool { return len(s[id]) > 0 && s[id][0] == a.orderID })
	return lost
}

func (s stored) doubled() (n uint64) {
	for _, orders := range s {
		n += uint64(len(orders) - 1)
	}
	return n
}
