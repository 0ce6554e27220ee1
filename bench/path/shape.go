package path

import (
	"fmt"
	"math/rand/v2"

	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/bench/spot"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/sidecarpb"
)

// A shape is a kind of trade, as we and NATS get it. One goroutine at a time may make trades or messages.
type shape interface {
	tick() string
	trade(sequence uint64, instruments []string) countinghouse.Trade
	// message returns the payload for n trades.
	message(n int) ([]byte, error)
	// decode is what a consumer of NATS does with a message.
	decode(payload []byte) error
}

// bareTrades have only numbers. NATS gets as many bytes, and nobody looks into them.
type bareTrades struct{}

var zeroRecords [bulkMax * record.Size]byte

func (bareTrades) tick() string                  { return "1" }
func (bareTrades) message(n int) ([]byte, error) { return zeroRecords[:n*record.Size], nil }
func (bareTrades) decode([]byte) error           { return nil }

func (bareTrades) trade(sequence uint64, instruments []string) countinghouse.Trade {
	r := rand.Uint64()
	return countinghouse.Trade{
		Instrument: instruments[r%uint64(len(instruments))], ID: sequence, Price: countinghouse.Decimal{Units: 990 + int64(r>>60)}, Volume: 1, TakerSide: countinghouse.Buy,
		MakerOrderID: 2 * sequence, TakerOrderID: 2*sequence + 1, MakerAccount: 1 + r>>32&1023, TakerAccount: 1 + r>>42&1023,
	}
}

// realTrades are those of package spot. NATS gets them in the sidecar's protobuf.
type realTrades struct {
	random   *rand.Rand
	sequence uint64 // of the last trade in a message
}

func newRealTrades() *realTrades { return &realTrades{random: rand.New(rand.NewPCG(1, 2))} }

func (*realTrades) tick() string { return spot.Tick }

func (s *realTrades) trade(_ uint64, instruments []string) countinghouse.Trade {
	return spot.Trade(s.random, instruments[s.random.IntN(len(instruments))])
}

func (s *realTrades) message(n int) ([]byte, error) {
	request := &sidecarpb.PublishRequest{Transactions: make([]*sidecarpb.Transaction, n)}
	for i := range request.Transactions {
		s.sequence++
		t := spot.Trade(s.random, "C00000")
		request.Transactions[i] = spot.Transaction(s.sequence, &t)
	}
	return proto.Marshal(request)
}

func (*realTrades) decode(payload []byte) error {
	if err := proto.Unmarshal(payload, new(sidecarpb.PublishRequest)); err != nil {
		return fmt.Errorf("a message of NATS: %w", err)
	}
	return nil
}
