package subscriber

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// mischief spoils the calls of a client.
type mischief struct {
	mu    sync.Mutex
	rng   *rand.Rand // nil for no random faults
	down  bool       // every call fails
	hang  bool       // batches are taken, and never answered
	lose  int        // answers to the journal's Open that are to be lost
	count map[string]int
}

var errSpoiled = status.Error(codes.Unavailable, "connection lost")

func (m *mischief) set(change func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change()
}

// strikes returns true once in n calls while random faults are on, and always while storage is down.
func (m *mischief) strikes(what string, n int) (yes bool) {
	m.set(func() {
		yes = m.down || m.rng != nil && m.rng.IntN(n) == 0
		if yes {
			m.count[what]++
		}
	})
	return yes
}

func (m *mischief) dialOptions() []grpc.DialOption {
	return []grpc.DialOption{grpc.WithChainUnaryInterceptor(m.call), grpc.WithChainStreamInterceptor(m.stream)}
}

func (m *mischief) call(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, o ...grpc.CallOption) error {
	if m.strikes("call refused", 15) {
		return errSpoiled
	}
	err := invoke(ctx, method, req, reply, conn, o...)
	isLost := m.strikes("answer to a call lost", 15)
	m.set(func() {
		if method == storagepb.Journal_Open_FullMethodName && m.lose > 0 {
			m.lose, isLost = m.lose-1, true
		}
	})
	if isLost {
		return errSpoiled
	}
	return err
}

func (m *mischief) stream(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, o ...grpc.CallOption) (grpc.ClientStream, error) {
	if m.strikes("stream refused", 15) {
		return nil, errSpoiled
	}
	ctx, drop := context.WithCancel(ctx)
	s, err := open(ctx, desc, conn, method, o...)
	if err != nil {
		drop()
		return nil, err
	}
	return &spoiledStream{ClientStream: s, mischief: m, drop: drop, appends: method == storagepb.Ingest_Append_FullMethodName}, nil
}

type spoiledStream struct {
	grpc.ClientStream
	*mischief
	drop    func()
	appends bool
}

func (s *spoiledStream) SendMsg(msg any) error {
	var hangs bool
	s.set(func() { hangs = s.hang && s.appends })
	switch {
	case hangs:
		return nil
	case s.strikes("stream dropped", 30):
		s.drop()
	case s.strikes("slow", 20):
		time.Sleep(rand.N(2 * time.Millisecond))
	}
	return s.ClientStream.SendMsg(msg)
}

func (s *spoiledStream) RecvMsg(msg any) error {
	err := s.ClientStream.RecvMsg(msg)
	if err == nil && s.strikes("answer lost", 30) {
		s.drop()
		return errSpoiled
	}
	return err
}
