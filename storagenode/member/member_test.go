package member

import (
	"errors"
	"strings"
	"testing"
)

// If the disk hangs while a node starts or stops, the process still ends.
func TestAHangAtStartOrStopEndsTheProcess(t *testing.T) {
	n := &member{Config: Config{ID: "m0"}, fatal: make(chan error, 1)}
	hangs := make(chan struct{})
	defer close(hangs)
	err := n.unlessFatal(func() error {
		n.onFatal(errors.New("the disk hangs"))
		<-hangs
		return nil
	})
	if err == nil || !strings.Contains(err.Error(), "member m0 cannot continue: the disk hangs") {
		t.Errorf("got %v", err)
	}
	if err := n.unlessFatal(func() error { return nil }); err != nil {
		t.Errorf("got %v", err)
	}
}
