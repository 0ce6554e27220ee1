package twosites

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/countinghouse/countinghouse"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/recorder/recorderpb"
	"github.com/countinghouse/countinghouse/recorder/sites/host"
)

// Report is the outcome of a trial. Orders count from the clients' ledger of answers.
type Report struct {
	Answered uint64 `json:"orders_answered"`
	Doubled  uint64 `json:"orders_doubled"`

	LostInSwitch  uint64  `json:"lost_in_switch"`
	SwitchPauseMS float64 `json:"switch_pause_ms"`

	LostWithSite     uint64  `json:"lost_with_site"`
	DurableLost      uint64  `json:"durable_lost_with_site"`
	DurableKept      uint64  `json:"durable_kept_by_lost_site"`
	PromotionPauseMS float64 `json:"promotion_pause_ms"` // from the kill on

	InStep bool `json:"sites_identical"` // at the end, the lost site is a replica with the other's state
}

// OK reports whether the promises of a second site have held.
func (r *Report) OK() bool {
	return r.LostInSwitch == 0 && r.Doubled == 0 && r.DurableKept == r.DurableLost && r.InStep
}

// trial is one run of Try.
type trial struct {
	*Rig
	Report
	ledger   ledger
	trader   *countinghouse.Trader
	phase    time.Duration
	progress func(format string, args ...any)
}

// Try trades at the first site, switches to the second, kills that, promotes the first, and brings the second back. It
// trades for phase between the steps.
func (r *Rig) Try(ctx context.Context, phase time.Duration, progress func(format string, args ...any)) (_ Report, err error) {
	t := &trial{Rig: r, phase: phase, progress: progress, ledger: ledger{answered: make(map[uint64]answer)}}
	addresses := append(r.First.Exchanges.Addresses[:len(r.First.Conns):len(r.First.Conns)], r.Second.Exchanges.Addresses[:len(r.Second.Conns)]...)
	if t.trader, err = countinghouse.Dial(countinghouse.DialOptions{Exchanges: addresses}); err != nil {
		return Report{}, err
	}
	defer t.trader.Close()
	if _, err := r.First.Active(ctx); err != nil {
		return Report{}, err
	}
	if err := t.whileTrading(ctx, t.switchSites, t.loseSite); err != nil {
		return Report{}, err
	}
	err = t.count(ctx)
	return t.Report, err
}

