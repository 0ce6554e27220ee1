package succession

import (
	"errors"
	"testing"

	"github.com/countinghouse/countinghouse/recorder/subscriber"
)

// The account stream's shard knows which exchange is the writer. After a restore it does not, until the
// continuing exchange has opened the stream there.
func TestARestoredShardDoesNotSayWhoWrites(t *testing.T) {
	for _, c := range []struct {
		epoch uint64
		want  error
	}{
		{subscriber.Epoch(7, 0), nil}, // fenced by its start
		{subscriber.Epoch(7, 1<<16), nil},
		{subscriber.Epoch(8, 0), subscriber.ErrFenced},
		{subscriber.RestoreEpoch(7), ErrShards},
		{subscriber.RestoreEpoch(5), ErrShards},
		{0, ErrShards},
	} {
		err := writes(c.epoch, 7)
		if !errors.Is(err, c.want) {
			t.Errorf("epoch %#x: %v, want %v", c.epoch, err, c.want)
		}
	}
}

// An exchange that cannot write its grant fences again, with a higher incarnation. That is not another exchange.
func TestAFailedGrantDoesNotFenceTheExchange(t *testing.T) {
	var failure error
	w := NewWriter(t.Context(), &Config{Grant: func(Permit) error { return failure }})
	if w.fenced = 7; w.Admit() != nil {
		t.Fatal("not admitted")
	}
	w.fenced, failure = 8, errors.New("the disk is full")
	if err := w.Admit(); !errors.Is(err, failure) || w.Permit().Incarnation != 7 {
		t.Errorf("%v; the incarnation is %d, was 7", err, w.Permit().Incarnation)
	}
}
