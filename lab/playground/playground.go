// Package playground runs a whole exchange on one machine, with a moving market: storage nodes, two exchanges, a
// gateway, and traders that send order flow over gRPC. The user can kill any process and watch the others react. The
// playground restarts it after a few seconds.
package playground

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/exchange/connect"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/resend"
	"github.com/countinghouse/countinghouse/gateways/web"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/system/localuser"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lab/orderflow/recorded"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// Config describes a playground.
type Config struct {
	Dir     string // for all data; must exist. The data of earlier runs is kept
	Cluster string
	// Program is an executable with the subcommands "node", "exchange" and "gateway".
	Program     string
	NodeArgs    []string // further flags of the storage nodes
	Shards      []localcluster.Shard
	Instruments order.Set
	File        string          // the file that Instruments came from; empty for the default instruments
	Listen      string          // host:port of the gateway; empty for 8080 or another free port
	Users       localuser.Users // who may call gateway and exchanges, beside root and this one
	Rate        float64         // requests a second
	// Recording, if set, replaces the synthetic flow. Speed is a multiple of the recorded speed; 0 means as fast as
	// possible.
	Recording *recorded.Recording
	Speed     float64
}

// Guest is the user's account. The traders do not use it.
const Guest = 1000

const (
	// accounts is how many accounts trade, beside the guest's.
	accounts = 60
	// accountMoney is what each account starts with, in the currency: 500 million.
	accountMoney = "500000000"
	startWait    = time.Minute
	// restartAfter is how long a killed process stays down.
	restartAfter = 5 * time.Second
	checkEvery   = 250 * time.Millisecond
	preferredFIX = "127.0.0.1:9878"
)

// participants own the traders' accounts, round robin.
var participants = []string{"alder", "birch", "cedar", "elm", "larch", "oak"}

// playground is a running playground. Its methods are for one goroutine.
type playground struct {
	config  Config
	out     *output.Printer
	cluster *localcluster.Venue
	gateway *localcluster.Program
	fix     string // host:port for FIX clients
	conn    *grpc.ClientConn
	bot     bot
	traders traders
}

// bot holds the API key with which the guest's trading bot signs requests.
type bot struct {
	Key    string `json:"key"`
	Secret string `json:"secret"`
}

// makeKey generates the guest's API key and returns the path of the gateway's key file.
func (p *playground) makeKey() (file string, err error) {
	var line string
	if p.bot.Key, p.bot.Secret, line, err = web.NewSigningKey("guest", "trader", Guest); err != nil {
		return "", err
	}
	file = filepath.Join(p.config.Dir, "keys.txt")
	return file, os.WriteFile(file, []byte(line+"\n"), 0o600)
}

// Run runs a playground until ctx is done. It prints the addresses once the books are filled.
func Run(ctx context.Context, out *output.Printer, c Config) error {
	p := &playground{config: c, out: out}
	defer p.stop()
	err := p.start(ctx)
	if err == nil {
		err = p.run(ctx)
	}
	out.Note("stopping")
	return err
}

func (p *playground) start(ctx context.Context) error {
	c := &p.config
	p.out.Progress("starting storage nodes")
	var err error
	p.cluster, err = localcluster.StartVenue(ctx, localcluster.Options{Cluster: c.Cluster, Dir: c.Dir, Command: []string{c.Program, "node"}, Args: c.NodeArgs, Shards: c.Shards})
	if err != nil {
		return err
	}
	p.out.Progress("starting exchanges and gateway")
	if err := p.cluster.RunExchanges([]string{c.Program, "exchange"}, true, append(c.Users.Args(), "--instruments", c.File)...); err != nil {
		return err
	}
	keys, err := p.makeKey()
	if err != nil {
		return err
	}
	if p.fix = p.cluster.IfFree(preferredFIX); p.fix == "" {
		if p.fix, err = p.cluster.FreeAddress(); err != nil {
			return err
		}
	}
	command := []string{
		c.Program, "gateway", "--shards", p.cluster.MapPath, "--keys", keys, "--exchange", strings.Join(p.cluster.Exchanges.Addresses[:], ","), "--fix-listen", p.fix,
		"--fix-sessions", filepath.Join(c.Dir, "fix-sessions"),
	}
	p.gateway, err = p.cluster.StartProgram(ctx, "gateway", p.listen(), append(command, c.Users.Args()...)...)
	if err != nil {
		return err
	}
	if p.conn, err = connect.Dial(ctx, p.cluster.Exchanges.Addresses[:], nil); err != nil {
		return err
	}
	return p.fund(ctx)
}

// listen returns the gateway's listen address.
func (p *playground) listen() string {
	if strings.HasSuffix(p.config.Listen, ":0") {
		return "" // any free port
	}
	if p.config.Listen != "" {
		return p.config.Listen
	}
	return p.cluster.IfFree(localcluster.PagePreferred)
}

