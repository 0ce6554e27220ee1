package takeover

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

const (
	shardClients = 6
	shardCash    = int64(1) << 50
)

// OnShard is a pair of exchanges and their clients. The exchanges use one shard of a cluster, and any other that owns one
// of Instruments. The remaining shards have other writers.
type OnShard struct {
	*localcluster.Exchanges
	traffic *Traffic
	cluster *localcluster.Cluster
	shard   string
	file    string // shard map
}

// Instruments returns the streams that the exchanges' shards must own: the accounts' stream, and then the instruments.
func Instruments() ([]string, error) {
	set, err := order.DefaultSet()
	names := []string{record.AccountStream}
	for i := range set.Instruments {
		names = append(names, set.Instruments[i].Symbol.String())
	}
	return names, err
}

// StartOnShard runs command twice, with the exchanges' files in dir, and starts the clients.
func StartOnShard(ctx context.Context, c *localcluster.Cluster, shard, dir string, command []string, seed uint64, dial ...grpc.DialOption) (*OnShard, error) {
	s := &OnShard{cluster: c, shard: shard, file: filepath.Join(dir, "exchange.yaml")}
	set, err := order.DefaultSet()
	if err != nil {
		return nil, err
	}
	outbox := filepath.Join(dir, "outbox")
	if err := errors.Join(s.WriteMap(), s.openAccounts(ctx, set, outbox)); err != nil {
		return nil, fmt.Errorf("exchanges: %w", err)
	}
	if s.Exchanges, err = c.StartExchanges(command, s.file, [2]string{outbox, outbox + "-2"}, "--checkpoint-every", "5s"); err != nil {
		return nil, err
	}
	terms := &set.Instruments[0]
	s.traffic, err = Start(ctx, Config{
		Exchanges: s.Exchanges, Dial: dial, Instrument: terms.Symbol.String(),
		Price: (terms.LowerLimit + terms.UpperLimit) / 2, Seed: seed, Clients: shardClients,
	})
	if err != nil {
		s.Stop()
	}
	return s, err
}

func (s *OnShard) shards() *client.Map {
	m := s.cluster.Map()
	streams, _ := Instruments() // StartOnShard has read the same set
	m.Shards = slices.DeleteFunc(m.Shards, func(other client.Shard) bool {
		return other.Name != s.shard && !slices.ContainsFunc(other.Instruments, func(name string) bool { return slices.Contains(streams, name) })
	})
	return m
}

// WriteMap rewrites the exchanges' shard map with the current members.
func (s *OnShard) WriteMap() error {
	b, err := s.shards().YAML()
	if err != nil {
		return err
	}
	return atomicfile.Write(s.file, b)
}

func (s *OnShard) openAccounts(ctx context.Context, set order.Set, outbox string) error {
	x, err := exchange.Open(ctx, exchange.Config{Config: recorder.Config{Shards: s.shards(), OutboxDir: outbox, Init: true}, Instruments: set})
	if err != nil {
		return err
	}
	for id := uint64(1); id <= shardClients && err == nil; id++ {
		if r := x.Router().OpenAccount(id); r.Reason != risk.OK {
			err = fmt.Errorf("account %d: %s", id, r.Reason)
		} else if r := x.Router().Deposit(id, shardCash, id); r.Reason != risk.OK {
			err = fmt.Errorf("deposit to account %d: %s", id, r.Reason)
		}
	}
	_, closeErr := x.Close()
	return errors.Join(err, closeErr)
}

// AwaitDurable waits until a new order is answered as durable, and returns which exchange did so.
func (s *OnShard) AwaitDurable(ctx context.Context) (active int, err error) {
	return s.traffic.awaitDurable(ctx)
}

// End stops the trading and both exchanges. It returns an error if no exchange is active, if a shard does not catch up,
// or if the active exchange's state differs from a replay of the shards' records.
func (s *OnShard) End(ctx context.Context) (Report, error) {
	defer s.Stop()
	defer s.traffic.Close()
	r, final, err := s.traffic.End(ctx)
	if err == nil {
		err = AwaitDelivery(ctx, s.shards())
	}
	if err != nil {
		return r, err
	}
	c, err := client.New(s.shards(), client.Options{})
	if err != nil {
		return r, err
	}
	defer c.Close()
	leaders := func(string) client.Replica { return client.Replica{} } // so that the journal fills no gap
	rebuilt, err := exchange.Rebuild(ctx, c, exchange.RebuildOptions{From: leaders})
	if err == nil && rebuilt.State.Hash() != final.Hash {
		err = errors.New("the exchange's state differs from a replay of its records")
	}
	return r, err
}
