package tape

import (
	"fmt"
	"testing"
	"time"
)

func TestAFullSetDropsTheTapeThatIsUnusedForLongest(t *testing.T) {
	s := NewSet(nil, nil)
	for i := range 3 {
		s.tapes[fmt.Sprint(i)] = &used{users: max(0, 1-i), left: time.Unix(int64(i), 0), end: func() {}}
	}
	if !s.makeRoom() || s.tapes["1"] != nil || !s.makeRoom() || s.makeRoom() || s.tapes["0"] == nil {
		t.Errorf("left are %v, want only the tape in use", s.tapes)
	}
}