// fund waits until an exchange accepts requests, then opens the accounts and makes their deposits.
func (p *playground) fund(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startWait)
	defer cancel()
	entry := pb.NewAccountsClient(p.conn)
	for id := range uint64(accounts + 1) {
		of := participants[id%uint64(len(participants))]
		if id == 0 {
			id, of = Guest, ""
		}
		repeated, err := p.retry(ctx, func() error {
			_, err := entry.OpenAccount(ctx, &pb.OpenAccountRequest{Account: id, Participant: of})
			return err
		})
		if status.Code(err) == codes.AlreadyExists {
			if !repeated { // opened and funded by an earlier run
				continue
			}
			err = nil
		}
		deposits := []*pb.CashRequest{{Money: accountMoney}}
		if p.config.Recording != nil && id != Guest {
			deposits[0] = &pb.CashRequest{Amount: order.MaxAmount / 2} // in a recording, buyers never sell
		}
		for i := range p.config.Instruments.Instruments {
			deposits = append(deposits, assetDeposits(&p.config.Instruments.Instruments[i])...)
		}
		for n, d := range deposits {
			if err != nil {
				break
			}
			d.Account, d.Reference = id, id*uint64(len(deposits))+uint64(n)
			_, err = p.retry(ctx, func() error {
				_, err := entry.Deposit(ctx, d)
				return err
			})
		}
		if err != nil {
			return fmt.Errorf("account %d: %w", id, err)
		}
	}
	return nil
}

// retry repeats a request until an exchange answers it or a process exits. repeated means that an earlier attempt may
// have taken effect.
func (p *playground) retry(ctx context.Context, ask func() error) (repeated bool, err error) {
	var ended error
	again := func(err error) bool {
		if status.Code(err) != codes.Unavailable && status.Code(err) != codes.Unknown || ctx.Err() != nil {
			return false
		}
		repeated, ended = true, errors.Join(p.gateway.Ended(), p.cluster.Exchanges.Ended(0), p.cluster.Exchanges.Ended(1))
		return ended == nil
	}
	err = resend.Loop{Again: again}.Do(ctx, func(context.Context) error { return ask() })
	if ended != nil {
		return repeated, ended
	}
	if status.Code(err) == codes.DeadlineExceeded || err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = fmt.Errorf("%w; the exchanges have printed:\n%s\n\n%s", err, p.cluster.Exchanges.LogTail(0), p.cluster.Exchanges.LogTail(1))
	}
	return repeated, err
}

// assetDeposits returns the asset deposits that an account needs for the largest order on either side of a spot instrument.
// Without them nobody could sell.
func assetDeposits(t *order.Instrument) (stock []*pb.CashRequest) {
	switch {
	case !t.Spot():
		return nil
	case !t.Paired():
		return []*pb.CashRequest{{Instrument: t.Name(), Volume: t.MaxOrderVolume}}
	case !t.InCurrency():
		stock = append(stock, &pb.CashRequest{Asset: t.Quote.Name.String(), Amount: t.Turnover(t.UpperLimit * t.MaxOrderVolume)})
	}
	return append(stock, &pb.CashRequest{Asset: t.Base.Name.String(), Amount: t.MaxOrderVolume * t.BaseLot})
}

// run fills the books and then trades until ctx is done. Meanwhile it restarts killed processes.
func (p *playground) run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	kept := make(chan error, 1)
	go func() {
		kept <- p.restartExited(ctx)
		cancel()
	}()
	p.out.Progress("filling the books")
	err := p.fillBooks(ctx)
	if err == nil && ctx.Err() == nil {
		err = p.print()
	}
	if err == nil {
		err = p.trade(ctx)
	}
	cancel()
	return errors.Join(err, <-kept)
}

// process is a process that the playground restarts when it exits.
type process struct {
	name  string
	pid   func() int
	start func(context.Context) error
}

func (p *playground) kept() []process {
	var all []process
	for _, m := range p.cluster.Members() {
		all = append(all, process{"storage node " + m.ID, func() int { return p.cluster.PID(m.ID) }, func(ctx context.Context) error { return p.cluster.StartNode(ctx, m.ID) }})
	}
	for i := range p.cluster.Exchanges.Addresses {
		all = append(all, process{"exchange " + p.cluster.Exchanges.Addresses[i], func() int { return p.cluster.Exchanges.PID(i) }, func(context.Context) error { return p.cluster.Exchanges.Start(i) }})
	}
	return append(all, process{"gateway", p.gateway.PID, func(context.Context) error { return p.gateway.Restart() }})
}

// restartExited restarts processes that have exited.
func (p *playground) restartExited(ctx context.Context) error {
	all, since := p.kept(), map[string]time.Time{}
	for ; ctx.Err() == nil; sleep.For(ctx, checkEvery) {
		for _, one := range all {
			gone, known := since[one.name]
			switch {
			case one.pid() != 0:
				delete(since, one.name)
			case !known:
				since[one.name] = time.Now()
				p.out.Note("%s has ended; it is started again in %v", one.name, restartAfter)
			case time.Since(gone) >= restartAfter:
				if err := one.start(ctx); err != nil && ctx.Err() == nil {
					return err
				}
				p.out.Note("%s runs again, as process %d", one.name, one.pid())
			}
		}
	}
	return nil
}

// stop ends all processes.
func (p *playground) stop() {
	if p.conn != nil {
		_ = p.conn.Close() // nothing waits for an answer
	}
	if p.gateway != nil {
		p.gateway.Stop()
	}
	if p.cluster != nil {
		p.cluster.Stop()
	}
}
