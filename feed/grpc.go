package feed

import (
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/feed/feedwire"
	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/internal/calls/wire"
)

// These two, with gatheredBytes, keep a message below the 4 MiB that gRPC clients accept by default.
const (
	messageEventsMax = 4096
	messageBytesMax  = 3 << 20
)

// Follow serves feedpb.FeedServer.
func (s *Server) Follow(req *feedpb.FollowRequest, to grpc.ServerStreamingServer[feedpb.Transaction]) error {
	if req.Batches {
		return s.serve(to.Context(), req, &batches{send: to.Send})
	}
	return s.serve(to.Context(), req, Yield(func(t *feedpb.Transaction) error {
		return sendInParts(t, to.Send)
	}))
}

func sendInParts(t *feedpb.Transaction, send Yield) error {
	for len(t.Events) > messageEventsMax/4 { // no event has 3 KiB
		n := min(len(t.Events), messageEventsMax)
		for proto.Size(&feedpb.Transaction{Events: t.Events[:n]}) > messageBytesMax {
			n /= 2
		}
		if n == len(t.Events) {
			break
		}
		if err := send(&feedpb.Transaction{Events: t.Events[:n], More: true}); err != nil {
			return err
		}
		t.Events = t.Events[n:]
	}
	return send(t)
}

// batches is a consumer that has asked for them.
type batches struct {
	send     Yield
	gathered []byte // an encoded feedpb.Batch
}

func (b *batches) take(t *feedpb.Transaction) error { return sendInParts(t, b.add) }

func (b *batches) add(t *feedpb.Transaction) error {
	const transactionsField = 1
	head, body := wire.Begin(b.gathered, transactionsField)
	b.gathered = wire.End(feedwire.AppendTransaction(head, t), body)
	if len(b.gathered) < gatheredBytes {
		return nil
	}
	return b.flush()
}

func (b *batches) flush() error {
	if len(b.gathered) == 0 {
		return nil
	}
	batch := new(feedpb.Batch)
	batch.ProtoReflect().SetUnknown(b.gathered) // the library copies such fields as they are
	b.gathered = emptied(b.gathered)
	return b.send(&feedpb.Transaction{Batch: batch})
}
