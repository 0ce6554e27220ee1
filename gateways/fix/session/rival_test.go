package session

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestASecondLogonLeavesALiveConnectionAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := virtual("US")
		first := pipeTo(t, s)
		first.say(logon)
		first.hear("35=A|34=1|")
		for _, c := range []struct{ logon, probe, answer string }{
			{logon: logon},
			{logon: "35=A|34=7|108=30|141=Y|"},
			{logon: "35=A|34=2|52=20200101-00:00:00|108=30|"},
			{"35=A|34=2|108=30|", "35=1|34=2|", "35=0|34=2|112=alive|"},
			{logon + "141=Y|", "35=1|34=3|", "35=0|34=3|112=alive|"},
			{logon + "141=Y|", "", "35=0|34=4|"}, // a client that talks is not asked
		} {
			second := pipeTo(t, s)
			second.say(c.logon)
			if synctest.Wait(); c.probe != "" {
				first.hear(c.probe)
			}
			if c.answer != "" {
				first.say(c.answer)
			}
			second.hear("")
		}
		first.say("35=1|34=5|112=x|")
		first.hear("35=0|34=4|112=x|")
	})
}

func TestADeadConnectionGivesWay(t *testing.T) {
	for again, within := range map[string]time.Duration{"35=A|34=2|108=30|": 3 * time.Second, logon + "141=Y|": 8 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			s := virtual("US")
			dead, next := pipeTo(t, s), pipeTo(t, s)
			dead.say(logon)
			dead.hear("35=A|")
			next.SetDeadline(time.Now().Add(within))
			next.say(again)
			next.hear("35=A|")
			dead.hear("")
		})
	}
}
