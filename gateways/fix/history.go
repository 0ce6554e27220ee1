package fix

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/countinghouse/countinghouse/gateways/fix/tags"
	"github.com/countinghouse/countinghouse/gateways/fix/wire"
	"github.com/countinghouse/countinghouse/gateways/internal/final"
	"github.com/countinghouse/countinghouse/gateways/listed"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

var errStops = errors.New("the gateway stops")

// open begins to follow the journal. It returns false if the server was stopped before its first use.
func (s *Server) open() bool {
	s.opening.Do(func() {
		s.feed = final.Open(s.options.Storage, s.options.Log)
		s.era, s.endEra = context.WithCancel(s.feed.Era())
		ctx, cancel := context.WithCancel(context.Background())
		var keeping sync.WaitGroup
		s.release = func() { cancel(); keeping.Wait() }
		keeping.Go(func() {
			s.keepHistory(ctx)
			s.working.Go(func() {
				<-s.running.Done()
				s.endEra()
				s.feed.Close()
			})
		})
	})
	return s.feed != nil
}

// forget drops all orders and records. No client may be connected, and nothing may be working.
func (s *Server) forget() {
	s.running, s.stop = context.WithCancel(context.Background())
	s.listed = listed.New(s.market, s.options.Log, strings.Clone)
	s.records.mu.Lock()
	defer s.records.mu.Unlock()
	s.records.accounts, s.records.tailed = map[uint64]*account{}, map[string]bool{}
	s.records.read, s.records.starts = map[string]uint64{}, map[string]chan struct{}{}
	s.records.begun, s.records.stopped = false, false
}

// keepHistory starts the server anew whenever records that it may have reported are abandoned.
func (s *Server) keepHistory(ctx context.Context) {
	for {
		era, cancel := context.WithCancel(ctx)
		context.AfterFunc(s.era, cancel)
		for sleep.For(era, repeatEvery) {
			s.confirm(era, answerMax)
		}
		if ctx.Err() != nil {
			return
		}
		s.sessions.Abandon(repeatEvery, func() {
			s.stop()
			s.working.Wait()
			s.forget()
			s.era, s.endEra = context.WithCancel(s.feed.Era())
		})
	}
}

// confirm reports whether the orders that the server knows are still those of the journal's history.
func (s *Server) confirm(ctx context.Context, wait time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	confirmed := s.feed.Confirm(ctx)
	s.sessions.SetHistory(string(s.feed.History()))
	return confirmed && s.era.Err() == nil
}

// tellAbandoned tells a client why its last session has ended.
func (t *trader) tellAbandoned() {
	var b wire.Body
	b.Add(tags.RefMsgType, "8")
	b.Int(tags.BusinessReject, 0)
	b.Add(tags.Text, "the exchange continues in another history: earlier reports may be void, and their ids may be used again: ask for your orders and trades")
	t.session.Report("j", b)
}
