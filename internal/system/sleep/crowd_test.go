package sleep

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestOneOfACrowdRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Crowd
		var tries atomic.Int64
		var all sync.WaitGroup
		end := time.Now().Add(100 * time.Millisecond)
		for range 1000 {
			all.Go(func() {
				pause, leave := c.Join(time.Millisecond, time.Hour)
				defer leave()
				for time.Now().Before(end) && pause(t.Context()) {
					tries.Add(1)
				}
			})
		}
		all.Wait()
		if late := time.Since(end); late != 0 || tries.Load() != 100+999 {
			t.Errorf("%d tries, and the last one came %v late", tries.Load(), late)
		}
	})
}
