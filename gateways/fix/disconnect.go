package fix

import (
	"context"
	"crypto/sha256"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/resend"
	"github.com/countinghouse/countinghouse/gateways/fix/faults"
	"github.com/countinghouse/countinghouse/gateways/fix/tags"
	"github.com/countinghouse/countinghouse/gateways/fix/wire"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

// Cancel on disconnect is a countdown in the exchange for each account of a connection. The gateway renews it while the
// connection lasts, and cuts it short at the end. If the gateway dies, the countdown runs out by itself.

const (
	// countdownTime is how long orders outlive a gateway that has died.
	countdownTime = 10 * time.Second
	// renewEvery is the pause between renewals.
	renewEvery = 2 * time.Second

	cancelsField = "CancelOrdersOnDisconnect (8013): "
)

// wantsCancels reports whether a Logon asks for cancel on disconnect.
func wantsCancels(m wire.Message, h *Holder) (bool, error) {
	switch value := m.Get(tags.CancelOnDisconnect); value {
	case "", "N":
		return false, nil
	case "Y":
		return true, h.May(pb.Countdowns_CancelAfter_FullMethodName)
	default:
		return false, fmt.Errorf(cancelsField+"%.10q: use Y (all orders of the account) or N", value)
	}
}

// guard has the countdowns of a connection. Only the goroutine that reads the client's messages uses it.
type guard struct {
	server     *Server
	name       string // of the countdowns; a session has the same one on every gateway
	connected  context.Context
	disconnect context.CancelFunc
	countdowns map[uint64]*countdown // by account
	running    sync.WaitGroup
}

// beginGuard turns cancel on disconnect on. It logs the client out if the exchange cannot do that.
func (t *trader) beginGuard(login string, account uint64) {
	sum := sha256.Sum256([]byte(login + "\x00" + t.session.Client()))
	g := &guard{server: t.server, name: fmt.Sprintf("fix-%x", sum[:16]), countdowns: map[uint64]*countdown{}}
	g.connected, g.disconnect = context.WithCancel(t.server.running)
	if t.guard = g; account == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(g.connected, answerMax)
	defer cancel()
	if err := g.of(account).ensure(ctx); impossible(err) { // after other errors, renewals and orders try again
		t.session.Logout(unguarded(err).Text)
	}
}

// Disconnected cancels the orders of a guarded connection.
func (t *trader) Disconnected() {
	if g := t.guard; g != nil {
		t.guard = nil
		g.disconnect()
		g.running.Wait()
	}
}

// guarded returns an error if an order or replace would outlive a connection that has asked for cancels.
func (r *request) guarded(account uint64) error {
	if g := r.trader.guard; g != nil {
		if err := g.of(account).ensure(r); err != nil {
			return unguarded(err)
		}
	}
	return nil
}

func unguarded(err error) *faults.Fault {
	return &faults.Fault{Text: cancelsField + "the exchange does not take the countdown: " + status.Convert(err).Message()}
}

// impossible reports whether an error of a countdown will not pass by itself.
func impossible(err error) bool {
	code := status.Code(err)
	return code == codes.Unimplemented || code == codes.FailedPrecondition || code == codes.PermissionDenied || faults.Of(err).Reason == "too-many-countdowns"
}

var whilePassing = resend.Loop{Again: func(err error) bool {
	f := faults.Of(err)
	return !impossible(err) && (f.Unsure || f.Reason == "too-many-requests")
}}

// of returns an account's countdown, which is renewed from now on.
func (g *guard) of(account uint64) *countdown {
	c := g.countdowns[account]
	if c == nil {
		c = &countdown{server: g.server, name: g.name, account: account}
		g.countdowns[account] = c
		g.running.Go(func() { c.run(g.connected) })
	}
	return c
}

type countdown struct {
	server  *Server
	name    string
	account uint64

	calling sync.Mutex                // held during a renewal, so that no order overtakes the cancels of the first
	renewed atomic.Pointer[time.Time] // when the last successful renewal began; nil before the first
}

// run renews the countdown until the connection ends, and then lets it run out.
func (c *countdown) run(connected context.Context) {
	log := c.server.options.Log.With("account", c.account)
	for sleep.For(connected, renewEvery) {
		// The disconnect does not abort a renewal, which could then overtake the last call.
		ctx, cancel := context.WithTimeout(c.server.running, answerMax)
		if err := c.renew(ctx); err != nil && connected.Err() == nil && c.renewed.Load() != nil {
			log.Warn("the countdown of a FIX client is not renewed, so its orders may be cancelled", "error", err)
		}
		cancel()
	}
	ctx, cancel := context.WithTimeout(c.server.running, answerMax)
	defer cancel()
	if _, err := c.set(ctx, time.Millisecond); err != nil && c.renewed.Load() != nil {
		log.Warn("the orders of a disconnected FIX client stay until its countdown runs out", "error", err)
	}
}

// ensure returns nil if the countdown runs for as long as a request can take. It renews one that is late.
func (c *countdown) ensure(ctx context.Context) error {
	if at := c.renewed.Load(); at != nil && time.Since(*at) < countdownTime-answerMax {
		return nil
	}
	return c.renew(ctx)
}

// renew starts the countdown again. If the first renewal finds it running, the session's previous connection has ended
// with its gateway. The client expects that connection's orders to be gone, so renew cancels them.
func (c *countdown) renew(ctx context.Context) error {
	c.calling.Lock()
	defer c.calling.Unlock()
	began := time.Now()
	wasRunning, err := c.set(ctx, countdownTime)
	if wasRunning && c.renewed.Load() == nil {
		err = whilePassing.Do(ctx, func(ctx context.Context) error {
			_, err := c.server.entry.CancelAll(ctx, &pb.CancelAllRequest{Account: c.account})
			return err
		})
	}
	if err == nil {
		c.renewed.Store(&began)
	}
	return err
}

func (c *countdown) set(ctx context.Context, left time.Duration) (wasRunning bool, err error) {
	r := &pb.CancelAfterRequest{Account: c.account, Name: c.name, TimeoutMillis: uint32(left.Milliseconds())}
	err = whilePassing.Do(ctx, func(ctx context.Context) error {
		got, err := pb.NewCountdownsClient(c.server.options.Exchange).CancelAfter(ctx, r)
		wasRunning = got.GetWasRunning()
		return err
	})
	return wasRunning, err
}
