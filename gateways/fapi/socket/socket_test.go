package socket

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coder/websocket"
)

// A client that does not read is disconnected, and holds little memory until then.
func TestSlowClientsAreSentAway(t *testing.T) {
	s := New(Options{})
	text := make([]byte, 64<<10)
	for range 1000 {
		s.Send("a", text)
	}
	if s.why == "" || s.bytes > backlogBytesMax+len(text) {
		t.Errorf("%d bytes wait, it ends for %q", s.bytes, s.why)
	}
}

// A client is subscribed by the time its connection opens, however slowly the streams start. So it misses
// no event that it causes.
func TestConnectedClientsMissNothing(t *testing.T) {
	var follows atomic.Bool
	join := func(context.Context, string, *Socket) (func(), error) {
		time.Sleep(50 * time.Millisecond)
		follows.Store(true)
		return func() { follows.Store(false) }, nil
	}
	served := make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer close(served)
		New(Options{Join: join, JoinMax: time.Minute, ReadMax: time.Minute}).Serve(r.Context(), w, r, []string{"a"})
	}))
	defer server.Close()
	c, answer, err := websocket.Dial(t.Context(), server.URL, nil)
	if err != nil {
		if answer != nil {
			_ = answer.Body.Close()
		}
		t.Fatal(err)
	}
	if !follows.Load() {
		t.Error("connected, and does not follow its stream")
	}
	c.CloseNow()
	<-served
	if follows.Load() {
		t.Error("a client that has left follows its stream")
	}
}

// Whatever a client sends, the socket tracks each stream that it has joined, so that it can leave them all.
func FuzzAsk(f *testing.F) {
	f.Add(`{"method": "SUBSCRIBE", "params": ["a", "b", "a"], "id": 1}
{"method": "UNSUBSCRIBE", "params": ["a", "c"]}
{"method": "LIST_SUBSCRIPTIONS"}`)
	f.Fuzz(func(t *testing.T, lines string) {
		joined := 0
		s := New(Options{Join: func(context.Context, string, *Socket) (func(), error) {
			joined++
			return func() { joined-- }, nil
		}})
		for line := range strings.Lines(lines) {
			var a ask
			if json.Unmarshal([]byte(line), &a) != nil {
				continue
			}
			if _, err := s.execute(t.Context(), &a); joined != len(s.streams) || joined > streamsMax {
				t.Fatalf("%d streams are joined and %d tracked: %v", joined, len(s.streams), err)
			}
		}
	})
}
