package decide

import (
	"fmt"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/types"

	v1 "github.com/countinghouse/countinghouse/api/v1"
)

// shardWith returns a shard whose spec and status have these names and patterns. Shards are as old as their names sort.
func shardWith(name, spec, status string) (s v1.InstrumentShard) {
	split := func(text string) (names, patterns []string) {
		for _, word := range strings.Fields(text) {
			if strings.HasSuffix(word, "*") {
				patterns = append(patterns, word)
			} else {
				names = append(names, word)
			}
		}
		return names, patterns
	}
	s.Name, s.UID, s.Status.Bootstrapped = name, types.UID(name), true
	s.Spec.Instruments, s.Spec.Patterns = split(spec)
	s.Status.Instruments, s.Status.Patterns = split(status)
	return s
}

func TestShare(t *testing.T) {
	for _, c := range []struct{ what, spec, status, otherSpec, otherStatus, want string }{
		{"a pattern stays with its owner", "I*", "", "I*", "I* I1", "{[] [] [{I* b}] []}"},
		{"a pattern takes its streams along", "I*", "", "", "I* I1", "{[] [I*] [] [{I1 b}]}"},
		{"a name wins over a pattern", "I*", "", "I1", "I1", "{[] [I*] [] []}"},
		{"the other's pattern had brought the name already", "I1", "I1", "I*", "I* I1", "{[] [] [] [{I1 b}]}"},
		{"no pattern matches the accounts", "*", "", "", "__ACCOUNT__", "{[] [*] [] []}"},
	} {
		all := []v1.InstrumentShard{shardWith("a", c.spec, c.status), shardWith("b", c.otherSpec, c.otherStatus)}
		if got := fmt.Sprint(NewLayout(&all[0], all).Share(new(View))); got != c.want {
			t.Errorf("%s: %s, want %s", c.what, got, c.want)
		}
	}
}

// The stub of I3 would be left behind if it were released, and N1 is named.
func TestOnlyEndedAndUnwantedStreamsAreReleased(t *testing.T) {
	all := []v1.InstrumentShard{shardWith("a", "I* N1", "I* I1 I2 I3 N1 X1"), shardWith("b", "I3", "")}
	list := NewLayout(&all[0], all).List(&View{Instruments: all[0].Status.Instruments}, []string{"I2", "I3", "N1"})
	if got := fmt.Sprint(list); got != "[I1 I3 N1]" {
		t.Error(got)
	}
}

func TestStubsLeaveADrainedShard(t *testing.T) {
	for spec, want := range map[string]string{"N1": "map[b:[I1]]", "": "map[b:[I1] c:[X1]]"} {
		all := []v1.InstrumentShard{shardWith("a", spec, spec), shardWith("b", "I*", "I*"), shardWith("c", "__ACCOUNT__", "__ACCOUNT__")}
		if got := fmt.Sprint(NewLayout(&all[0], all).Leaving([]string{"I1", "X1"}, true)); got != want {
			t.Errorf("spec %q: %s, want %s", spec, got, want)
		}
	}
}

func TestUnrelatedShardsCostNothing(t *testing.T) {
	all := make([]v1.InstrumentShard, 1000)
	for i := range all {
		names := fmt.Sprintf("A%d B%d", i, i)
		all[i] = shardWith(fmt.Sprint("s", i), names, names)
	}
	l, v := NewLayout(&all[0], all), &View{Instruments: all[0].Spec.Instruments}
	l.Share(v)
	l.List(v, nil)
	if l.Leaving(v.Instruments, false); l.rules != nil {
		t.Error("an idle shard indexes the names of all others")
	}
	all[7].Spec.Instruments = []string{"A0"}
	for i := range all {
		if got := Concerns(&all[0])(&all[i]); got != (i == 7) {
			t.Errorf("a change wakes shard %d: %t", i, got)
		}
	}
}
