package decide

import (
	"fmt"
	"strings"
	"testing"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/storagenode/placement"
)

// Specs have long names, and statuses their symbols.
func TestLongNamesStandForTheirSymbols(t *testing.T) {
	const name, twin = "BTC-27DEC24-372943-C", "BTC-27DEC24-3564137-C"
	symbol := placement.Stream(name)
	spelled := strings.NewReplacer("NAME", name, "TWIN", twin, "SYMBOL", symbol).Replace
	for _, c := range []struct{ what, spec, status, otherSpec, otherStatus, share, leaving string }{
		{"a new name", "NAME", "", "", "", "{[SYMBOL] [] [] []}", "map[]"},
		{"one stream, named three times", "NAME SYMBOL TWIN", "SYMBOL", "", "", "{[SYMBOL] [] [] []}", "map[]"},
		{"its owner keeps it", "NAME", "", "NAME", "SYMBOL", "{[] [] [{SYMBOL b}] []}", "map[]"},
		{"also from a twin", "TWIN NAME", "", "NAME", "SYMBOL", "{[] [] [{SYMBOL b}] []}", "map[]"},
		{"it arrives", "NAME", "", "", "SYMBOL", "{[] [] [] [{SYMBOL b}]}", "map[]"},
		{"it leaves", "", "SYMBOL", "NAME", "", "{[SYMBOL] [] [] []}", "map[b:[SYMBOL]]"},
		{"the name wins over a pattern", "NAME", "SYMBOL", "BTC*", "BTC*", "{[SYMBOL] [] [] []}", "map[]"},
	} {
		all := []v1.InstrumentShard{shardWith("a", spelled(c.spec), spelled(c.status)), shardWith("b", spelled(c.otherSpec), spelled(c.otherStatus))}
		l, held := NewLayout(&all[0], all), all[0].Status.Instruments
		if got, want := fmt.Sprint(l.Share(&View{Instruments: held}), l.Leaving(held, false)), spelled(c.share+" "+c.leaving); got != want {
			t.Errorf("%s: %s, want %s", c.what, got, want)
		}
		if got := fmt.Sprint(l.List(&View{Instruments: held}, nil)); got != fmt.Sprint(held) {
			t.Errorf("%s: the shard's list becomes %s", c.what, got)
		}
		if got := strings.Join(all[0].Spec.Instruments, " "); got != spelled(c.spec) {
			t.Errorf("%s: the spec was changed to %s", c.what, got)
		}
		if c.otherSpec+c.otherStatus != "" && !Concerns(&all[0])(&all[1]) {
			t.Errorf("%s: the other shard is not concerned", c.what)
		}
	}
}
