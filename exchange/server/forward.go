package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/identity/author"
)

const (
	// forwardWaitMax is how long a request waits for either exchange to accept it. It is longer than a takeover.
	forwardWaitMax = 5 * time.Second
	// One waiting request retries after forwardPause. The others retry when it succeeds, or after forwardPauseMax.
	forwardPause, forwardPauseMax = 2 * time.Millisecond, 50 * time.Millisecond
	// answerMax is how long to wait for a deposed exchange to reject a request.
	answerMax = 200 * time.Millisecond
	// forwardedKey marks calls that the other exchange has forwarded. They are not forwarded again.
	forwardedKey = "countinghouse-forwarded"
)

// idempotent lists the methods, besides queries, that are safe to retry.
var idempotent = map[string]bool{
	pb.OrderEntry_CancelAll_FullMethodName: true, pb.Participants_SetTrading_FullMethodName: true, pb.Participants_SetLimits_FullMethodName: true,
	pb.Countdowns_CancelAfter_FullMethodName: true, pb.Operations_Bust_FullMethodName: true, pb.Operations_PreviewSettlement_FullMethodName: true,
}

// mayForward reports whether a request may be forwarded to the other exchange.
func (s *Server) mayForward(ctx context.Context) bool {
	return s.options.Partner != nil && !isForwarded(ctx) && s.refusal() == ""
}

func isForwarded(ctx context.Context) bool {
	return len(metadata.ValueFromIncomingContext(ctx, forwardedKey)) > 0
}

// forward sends a request to the other exchange, retrying until one of the two accepts it. here
// tries this exchange, which may have taken over meanwhile, and reports whether it accepted.
func (s *Server) forward(ctx context.Context, method string, in, out proto.Message, here func() bool) error {
	if who := callerOf(ctx); who.operator || who.trader && (method == pb.Participants_SetTrading_FullMethodName || author.Attached(ctx)) { // other calls are no acts
		ctx = author.Attach(ctx, author.Of(ctx, false))
	}
	ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(callerOf(ctx).attach(ctx), forwardedKey, "1"), forwardWaitMax)
	defer cancel()
	pause, leave := s.waiting.Join(forwardPause, forwardPauseMax)
	defer leave()
	for {
		var reached peer.Peer
		call, giveUp := context.WithCancel(ctx)
		go s.cancelOnTakeover(call, giveUp)
		err := s.options.Partner.Invoke(call, method, in, out, grpc.Peer(&reached), grpc.MaxCallRecvMsgSize(pb.AnswerBytesMax))
		giveUp()
		switch {
		case err == nil && !refusedBy(out):
			return nil
		case err != nil && reached.Addr != nil && !isUnavailable(err) && !interrupted(err):
			return err
		case err != nil && reached.Addr != nil && !isUnavailable(err) && !idempotent[method] && !queries[method]:
			return uncertain(s.whyInterrupted(in, err)) // it may have been executed
		case ctx.Err() != nil: // the caller may have sent later requests since
		case here():
			return nil
		case s.refusal() != "": // the site has handed over meanwhile
			return s.unavailable()
		}
		if !pause(ctx) {
			return statusOf(risk.Unavailable, fmt.Sprintf("waited %v", forwardWaitMax))
		}
	}
}

// cancelOnTakeover cancels a forwarded call shortly after this exchange takes over, because the other
// may be hung.
func (s *Server) cancelOnTakeover(ctx context.Context, giveUp func()) {
	tick := time.NewTicker(answerMax)
	defer tick.Stop()
	for took := false; ; {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		now := s.x.Load()
		takes := now != nil && now.backend.Router().Takes()
		if took && takes {
			giveUp()
			return
		}
		took = takes
	}
}

// interrupted reports whether a call ended without the other exchange's answer.
func interrupted(err error) bool {
	code := status.Code(err)
	return code == codes.Unavailable || code == codes.DeadlineExceeded || code == codes.Canceled
}

