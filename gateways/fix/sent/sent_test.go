package sent

import (
	"testing"
	"time"
)

// Of two sessions that send the same number at the same time, each gets the answer to its own request.
func TestOneNumberTwice(t *testing.T) {
	var l List
	refused := 0
	first := l.Add(7, "IF2501", 10, func() { refused++ })
	second := l.Add(7, "IF2501", 11, func() { refused++ }) // record 11 belongs to the first request, and is still in flight
	if l.Answered(first, 11) {
		t.Error("the answer to the first request is taken for a repetition")
	}
	if !l.Answered(second, 11) {
		t.Error("the second request has the first one's answer")
	}
	l.Recorded(7)
	if certain, doubtful := l.Lost(map[string]uint64{"IF2501": 20}, time.Now()); len(certain)+len(doubtful) > 0 {
		t.Error("what is recorded is lost")
	}

	lost := l.Add(8, "IF2501", 20, func() { refused++ })
	if l.Answered(lost, 21) {
		t.Error("the first request with its number is a repetition")
	}
	certain, _ := l.Lost(map[string]uint64{"IF2501": 21}, time.Now())
	for _, r := range certain {
		r.Refuse()
	}
	if refused != 1 || l.Remove(lost) {
		t.Errorf("%d requests were refused, and the list keeps what is lost: want one", refused)
	}
}
