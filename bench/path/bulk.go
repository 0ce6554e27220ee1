package path

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strconv"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/countinghouse/countinghouse/record"
)

// bulkMax is how many orders share one message or one acknowledgement of NATS.
const bulkMax = 256

// inBulk makes a connection that sends all its waiting orders when it has no answer at hand. It is for loads with a window.
// await returns how many more are answered, in order.
func inBulk(roles map[int]string, send func(n int) error, await func() (n int, err error), done func()) *connection {
	waiting, answered, last := 0, 0, 0
	return &connection{
		send: func(int) error { waiting++; return nil },
		receive: func() (_ int, err error) {
			for answered == 0 && err == nil {
				if waiting > 0 {
					err, waiting = send(waiting), 0
				}
				if err == nil {
					answered, err = await()
				}
			}
			answered, last = answered-1, last+1
			return last, err
		},
		close: done, roles: roles,
	}
}

// packed puts many orders into one message, which NATS cannot look into.
func (n *natsCluster) packed(ctx context.Context) (*connection, error) {
	js, err := n.dial(n.leader)
	if err != nil {
		return nil, err
	}
	type message struct {
		jetstream.PubAckFuture
		orders int
	}
	var flying []message
	payload := make([]byte, bulkMax*record.Size)
	return inBulk(n.roles(), func(orders int) error {
		for ; orders > 0; orders -= min(orders, bulkMax) {
			ack, err := js.PublishAsync(natsSubject, payload[:min(orders, bulkMax)*record.Size])
			if err != nil {
				return err
			}
			flying = append(flying, message{ack, min(orders, bulkMax)})
		}
		return nil
	}, func() (int, error) {
		m := flying[0]
		select {
		case <-m.Ok():
			flying = flying[1:]
			return m.orders, nil
		case err := <-m.Err():
			return 0, err
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}, js.Conn().Close), nil
}

// fastBatches uses the server's fast batch publishing, for which the client library has no call. Each message states its
// batch, the distance of acknowledgements, its number and its operation in its reply subject.
func (n *natsCluster) fastBatches(ctx context.Context) (*connection, error) {
	js, err := n.dial(n.leader)
	if err != nil {
		return nil, err
	}
	inbox := fmt.Sprintf("%s.b%d", nats.NewInbox(), rand.Uint32())
	acks, err := js.Conn().SubscribeSync(inbox + ".>")
	prefix, payload := fmt.Sprintf("%s.%d.fail.", inbox, bulkMax), make([]byte, record.Size)
	sent, wanted, acknowledged := 0, 0, 0
	return inBulk(n.roles(), func(orders int) (err error) {
		wanted += orders
		for ; err == nil && (sent < wanted || sent%bulkMax != 0); sent++ { // the last orders need an acknowledgement too
			operation := ".1.$FI"
			if sent == 0 {
				operation = ".0.$FI"
			}
			err = js.Conn().PublishRequest(natsSubject, prefix+strconv.Itoa(sent+1)+operation, payload)
		}
		return err
	}, func() (int, error) {
		var ack struct {
			Type string
			Seq  int
		}
		m, err := acks.NextMsgWithContext(ctx)
		if err != nil {
			return 0, err
		}
		if err := json.Unmarshal(m.Data, &ack); err != nil || ack.Type != "ack" {
			return 0, fmt.Errorf("NATS answers %q", m.Data)
		}
		more := ack.Seq - acknowledged
		acknowledged = ack.Seq
		return more, nil
	}, js.Conn().Close), err
}