// whyInterrupted explains why a forwarded request got no answer.
func (s *Server) whyInterrupted(in proto.Message, err error) string {
	now := s.x.Load()
	request, mayWait := in.(interface{ GetDurable() bool })
	switch {
	case now != nil && now.active && now.backend.Router().Takes():
		return "this exchange took over while the other one had the request"
	case status.Code(err) == codes.Unavailable:
		return "the connection to the active exchange broke during the request"
	case !mayWait || !request.GetDurable():
		return "the active exchange did not answer in time"
	case now != nil && now.silence() > storageSilenceMax:
		return "the request did not become durable in time, because the journal's shard does not answer"
	}
	return "the active exchange did not report the request as durable in time"
}

// refusedBy reports whether an order response says that the exchange is unavailable.
func refusedBy(out proto.Message) bool {
	r, ok := out.(*pb.OrderResponse)
	return ok && r.RejectReason == risk.Unavailable.String()
}

// isUnavailable reports whether an exchange has rejected a call with the reason Unavailable.
func isUnavailable(err error) bool {
	for _, d := range status.Convert(err).Details() {
		if r, ok := d.(*pb.ErrorDetail); ok {
			return r.Reason == risk.Unavailable.String()
		}
	}
	return false
}

// forwardUnary is an interceptor that forwards calls other than orders. Orders are forwarded by orderEntry.run and
// session.execute.
func (s *Server) forwardUnary(ctx context.Context, in any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	answer, err := next(ctx, in)
	if !isUnavailable(err) || !s.mayForward(ctx) || info.FullMethod == pb.Control_Role_FullMethodName { // Role is about this process
		return answer, err
	}
	request, ok := in.(proto.Message)
	out := answerOf(info.FullMethod)
	if !ok || out == nil {
		return answer, err
	}
	if cash, isCash := in.(*pb.CashRequest); isCash {
		cash.Durable = true // an exchange of v0.8 waits only then
	}
	taken := false
	failed := s.forward(ctx, info.FullMethod, request, out, func() bool {
		answer, err = next(ctx, in)
		taken = !isUnavailable(err)
		return taken
	})
	if taken {
		return answer, err
	}
	return out, failed
}

// forwardStream forwards a subscription to the other exchange. It ends when the backend is replaced.
func (s *Server) forwardStream(stream grpc.ServerStream, method string) error {
	d := methodOf(method)
	in := emptyOf(d.Input())
	if err := stream.RecvMsg(in); err != nil {
		return err
	}
	ctx, cancel := s.streaming(metadata.AppendToOutgoingContext(callerOf(stream.Context()).attach(stream.Context()), forwardedKey, "1"))
	defer cancel()
	from, err := s.options.Partner.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, method)
	if err != nil {
		return err
	}
	if err := errors.Join(from.SendMsg(in), from.CloseSend()); err != nil {
		return err
	}
	header, err := from.Header()
	if err == nil && header != nil { // without a header the stream has ended, and RecvMsg says why
		err = stream.SendHeader(nil)
	}
	if err != nil {
		return err
	}
	for {
		out := emptyOf(d.Output())
		switch err := from.RecvMsg(out); {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil && stream.Context().Err() == nil && ctx.Err() != nil:
			return statusOf(risk.Unavailable, "another exchange has taken over: subscribe again")
		case err != nil:
			return err
		}
		if err := stream.SendMsg(out); err != nil {
			return err
		}
	}
}

func methodOf(method string) protoreflect.MethodDescriptor {
	d, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(dotted(method)))
	if m, ok := d.(protoreflect.MethodDescriptor); ok && err == nil {
		return m
	}
	return nil
}

// emptyOf returns an empty message of a type, nil if this program does not know it.
func emptyOf(d protoreflect.MessageDescriptor) proto.Message {
	t, err := protoregistry.GlobalTypes.FindMessageByName(d.FullName())
	if err != nil {
		return nil
	}
	return t.New().Interface()
}

// answerOf returns an empty answer of a method.
func answerOf(method string) proto.Message {
	m := methodOf(method)
	if m == nil || m.IsStreamingServer() {
		return nil
	}
	return emptyOf(m.Output())
}

// dotted turns /package.Service/Method into package.Service.Method.
func dotted(method string) string {
	b := []byte(method[1:])
	for i := range b {
		if b[i] == '/' {
			b[i] = '.'
		}
	}
	return string(b)
}
