package samples

import (
	"context"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/gateways/fix/wire"
	"github.com/countinghouse/countinghouse/internal/system/ports"
)

const fixSessions = "fix-sessions"

type fixClient struct {
	*venue
	to   net.Conn
	from *wire.Reader
	next int // number of the next message to send
}

// logOn starts a gateway, and logs on with the given message number. logOut stops the gateway too.
func (v *venue) logOn(number int) (c *fixClient, logOut func()) {
	c, address := &fixClient{venue: v, next: number}, ports.For(v.t)
	stop := v.start(func(context.Context) (err error) {
		c.to, err = net.Dial("tcp", address)
		return err
	}, "gateway", "--exchange="+v.exchange, "--shards=shards.yaml", "--listen=127.0.0.1:0", "--fix-listen="+address, "--fix-sessions="+fixSessions)
	c.from = wire.NewReader(c.to, 4096)
	c.ask("A", "98=0|108=30|", "35=A")
	return c, func() {
		c.ask("5", "", "35=5")
		c.to.Close()
		stop()
	}
}

// ask sends a message, and returns the next one that has the wanted MsgType or ClOrdID.
func (c *fixClient) ask(kind, fields, want string) wire.Message {
	now := time.Now().UTC().Format("20060102-15:04:05")
	text := fmt.Sprintf("35=%s|34=%d|49=SAMPLE|56=COUNTINGHOUSE|52=%s|%s", kind, c.next, now, fields)
	c.next++
	must(c.to.Write(wire.Frame(wire.Body(strings.NewReplacer("|", "\x01", "NOW", now).Replace(text)), nil)))(c.t)
	for {
		switch m := must(c.from.Read())(c.t); {
		case "35="+m.Get(35) == want, "11="+m.Get(11) == want:
			return m
		case m.Get(35) != "8" && m.Get(35) != "4":
			c.t.Fatalf("instead of %s: %v", want, m)
		}
	}
}

// report returns the fields of an execution report that a resend must repeat.
func report(m wire.Message) string {
	return fmt.Sprintln(m.Get(34), m.Get(37), m.Get(17), m.Get(150), m.Get(44), m.Get(151))
}

// recordFIX sends three messages, and leaves an order far from the market.
func (v *venue) recordFIX() {
	c, logOut := v.logOn(1)
	v.write("fix-report", []byte(report(c.ask("D", "1=7|11=stored|38=2|40=2|44=960|54=1|55=IC2501|77=O|60=NOW|", "11=stored"))))
	logOut()
}

// resumeFIX goes on with the numbers of the stored session, has its report sent again, and cancels its order.
func (v *venue) resumeFIX() {
	c, logOut := v.logOn(4)
	if m, want := c.ask("2", "7=2|16=2|", "11=stored"), string(v.read("fix-report")); report(m) != want || m.Get(43) != "Y" {
		v.t.Errorf("resent %v, first sent %s", m, want)
	}
	if m := c.ask("F", "1=7|11=gone|41=stored|54=1|55=IC2501|60=NOW|", "11=gone"); m.Get(150) != "4" {
		v.t.Errorf("the cancel: %v", m)
	}
	logOut()
}
