package path

import (
	"context"
	"fmt"
	"math/rand/v2"

	"github.com/countinghouse/countinghouse/bench/history"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// crossing returns a buy or a sell. Up to half of these orders trade with a resting one.
func (v *venue) crossing() *pb.SubmitRequest {
	o := &pb.SubmitRequest{Instrument: v.names[rand.IntN(len(v.names))], Account: buyer, Side: pb.Side_SIDE_BUY, Offset: pb.Offset_OFFSET_OPEN, Price: price, Volume: 1}
	if rand.IntN(2) == 0 {
		o.Account, o.Side = seller, pb.Side_SIDE_SELL
	}
	o.Account += 2 * uint64(rand.IntN(v.traders+1))
	return o
}

// unmatched returns the order that the gateways' clients send. Nobody sells in their venue.
func (v *venue) unmatched() *pb.SubmitRequest {
	return &pb.SubmitRequest{
		Instrument: instrument, Account: buyer, Side: pb.Side_SIDE_BUY, Offset: pb.Offset_OFFSET_OPEN, Price: price, Volume: 1,
		TimeInForce: pb.TimeInForce_TIME_IN_FORCE_IOC,
	}
}

// A target is one exchange of a pair, by its role.
type target int

const (
	activeExchange target = iota
	standbyExchange
)

func (v *venue) entry(at target) pb.OrderEntryClient {
	return pb.NewOrderEntryClient(v.trading[v.active^int(at)])
}

func checkAnswer(r *pb.OrderResponse, durable bool) error {
	if r.RejectReason != "" || durable && !r.Durable {
		return fmt.Errorf("the exchange answers %v", r)
	}
	return nil
}

func (v *venue) session(next func() *pb.SubmitRequest, durable bool) connector {
	return v.sessionAt(activeExchange, next, durable)
}

func (v *venue) sessionAt(at target, next func() *pb.SubmitRequest, durable bool) connector {
	return func(ctx context.Context) (*connection, error) {
		roles, err := v.roles(ctx)
		if err != nil {
			return nil, err
		}
		session, err := v.entry(at).Session(ctx)
		var last uint64
		return &connection{
			send: func(id int) error {
				o := next()
				o.Durable = durable
				return session.Send(&pb.SessionRequest{RequestId: uint64(id), Request: &pb.SessionRequest_Submit{Submit: o}})
			},
			receive: func() (int, error) {
				answer, err := session.Recv()
				if err != nil {
					return 0, err
				}
				last = max(last, answer.Response.GlobalSeq)
				return int(answer.RequestId), checkAnswer(answer.Response, durable)
			},
			drain:    func() error { return v.awaitShards(ctx, last) },
			close:    func() { _ = session.CloseSend() },
			roles:    roles,
			counters: func() (map[string]float64, error) { return v.upkeep(ctx) },
		}, err
	}
}

// bareAppend writes single records to a new stream in the journal's shard. It stops the exchange for good, because these
// records are no part of the exchange's history.
func (v *venue) bareAppend(ctx context.Context) (*connection, error) {
	v.StopExchanges()
	roles, err := v.roles(ctx)
	if err != nil {
		return nil, err
	}
	stream := history.Streams(1)[0]
	epoch, err := v.addStream(ctx, stream.Symbol)
	if err != nil {
		return nil, err
	}
	appender, err := v.storage.Append(ctx, v.storage.JournalShard().Name)
	return &connection{
		send: func(id int) error {
			batch, err := stream.Batch(epoch, uint64(id), 1)
			if err != nil {
				return err
			}
			return appender.Send(batch)
		},
		receive: func() (int, error) {
			ack, err := appender.Recv()
			if err == nil && ack.Error != nil {
				err = ack.Error
			}
			return int(ack.LastSeq), err
		},
		close: appender.Close,
		roles: roles,
	}, err
}

// addStream opens a new stream in the journal's shard, with an epoch above the exchange's.
func (v *venue) addStream(ctx context.Context, symbol record.Symbol) (epoch uint64, err error) {
	m := v.Map()
	shard := m.ShardOf(record.AccountStream)
	shard.Instruments = append(shard.Instruments, symbol.String())
	storage, err := client.New(m, client.Options{})
	if err != nil {
		return 0, err
	}
	defer storage.Close()
	if _, err := storage.AssignInstruments(ctx, shard.Name, shard.Instruments); err != nil {
		return 0, err
	}
	journal, err := v.storage.Journal(ctx)
	if err != nil {
		return 0, err
	}
	epoch = journal.GetEpoch() + 1
	_, err = storage.OpenStream(ctx, symbol, epoch)
	return epoch, err
}
