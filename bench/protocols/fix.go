package protocols

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/quickfixgo/quickfix"

	"github.com/countinghouse/countinghouse/gateways/fix/tags"
	"github.com/countinghouse/countinghouse/gateways/fix/wire"
	"github.com/countinghouse/countinghouse/internal/ports"
)

func overFIX(ctx context.Context, dir string, reported func(int)) (*connection, error) {
	w, err := start(ctx, dir)
	if err != nil {
		return nil, err
	}
	c, err := logOn(w.fix, w.key, w.secret, reported)
	if err != nil {
		w.close()
		return nil, err
	}
	return &connection{send: c.order, close: func() error { defer w.close(); return c.Close() }}, nil
}

// client is a minimal FIX client.
type client struct {
	net.Conn
	mu   sync.Mutex
	sent int // guarded by mu
}

const (
	sendingTime = "20060102-15:04:05.000"
	bytesMax    = 1 << 16
)

// logOn connects, and calls reported for each accepted order.
func logOn(address, username, password string, reported func(int)) (*client, error) {
	conn, err := net.Dial("tcp", address)
	for end := time.Now().Add(startWait); err != nil; conn, err = net.Dial("tcp", address) { // a gateway opens its port for HTTP first
		if time.Now().After(end) {
			return nil, err
		}
		time.Sleep(time.Millisecond)
	}
	c := &client{Conn: conn}
	var b wire.Body
	b.Int(98, 0)   // EncryptMethod
	b.Int(108, 60) // HeartBtInt
	b.Add(141, "Y")
	b.Add(tags.Username, username)
	b.Add(tags.Password, password)
	if err := c.write("A", b); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	in := wire.NewReader(conn, bytesMax)
	if answer, err := in.Read(); err != nil || answer.Get(tags.MsgType) != "A" {
		return nil, errors.Join(fmt.Errorf("logon: %v, %w", answer, err), c.Close())
	}
	go func() {
		for {
			m, err := in.Read()
			if err != nil {
				return
			}
			if m.Get(tags.MsgType) == "8" && m.Get(tags.ExecType) == "0" {
				if id, ok := wire.Number(m.Get(tags.ClOrdID)); ok {
					reported(int(id))
				}
			}
		}
	}()
	return c, nil
}

func (c *client) write(kind string, body wire.Body) error {
	c.mu.Lock()
	defer c.mu.Unlock()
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

func (c *client) order(_ context.Context, id int) error {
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

// overEcho is the floor: a quickfixgo session without an exchange.
func overEcho(_ context.Context, _ string, reported func(int)) (*connection, error) {
	var reserved ports.Set
	defer reserved.Release() // the acceptor listens by then
	free, err := reserved.Free(1)
	if err != nil {
		return nil, err
	}
	address := free[0]
	_, port, _ := net.SplitHostPort(address)
	settings, err := quickfix.ParseSettings(strings.NewReader("[DEFAULT]\nSocketAcceptHost=127.0.0.1\nSocketAcceptPort=" + port +
		"\n[SESSION]\nBeginString=FIX.4.4\nSenderCompID=COUNTINGHOUSE\nTargetCompID=BENCH\n"))
	if err != nil {
		return nil, err
	}
	acceptor, err := quickfix.NewAcceptor(echo{}, quickfix.NewMemoryStoreFactory(), settings, quickfix.NewNullLogFactory())
	if err != nil {
		return nil, err
	}
	if err := acceptor.Start(); err != nil {
		return nil, err
	}
	c, err := logOn(address, "", "", reported)
	if err != nil {
		acceptor.Stop()
		return nil, err
	}
	return &connection{send: c.order, close: func() error {
		err := c.Close()
		acceptor.Stop()
		return err
	}}, nil
}

// echo answers each order with a report that has the same fields as the gateway's.
type echo struct{}

func (echo) OnCreate(quickfix.SessionID)                                                 {}
func (echo) OnLogon(quickfix.SessionID)                                                  {}
func (echo) OnLogout(quickfix.SessionID)                                                 {}
func (echo) ToAdmin(*quickfix.Message, quickfix.SessionID)                               {}
func (echo) ToApp(*quickfix.Message, quickfix.SessionID) error                           { return nil }
func (echo) FromAdmin(*quickfix.Message, quickfix.SessionID) quickfix.MessageRejectError { return nil }

func (echo) FromApp(m *quickfix.Message, id quickfix.SessionID) quickfix.MessageRejectError {
	order, err := m.Body.GetString(tags.ClOrdID)
	if err != nil {
		return err
	}
	report := quickfix.NewMessage()
	report.Header.SetString(tags.MsgType, "8")
	for tag, value := range map[quickfix.Tag]string{
		tags.OrderID: "68719476798", tags.ClOrdID: order, tags.ExecID: "IF2501-39", tags.ExecType: "0", tags.OrdStatus: "0", tags.Account: strconv.Itoa(account),
		tags.Symbol: instrument, tags.Side: "1", tags.OrderQty: "1", tags.OrdType: "2", tags.Price: price, tags.TimeInForce: "3", tags.LeavesQty: "1", tags.CumQty: "0",
		tags.AvgPx: "0", tags.TransactTime: time.Now().UTC().Format(sendingTime), tags.PositionEffect: "O",
	} {
		report.Body.SetString(tag, value)
	}
	if err := quickfix.SendToTarget(report, id); err != nil {
		return quickfix.NewBusinessMessageRejectError(err.Error(), 0, nil)
	}
	return nil
}
