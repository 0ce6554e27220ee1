package session

import (
	"fmt"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/gateways/fix/wire"
)

// A mass cancel that found no room behind a gap is executed when it is resent, so the application must learn that it is new.
func TestEarlyMessagesBeyondTheBoundAreAskedForAgain(t *testing.T) {
	e := start(t)
	p := e.connect()
	p.say(logon)
	const each = 60_000
	const dropped = 3 + heldBytesMax/each + 1
	for n := 3; n <= dropped; n++ {
		p.say(fmt.Sprintf("35=0|34=%d|112=%s|", n, strings.Repeat("x", each)))
	}
	p.say("35=0|34=2|")
	p.hear("35=A|", "35=2|7=2|", fmt.Sprintf("35=2|7=%d|", dropped))
	if !e.all()[0].Dropped(wire.Message{{Tag: 34, Value: fmt.Sprint(dropped)}}) {
		t.Error("the message counts as handled")
	}
}

func TestAGapFillMayEndAtTheLogon(t *testing.T) {
	e := start(t)
	p := e.connect()
	p.say(logon, "35=B|34=2|58=missed|")
	p.hear("35=A|", "35=8|")
	e.leave(p)
	p = e.connect()
	p.say("35=A|34=5|108=30|789=2|") // it expects the resend without asking
	p.hear("35=A|34=3|", "35=8|34=2|43=Y|", "35=4|34=3|36=4|", "35=2|7=3|")
	p.say("35=4|34=3|43=Y|123=Y|36=5|", "35=2|34=6|7=3|16=2|", "35=4|34=7|123=Y|36=7|", "35=1|34=8|112=x|")
	p.hear("35=3|45=6|371=16|373=5|", "35=3|45=7|371=36|373=5|", "35=0|112=x|")
}
