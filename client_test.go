//go:build linux

package countinghouse_test

import (
	"context"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/exchange/access"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/web"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
)

func TestMain(m *testing.M) { gatewaytest.Main(m) }

var quiet = slog.New(slog.DiscardHandler)

// venue is an exchange with its shards, as its clients see it.
type venue struct {
	*gatewaytest.World
	t      *testing.T
	shards string
	trader *countinghouse.Trader
}

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func venueOf(t *testing.T, w *gatewaytest.World) *venue {
	t.Helper()
	v := &venue{World: w, t: t, shards: filepath.Join(t.TempDir(), "shards.yaml"), trader: dialTrader(t, w.Address)}
	text, err := w.Cluster.Map().YAML()
	succeed(t, err)
	succeed(t, os.WriteFile(v.shards, text, 0o600))
	return v
}

func dialTrader(t *testing.T, addresses ...string) *countinghouse.Trader {
	t.Helper()
	trader, err := countinghouse.Dial(countinghouse.DialOptions{Exchanges: addresses})
	succeed(t, err)
	t.Cleanup(func() { trader.Close() })
	return trader
}

// gateway starts a gateway. own may be nil.
func (v *venue) gateway(own *identity.Source) (address string, stop func()) {
	v.t.Helper()
	s, err := web.New(web.Options{Exchange: v.Exchange, Storage: v.Storage, Tapes: v.Tapes, Access: web.Access{Methods: access.Methods, TLS: own}, Log: quiet})
	succeed(v.t, err)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	succeed(v.t, err)
	go s.Serve(l)
	stop = sync.OnceFunc(func() { s.Stop(0) })
	v.t.Cleanup(stop)
	return l.Addr().String(), stop
}

func (v *venue) open(account uint64, participant string) {
	v.t.Helper()
	_, err := pb.NewAccountsClient(v.Exchange).OpenAccount(v.t.Context(), &pb.OpenAccountRequest{Account: account, Participant: participant})
	succeed(v.t, err)
	v.deposit(account, "10000000", "")
}

func (v *venue) deposit(account uint64, amount, asset string) {
	v.t.Helper()
	_, err := pb.NewAccountsClient(v.Exchange).Deposit(v.t.Context(), &pb.CashRequest{Account: account, Money: amount, Asset: asset, Durable: true})
	succeed(v.t, err)
}

func oneLot(instrument string, account uint64, side countinghouse.Side, price string) countinghouse.SubmitRequest {
	return countinghouse.SubmitRequest{Instrument: instrument, Account: account, Side: side, Price: countinghouse.MustDecimal(price), Volume: 1, Durable: true}
}

// trade makes the maker sell a lot to the taker.
func (v *venue) trade(instrument string, maker, taker uint64, price string) {
	v.t.Helper()
	for _, r := range []countinghouse.SubmitRequest{oneLot(instrument, maker, countinghouse.Sell, price), oneLot(instrument, taker, countinghouse.Buy, price)} {
		_, err := v.trader.Submit(patient(v.t), r)
		succeed(v.t, err)
	}
}

// patient returns a context that lifts the Trader's own timeout.
func patient(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	t.Cleanup(cancel)
	return ctx
}

// read follows until now, from the shards unless the options name servers.
func (v *venue) read(o countinghouse.FollowOptions) (events []countinghouse.Event, position string, err error) {
	if o.UntilNow, o.Progress = true, true; o.Servers == nil {
		o.Shards = v.shards
	}
	for tx, err := range countinghouse.Follow(v.t.Context(), o) {
		if err != nil {
			return events, position, err
		}
		events, position = append(events, tx.Events...), tx.Position
	}
	return events, position, nil
}

func (v *venue) events(o countinghouse.FollowOptions) []countinghouse.Event {
	v.t.Helper()
	events, _, err := v.read(o)
	succeed(v.t, err)
	return events
}

// position returns the position after all records so far, and waits until the shards have them.
func (v *venue) position() string {
	v.t.Helper()
	v.Drain(v.t)
	_, position, err := v.read(countinghouse.FollowOptions{})
	succeed(v.t, err)
	return position
}
