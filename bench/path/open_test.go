package path

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAStallIsChargedToEveryOrderThatWasDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answers := make(chan int, 1000)
		latency, err := offer(&connection{
			send: func(id int) error {
				if id == 201 {
					time.Sleep(500 * time.Millisecond)
				}
				time.AfterFunc(time.Millisecond, func() { answers <- id })
				return nil
			},
			receive: func() (int, error) { return <-answers, nil },
		}, 100, 5*time.Second)
		if err != nil {
			t.Fatal(err)
		}
		// The p99 is the sixth longest wait: that of the order which was due 50 ms into the stall.
		l := latency.Latency()
		if l.Samples != 500 || time.Duration(l.P99).Round(10*time.Millisecond) != 450*time.Millisecond {
			t.Errorf("%+v", l)
		}
	})
}
