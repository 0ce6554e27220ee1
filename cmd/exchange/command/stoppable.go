package command

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/exchange/pair"
)

// stoppableWait is how long storage and standby may take to catch up before a stop counts as unsafe.
const stoppableWait = time.Second

// stoppable answers /stoppable: 200 if the process can stop without harm, otherwise 409 and the reason.
type stoppable struct {
	pair *pair.Node // nil without a partner

	mu   sync.Mutex
	lone *exchange.Exchange // nil unless an exchange without a partner trades
}

// use sets the lone exchange. Call it with nil before that exchange closes its outbox.
func (s *stoppable) use(x *exchange.Exchange) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lone = x
}

func (s *stoppable) position() (x *exchange.Exchange, published uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lone == nil {
		return nil, 0
	}
	return s.lone, s.lone.Published()
}

func (s *stoppable) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), stoppableWait)
	defer cancel()
	var err error
	if x, published := s.position(); x != nil {
		err = x.Stoppable(ctx, published)
	} else if s.pair != nil {
		err = s.pair.Stoppable(ctx, r.URL.Query().Has("alone"))
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusConflict)
		return
	}
	fmt.Fprintln(w, "STOPPABLE")
}
