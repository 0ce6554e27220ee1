package clusters

import (
	"context"
	"net"
	"sync/atomic"

	"golang.org/x/time/rate"
)

// burstBytes is how much unused capacity a link keeps, and pieceBytes how much of one connection it carries at a time.
const burstBytes, pieceBytes = 8 << 10, 2 << 10

// narrow starts a proxy for a member, and returns its address. All connections share a capacity in each direction, whoever
// has opened them. It stands for the limit of a machine that the member has to itself.
func narrow(ctx context.Context, member string, bytesPerSecond int, sent *atomic.Int64) (string, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	context.AfterFunc(ctx, func() { l.Close() })
	in, out := rate.NewLimiter(rate.Limit(bytesPerSecond), burstBytes), rate.NewLimiter(rate.Limit(bytesPerSecond), burstBytes)
	go func() {
		for {
			caller, err := l.Accept()
			if err != nil {
				return
			}
			called, err := net.Dial("tcp", member)
			if err != nil {
				caller.Close()
				continue
			}
			go carry(ctx, caller, called, in, new(atomic.Int64))
			go carry(ctx, called, caller, out, sent)
		}
	}()
	return l.Addr().String(), nil
}

func carry(ctx context.Context, from, to net.Conn, capacity *rate.Limiter, carried *atomic.Int64) {
	defer to.Close()
	piece := make([]byte, pieceBytes)
	for {
		n, err := from.Read(piece)
		if err == nil {
			err = capacity.WaitN(ctx, n)
		}
		if err == nil {
			_, err = to.Write(piece[:n])
			carried.Add(int64(n))
		}
		if err != nil {
			return
		}
	}
}
