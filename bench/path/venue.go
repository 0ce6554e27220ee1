package path

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/countinghouse/countinghouse/bench/child"
	"github.com/countinghouse/countinghouse/gateways/web"
	"github.com/countinghouse/countinghouse/internal/sleep"
	"github.com/countinghouse/countinghouse/lab/localcluster"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

const (
	members    = 3
	instrument = "C00000" // the first of each layout
	price      = "1000"
	buyer      = 1
	seller     = 2
	funds      = 1e13
	pollEvery  = 2 * time.Millisecond

	termsHead = "currency: CNY\nminor_unit: \"0.01\"\ninstruments:\n"
	termsLine = `- {name: %s, tick: "1", multiplier: "1", long_margin: "0.1", short_margin: "0.1", reference_price: "1000", price_limit: "0.2", ` +
		`fees: {per: lot, open: "0", close: "0", close_today: "0"}, max_order_volume: 1000, position_limit: 0}` + "\n"
)

// A layout spreads instruments evenly over shards. The first shard has the journal too.
type layout struct{ instruments, shards int }

func (l layout) String() string {
	if l == smallest {
		return "1 instrument on 1 shard"
	}
	return fmt.Sprintf("%d instruments on %d shards", l.instruments, l.shards)
}

// A venue is the shards of a layout and one exchange.
type venue struct {
	layout
	*localcluster.Venue
	storage  *client.Client
	dir      string
	names    []string
	accounts uint64
}

func (v *venue) start(ctx context.Context, dir string) error {
	*v = venue{layout: v.layout, dir: dir}
	shards := make([]localcluster.Shard, v.shards)
	for i := range shards {
		shards[i] = localcluster.Shard{Name: fmt.Sprintf("s%d", i), Replicas: members}
	}
	shards[0].Instruments = []string{record.AccountStream}
	for i := range v.instruments {
		s, name := &shards[i%v.shards], fmt.Sprintf("C%05d", i)
		s.Instruments, v.names = append(s.Instruments, name), append(v.names, name)
	}
	node, err := child.Command("node")
	if err != nil {
		return err
	}
	if v.Venue, err = localcluster.StartVenue(ctx, localcluster.Options{Cluster: "bench", Dir: dir, Command: node, Shards: shards}); err != nil {
		return err
	}
	if v.storage, err = client.New(v.Map(), client.Options{}); err != nil {
		return err
	}
	return v.startExchange(ctx)
}

func (v *venue) startExchange(ctx context.Context) error {
	terms, file := []byte(termsHead), filepath.Join(v.dir, "terms.yaml")
	for _, name := range v.names {
		terms = fmt.Appendf(terms, termsLine, name)
	}
	if err := os.WriteFile(file, terms, 0o600); err != nil {
		return err
	}
	exchange, err := child.Command("exchange")
	if err == nil {
		err = v.RunExchanges(exchange, false, "--instruments", file)
	}
	for err == nil && v.accounts < seller {
		_, err = v.newAccount(ctx)
	}
	return err
}

func (v *venue) newAccount(ctx context.Context) (uint64, error) {
	v.accounts++
	return v.accounts, v.Fund(ctx, v.accounts, funds)
}

func (v *venue) stop() {
	if v.storage != nil {
		_ = v.storage.Close()
	}
	if v.Venue != nil {
		v.Close()
	}
}

// roles names the running processes.
func (v *venue) roles(ctx context.Context) (map[int]string, error) {
	roles := map[int]string{}
	if v.Exchanges != nil {
		roles[v.Exchanges.PID(0)] = "exchange"
	}
	journal := v.storage.JournalShard().Name
	leader, err := v.storage.Leader(ctx, journal)
	for _, m := range v.Members() {
		switch pid := v.PID(m.ID); {
		case m.ID == leader.GetId():
			roles[pid] = "leader"
		case m.Shard == journal:
			roles[pid] = "followers"
		default:
			roles[pid] = "other shards"
		}
	}
	return roles, err
}

// awaitShards waits until every shard has its records up to a global sequence number.
func (v *venue) awaitShards(ctx context.Context, through uint64) error {
	for shards := v.storage.Map().Shards; len(shards) > 0; {
		switch at, err := v.storage.Position(ctx, shards[0].Name); {
		case err != nil:
			return err
		case at.CompleteThrough >= through:
			shards = shards[1:]
		case !sleep.For(ctx, pollEvery):
			return fmt.Errorf("shard %s has %d of %d records", shards[0].Name, at.CompleteThrough, through)
		}
	}
	return nil
}

// A login is what a client needs to trade through a gateway.
type login struct {
	http, fix   string // addresses
	key, secret string
}

// throughGateway gives each connection a gateway and an account of its own, so that no earlier client is still served.
func (v *venue) throughGateway(connect func(context.Context, login) (*connection, error)) func(context.Context) (*connection, error) {
	return func(ctx context.Context) (*connection, error) {
		roles, err := v.roles(ctx)
		if err != nil {
			return nil, err
		}
		gateway, l, err := v.startGateway(ctx)
		if err != nil {
			return nil, err
		}
		c, err := connect(ctx, l)
		if err != nil {
			gateway.Stop()
			return nil, err
		}
		roles[gateway.PID()] = "gateway"
		return &connection{send: c.send, receive: c.receive, roles: roles, close: func() { c.close(); gateway.Stop() }}, nil
	}
}

func (v *venue) startGateway(ctx context.Context) (gateway *localcluster.Program, l login, err error) {
	account, err := v.newAccount(ctx)
	if err != nil {
		return nil, l, err
	}
	var line string
	if l.key, l.secret, line, err = web.NewSigningKey("bench", "trader", account); err != nil {
		return nil, l, err
	}
	name := fmt.Sprintf("gateway-%d", account)
	keys := filepath.Join(v.dir, name+".keys")
	if err := os.WriteFile(keys, []byte(line), 0o600); err != nil {
		return nil, l, err
	}
	if l.fix, err = v.FreeAddress(); err != nil {
		return nil, l, err
	}
	command, err := child.Command("gateway", "--shards", v.MapPath, "--keys", keys, "--exchange", v.Exchanges.Addresses[0],
		"--fix-listen", l.fix, "--fix-sessions", filepath.Join(v.dir, name), "--client-rate", "1000000", "--client-calls-max", "1000")
	if err != nil {
		return nil, l, err
	}
	if gateway, err = v.StartProgram(ctx, name, "", command...); err == nil {
		l.http = gateway.Address()
	}
	return gateway, l, err
}
