package path

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/countinghouse/countinghouse/gateways/fix/tags"
	"github.com/countinghouse/countinghouse/gateways/fix/wire"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

// fixClient is a minimal FIX client.
type fixClient struct {
	net.Conn
	in   *wire.Reader
	sent int
}

const (
	sendingTime = "20060102-15:04:05.000"
	bytesMax    = 1 << 16
)

func overFIX(ctx context.Context, l login) (*connection, error) {
	conn, err := net.Dial("tcp", l.fix)
	for ; err != nil; conn, err = net.Dial("tcp", l.fix) { // a gateway opens its port for HTTP first
		if !sleep.For(ctx, pollEvery) {
			return nil, err
		}
	}
	hangUp := func() { _ = conn.Close() }
	context.AfterFunc(ctx, hangUp)
	c := &fixClient{Conn: conn, in: wire.NewReader(conn, bytesMax)}
	var b wire.Body
	b.Int(98, 0)   // EncryptMethod
	b.Int(108, 60) // HeartBtInt
	b.Add(141, "Y")
	b.Add(tags.Username, l.key)
	b.Add(tags.Password, l.secret)
	if err := c.write("A", b); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	if answer, err := c.in.Read(); err != nil || answer.Get(tags.MsgType) != "A" {
		return nil, errors.Join(fmt.Errorf("logon: %v, %w", answer, err), c.Close())
	}
	return &connection{send: c.order, receive: c.lastReport, close: hangUp}, nil
}

// Values of ExecType and OrdStatus.
const (
	accepted = "0"
	expired  = "C"
)

func (c *fixClient) lastReport() (int, error) {
	for {
		switch m, err := c.in.Read(); {
		case err != nil:
			return 0, err
		case m.Get(tags.ExecType) == expired:
			return strconv.Atoi(m.Get(tags.ClOrdID))
		case m.Get(tags.ExecType) != accepted:
			return 0, fmt.Errorf("the gateway answers %v", m)
		}
	}
}

func (c *fixClient) write(kind string, body wire.Body) error {
	c.sent++
	var head wire.Body
	head.Add(tags.MsgType, kind)
	head.Int(tags.MsgSeqNum, int64(c.sent))
	head.Add(49, "BENCH")
	head.Add(52, time.Now().UTC().Format(sendingTime))
	head.Add(56, "COUNTINGHOUSE")
	_, err := c.Write(wire.Frame(head, body))
	return err
}

func (c *fixClient) order(id int) error {
	var b wire.Body
	b.Int(tags.ClOrdID, int64(id))
	b.Add(tags.OrderQty, "1")
	b.Add(tags.OrdType, "2")
	b.Add(tags.Price, price)
	b.Add(tags.Side, "1")
	b.Add(tags.Symbol, instrument)
	b.Add(tags.TimeInForce, "3")
	b.Add(tags.TransactTime, time.Now().UTC().Format(sendingTime))
	b.Add(tags.PositionEffect, "O")
	return c.write("D", b)
}