func (t *trial) whileTrading(ctx context.Context, steps ...func(context.Context) error) error {
	funder, err := countinghouse.Dial(countinghouse.DialOptions{Exchanges: t.First.Exchanges.Addresses[:1]})
	if err != nil {
		return err
	}
	if err := errors.Join(fund(ctx, funder), funder.Close()); err != nil {
		return err
	}
	trading, stop := context.WithCancel(ctx)
	var traders sync.WaitGroup
	defer traders.Wait()
	defer stop()
	for client := range uint64(clients) {
		traders.Go(func() { t.ledger.trade(trading, t.trader, client) })
	}
	t.progress("trading at the first site, which the second follows from %v away", RoundTrip)
	for _, step := range append([]func(context.Context) error{t.goOn}, steps...) {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// goOn waits for answers, and then for a phase of trading.
func (t *trial) goOn(ctx context.Context) error {
	if err := t.ledger.awaitAnswers(ctx, 4*clients); err != nil {
		return fmt.Errorf("no site takes orders: %w", err)
	}
	sleep.For(ctx, t.phase)
	return ctx.Err()
}

// switchSites also shows that a feed's position from the first site is valid at the second.
func (t *trial) switchSites(ctx context.Context) error {
	orders := make(stored)
	position, err := orders.read(ctx, t.First, "")
	if err != nil {
		return err
	}
	t.progress("switching to the second site")
	t.ledger.take()
	if err := t.Switch(ctx, t.First, t.Second); err != nil {
		return err
	}
	if err := t.goOn(ctx); err != nil {
		return err
	}
	answered, pause := t.ledger.take()
	if err := t.awaitDurable(ctx); err != nil {
		return err
	}
	if _, err := orders.read(ctx, t.Second, position); err != nil {
		return fmt.Errorf("follow the second site from a position of the first: %w", err)
	}
	t.LostInSwitch, t.SwitchPauseMS = uint64(len(orders.lacks(answered))), float64(pause.Milliseconds())
	return t.First.AwaitRecords(ctx, t.Second)
}

// Switch hands over from one site to the other, and waits until that trades. On a busy machine the replica may lag, so a
// refusal is not final.
func (*Rig) Switch(ctx context.Context, from, to *Site) (err error) {
	for began := time.Now(); ; {
		if err := to.AwaitRecords(ctx, from); err != nil {
			return err
		}
		_, err = from.Sites.Switch(ctx, &recorderpb.SwitchRequest{Reason: "a trial"})
		if status.Code(err) != codes.FailedPrecondition || time.Since(began) > awaitMax {
			break
		}
	}
	if _, waitErr := to.Await(ctx, "trade", func(at *recorderpb.SiteStatus) bool { return at.Trades }); waitErr != nil {
		return errors.Join(err, waitErr)
	}
	return nil
}

// awaitDurable returns when all orders that were answered before are durable.
func (t *trial) awaitDurable(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, awaitMax)
	defer cancel()
	for control, published := pb.NewControlClient(t.trader.Conn()), uint64(0); sleep.For(ctx, orderEvery); {
		role, err := control.Role(ctx, &pb.RoleRequest{})
		if err != nil || !role.Active {
			continue
		}
		if published == 0 {
			published = role.GlobalSeq
		}
		for _, s := range []*Site{t.First, t.Second} {
			if at, err := s.Sites.Status(ctx, &recorderpb.SiteStatusRequest{}); err == nil && at.Trades && at.End >= published {
				return nil
			}
		}
	}
	return fmt.Errorf("the last orders do not become durable: %w", ctx.Err())
}

// loseSite cuts the link first, as a failing site may, so that the second site has records that the first one lacks.
func (t *trial) loseSite(ctx context.Context) error {
	t.progress("killing all processes of the second site with SIGKILL, and promoting the first")
	t.ledger.take()
	lift := t.Cut()
	sleep.For(ctx, RoundTrip)
	t.Second.Kill()
	lift()
	_, err := t.First.Sites.Promote(ctx, &recorderpb.PromoteRequest{Reason: "a trial"})
	if err == nil {
		_, err = t.First.Await(ctx, "trade", func(at *recorderpb.SiteStatus) bool { return at.Trades })
	}
	if err == nil {
		err = t.goOn(ctx)
	}
	if err != nil {
		return err
	}
	_, pause := t.ledger.take()
	t.PromotionPauseMS = float64(pause.Milliseconds())
	t.progress("starting the second site again: it keeps what only it has, and follows the first")
	if err := t.Second.Revive(ctx); err != nil {
		return err
	}
	return t.Second.AwaitRecords(ctx, t.First)
}

// count compares the ledger with the surviving history, and the two sites with each other.
func (t *trial) count(ctx context.Context) error {
	orders := make(stored)
	answered, _ := t.ledger.take()
	if err := t.awaitDurable(ctx); err != nil {
		return err
	}
	if _, err := orders.read(ctx, t.First, ""); err != nil {
		return err
	}
	kept, err := t.Second.kept(ctx)
	if err != nil {
		return err
	}
	lost := orders.lacks(answered)
	t.Answered, t.Doubled, t.LostWithSite = uint64(len(answered)), orders.doubled(), uint64(len(lost))-min(uint64(len(lost)), t.LostInSwitch)
	nowhere := kept.lacks(lost)
	for id, a := range lost {
		if _, gone := nowhere[id]; a.durable {
			if t.DurableLost++; !gone {
				t.DurableKept++
			}
		}
	}
	t.InStep, err = t.Identical(ctx)
	return err
}

// kept returns the orders that a site has given up.
func (s *Site) kept(ctx context.Context) (stored, error) {
	orders := make(stored)
	at, err := s.Sites.Status(ctx, &recorderpb.SiteStatusRequest{})
	if err != nil || at.Abandoned == nil {
		return orders, err
	}
	_, dir, _ := strings.Cut(at.Abandoned.Kept, ":")
	f, err := os.Open(filepath.Join(dir, host.EventsFile))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	lines := bufio.NewScanner(f)
	for lines.Buffer(nil, 1<<26); lines.Scan(); {
		var t feedpb.Transaction
		if err := protojson.Unmarshal(lines.Bytes(), &t); err != nil {
			return nil, err
		}
		for _, e := range t.Events {
			if o := e.GetOrder(); o != nil {
				orders[o.ClientOrderId] = append(orders[o.ClientOrderId], o.OrderId)
			}
		}
	}
	return orders, lines.Err()
}

// Identical waits until the exchanges of both sites are at the same record, and compares their books and accounts.
func (r *Rig) Identical(ctx context.Context) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, awaitMax)
	defer cancel()
	for sleep.For(ctx, orderEvery) {
		first, errFirst := pb.NewControlClient(r.First.conn).State(ctx, &pb.StateRequest{})
		second, errSecond := pb.NewControlClient(r.Second.conn).State(ctx, &pb.StateRequest{})
		if errFirst == nil && errSecond == nil && first.GlobalSeq == second.GlobalSeq {
			return first.Hash == second.Hash, nil
		}
	}
	return false, fmt.Errorf("the sites do not reach the same record: %w", ctx.Err())
}
