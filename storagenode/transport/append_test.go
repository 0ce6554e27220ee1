package transport

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

// growingLog is a log on disk that gets an entry when grown is closed.
type growingLog struct {
	syncedLog
	grown chan struct{}
}

func (l growingLog) Grown(uint64) <-chan struct{} { return l.grown }

// The pipeline to a caught-up follower rests until there is a new entry, a timeout passes, or the pipeline ends.
func TestIdleFollowerIsLeftAlone(t *testing.T) {
	const timeout = 2 * time.Second
	for name, c := range map[string]struct {
		after time.Duration
		end   func(p *pipeline, grown chan struct{}, cancel func())
		want  time.Duration
	}{
		"a new entry":               {time.Millisecond, func(_ *pipeline, grown chan struct{}, _ func()) { close(grown) }, time.Millisecond},
		"nothing":                   {time.Hour, nil, timeout / idleWaitDivisor},
		"the end of the pipeline":   {5 * time.Millisecond, func(_ *pipeline, _ chan struct{}, cancel func()) { cancel() }, 5 * time.Millisecond},
		"the end of the leadership": {5 * time.Millisecond, func(p *pipeline, _ chan struct{}, _ func()) { p.t.EndIdleWaits() }, 5 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				time.Sleep(sleep.Left(timeout / idleWaitDivisor))
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				grown := make(chan struct{})
				p := &pipeline{t: &Transport{opts: Options{HeartbeatTimeout: timeout, Log: growingLog{grown: grown}}}, ctx: ctx}
				if c.end != nil {
					time.AfterFunc(c.after, func() { c.end(p, grown, cancel) })
				}
				start := time.Now()
				if got := p.waitIdle(7); got != (name == "a new entry") {
					t.Errorf("the empty request is left out: %t", got)
				}
				if got := time.Since(start); got != c.want {
					t.Errorf("after %s, want %s", got, c.want)
				}
				if c.end != nil {
					return
				}
				p.waitIdle(7) // up to the next multiple
				start = time.Now()
				if p.waitIdle(7); time.Since(start) != idleWaitFactor*c.want {
					t.Errorf("a further wait takes %s", time.Since(start))
				}
			})
		})
	}
}

// A restarted follower has forgotten the commit index, and only the pipeline sends it.
func TestAFailedHeartbeatWakesIdlePipelines(t *testing.T) {
	leader, _ := serve(t, Options{})
	follower, server := serve(t, Options{})
	answer(t, follower, func(any) any { return &raft.AppendEntriesResponse{Term: 4, Success: true} })
	resting := leader.idleEnded()
	for _, alive := range []bool{true, false} {
		if !alive {
			server.Stop()
		}
		err := leader.AppendEntries("m1", follower.LocalAddr(), &raft.AppendEntriesRequest{RPCHeader: header(leader), Term: 4}, new(raft.AppendEntriesResponse))
		woken := false
		select {
		case <-resting:
			woken = true
		default:
		}
		if (err == nil) != alive || woken == alive {
			t.Errorf("follower alive: %t; heartbeat: %v; pipelines woken: %t", alive, err, woken)
		}
	}
}
