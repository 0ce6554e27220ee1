package web

import (
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/calls/httpapi"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

// aliveEvery is the interval between keep-alive comments in an event stream.
const aliveEvery = 5 * time.Second

// subscription answers with what the exchange streams, as server-sent events.
type subscription struct {
	*route
	server *Server
}

// ServeHTTP sends what the exchange answers until the client leaves.
func (s *subscription) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := s.server.untilStop(r.Context())
	defer cancel()
	from, err := s.subscribe(ctx, r)
	if err != nil {
		httpapi.Refuse(w, err)
		return
	}
	messages, ended := make(chan proto.Message), make(chan error, 1)
	go func() { ended <- s.read(ctx, from, messages) }()
	e := httpapi.NewEvents(w, s.server.options.Limits.ReadMax)
	alive := time.NewTicker(aliveEvery)
	defer alive.Stop()
	for err := e.Alive(); err == nil; {
		select {
		case m := <-messages:
			var text []byte
			if text, err = inJSON.Marshal(m); err == nil {
				err = e.Send("", text)
			}
		case err = <-ended:
			if !errors.Is(err, io.EOF) {
				_ = e.Send("error", []byte(httpapi.StatusText(withRemedy(err)))) // the stream ends either way
			}
		case <-alive.C:
			err = e.Alive()
		}
	}
}

// bookEvery is the minimum time between two books for one reader. Each is a full snapshot, so skipping some loses
// nothing.
const bookEvery = 50 * time.Millisecond

// read passes on what the exchange streams, and returns why it has ended.
func (s *subscription) read(ctx context.Context, from grpc.ClientStream, to chan<- proto.Message) error {
	failed := make(chan error, 1)
	books := make(chan *pb.BookUpdate, 1) // the newest one
	go func() {
		for {
			out := s.out.New().Interface()
			if err := from.RecvMsg(out); err != nil {
				failed <- err
				return
			}
			book, is := out.(*pb.BookUpdate)
			if !is {
				select {
				case to <- out:
					continue
				case <-ctx.Done():
					return
				}
			}
			select {
			case old := <-books:
				book.Missed += old.Missed + 1
			default:
			}
			books <- book
		}
	}()
	for {
		select {
		case book := <-books:
			select {
			case to <- book:
			case <-ctx.Done():
				return ctx.Err()
			}
			sleep.For(ctx, bookEvery)
		case err := <-failed:
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// subscribe returns the stream once the exchange has begun it.
func (s *subscription) subscribe(ctx context.Context, r *http.Request) (grpc.ClientStream, error) {
	if err := s.server.options.Access.Check(callerOf(ctx), s.method); err != nil {
		return nil, err
	}
	in, err := s.request(r)
	if err != nil {
		return nil, err
	}
	from, err := s.server.options.Exchange.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, s.method)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(from.SendMsg(in), from.CloseSend()); err != nil {
		return nil, err
	}
	header, err := from.Header()
	if err == nil && header == nil { // it has ended already
		err = from.RecvMsg(s.out.New().Interface())
	}
	return from, err
}
