package connlimit

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// pipes is a listener whose callers are all there already.
type pipes struct{ net.Listener }

func (pipes) Accept() (net.Conn, error) {
	conn, _ := net.Pipe()
	return conn, nil
}

func arrive(t *testing.T, l net.Listener) *Conn {
	t.Helper()
	conn, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Microsecond)
	return conn.(*Conn)
}

func isOpen(c *Conn) bool { return !errors.Is(c.SetDeadline(time.Time{}), io.ErrClosedPipe) }

func TestNoCrowdKeepsTheEngineOut(t *testing.T) {
	for name, behave := range map[string]func(*testing.T, *Conn){
		"silent":    func(*testing.T, *Conn) {},
		"streaming": func(t *testing.T, c *Conn) { c.Hold(t.Context()) },
		"idle": func(t *testing.T, c *Conn) {
			call, end := context.WithCancel(t.Context())
			c.Hold(call)
			end()
			synctest.Wait()
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const places = 8
				limit := newShared(places)
				l := limit.Listen(pipes{})
				consumer := arrive(t, l)
				consumer.Hold(t.Context())
				for range 3 * places {
					behave(t, arrive(t, l))
				}
				engine, came := arrive(t, l), time.Now()
				time.AfterFunc(limit.grace*9/10, engine.Reserve) // its handshake is slow, and others connect behind it
				for range 3 * places {
					behave(t, arrive(t, l))
				}
				time.Sleep(time.Until(came.Add(limit.grace)))
				for range 3 * places {
					arrive(t, l)
				}
				if !isOpen(engine) || !isOpen(consumer) || limit.count() != places {
					t.Errorf("the engine is connected: %t; the consumer: %t; of %d", isOpen(engine), isOpen(consumer), limit.count())
				}
			})
		})
	}
}

func TestAnEngineThatLeavesConnectionsOpenStillConnects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newShared(8).Listen(pipes{})
		busy := arrive(t, l)
		for range 20 {
			busy.Reserve()
			arrive(t, l).Reserve()
		}
		if !isOpen(busy) {
			t.Error("the connection in use has ended")
		}
	})
}

func TestTheLongestUnusedConnectionGivesWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newShared(4).Listen(pipes{})
		use := func(c *Conn) {
			call, end := context.WithCancel(t.Context())
			c.Hold(call)
			end()
			time.Sleep(time.Second)
		}
		lately, early := arrive(t, l), arrive(t, l)
		use(early)
		silent := arrive(t, l)
		time.Sleep(time.Second)
		use(lately)
		arrive(t, l).Reserve()
		for i, loser := range []*Conn{early, silent, lately} {
			wasOpen := isOpen(loser)
			arrive(t, l).Reserve()
			if !wasOpen || isOpen(loser) {
				t.Fatalf("connection %d has not ended in its turn", i)
			}
		}
	})
}
