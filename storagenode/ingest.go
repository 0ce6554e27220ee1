package storagenode

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/frame"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/replica"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store"
	"github.com/countinghouse/countinghouse/storagenode/store/memtable"
	"github.com/countinghouse/countinghouse/storagenode/transport"
)

// ingest serves storagepb.IngestServer.
type ingest struct {
	storagepb.UnimplementedIngestServer
	server  *Server
	opening chan struct{} // holds a token for each stream that is being opened, up to openStreamsMax
}

// OpenStream serves storagepb.IngestServer.
func (i *ingest) OpenStream(ctx context.Context, req *storagepb.OpenStreamRequest) (*storagepb.OpenStreamResponse, error) {
	var syms []record.Symbol
	for _, name := range slices.Concat([]string{req.Instrument}, req.More[:min(len(req.More), openStreamsMax-1)]) {
		sym, err := symbol(name)
		if err != nil {
			return nil, err
		}
		syms = append(syms, sym)
	}
	if req.Epoch == 0 {
		return nil, rpcerr.New(storagepb.Code_CODE_INVALID, "epoch: 0; epochs start at 1")
	}
	owned, err := i.admit(ctx, syms)
	if err == nil {
		err = i.server.refuseBypass(ctx, syms)
	}
	if err != nil {
		return nil, asStatus(err)
	}
	// The caller will ask again for an instrument that the shard does not own yet, and all after it, so those must not
	// be open by then. The first is proposed in any case: only the log can refuse it for certain.
	return i.open(ctx, syms[:max(owned, 1)], req.Epoch)
}

// openStreamsMax is how many streams one call opens, and how many all calls open at a time.
const openStreamsMax = 1024

// open proposes all streams at once, so that they share the log's syncs. It answers for those before the first error.
func (i *ingest) open(ctx context.Context, syms []record.Symbol, epoch uint64) (*storagepb.OpenStreamResponse, error) {
	answers, errs := make([]*storagepb.OpenStreamResponse, len(syms)), make([]error, len(syms))
	var all sync.WaitGroup
	for k, sym := range syms {
		i.opening <- struct{}{}
		all.Go(func() {
			defer func() { <-i.opening }()
			opened, err := i.server.replica.OpenStream(ctx, sym, epoch)
			answers[k], errs[k] = &storagepb.OpenStreamResponse{Epoch: opened.Epoch, LastSeq: opened.LastSeq}, err
			if opened.LastRecord != nil {
				answers[k].LastRecord = opened.LastRecord.Bytes()
			}
		})
	}
	all.Wait()
	if errs[0] != nil {
		return nil, asStatus(errs[0])
	}
	for k := 1; k < len(syms) && errs[k] == nil; k++ {
		answers[0].More = answers[1 : k+1]
	}
	return answers[0], nil
}

// admit rejects all writers except the restore while the shard is being restored. A stale read is enough: before a
// restore the shard owns no instruments, and admit rejects that state too.
// It returns how many of syms, from the first on, the shard is known to own or to have released.
func (i *ingest) admit(ctx context.Context, syms []record.Symbol) (owned int, err error) {
	md, _ := metadata.FromIncomingContext(ctx)
	if len(md.Get(transport.MetadataRestore)) > 0 {
		return len(syms), nil
	}
	view, err := i.server.replica.Read(ctx, true)
	if err != nil {
		return 0, err
	}
	defer view.Release()
	owns := view.Shard.Knows
	switch {
	case !view.Shard.Assigned() && (len(md.Get(client.UnnamedKey)) == 0 || i.server.replica.HasFirstInstruments()):
		if err := i.server.replica.CheckWritable(); err != nil { // report the cause, such as full disks
			return 0, err
		}
		return 0, rpcerr.New(storagepb.Code_CODE_UNAVAILABLE, "the shard has not been assigned its instruments yet")
	case owns(restoreStream):
		return 0, rpcerr.New(storagepb.Code_CODE_UNAVAILABLE, "the shard is being restored from a backup: only the restore may write")
	}
	for owned < len(syms) && owns(syms[owned]) {
		owned++
	}
	return owned, nil
}

var restoreStream = record.MustSymbol(record.RestoreStream)

func symbol(name string) (record.Symbol, error) {
	sym, err := record.MakeSymbol(name)
	if err != nil {
		return sym, rpcerr.New(storagepb.Code_CODE_INVALID, "%v", err)
	}
	return sym, nil
}

// pendingBatch is a batch that has not been answered yet.
type pendingBatch struct {
	answer   *storagepb.AppendResponse // complete if proposal is nil
	proposal *replica.Proposal
	request  *storagepb.AppendRequest
	records  int
	arrived  time.Time
}

type appendStreamServer = grpc.BidiStreamingServer[storagepb.AppendRequest, storagepb.AppendResponse]

// Append serves storagepb.IngestServer. One goroutine receives batches and hands them to
// Raft, this one answers them in the same order. The channel between them bounds the
// batches in flight. When it is full, the stream's flow control slows the client down.
func (i *ingest) Append(stream appendStreamServer) error {
	place, leave, err := i.server.enterAppend()
	if err != nil {
		return err
	}
	defer leave()
	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()
	pending := make(chan *pendingBatch, i.server.opts.AppendWindow)
	received := make(chan error, 1)
	go func() {
		defer close(pending)
		received <- i.receive(ctx, stream, place, pending)
	}()
	if err := i.answerAll(stream, place, pending); err != nil {
		go i.drain(pending)
		return err
	}
	return <-received
}

// drain waits for the unanswered proposals of a stream that has ended. The receiving
// goroutine ends with the stream.
func (i *ingest) drain(pending <-chan *pendingBatch) {
	for p := range pending {
		i.complete(p)
	}
}

func (i *ingest) receive(ctx context.Context, stream appendStreamServer, place *appendStream, pending chan<- *pendingBatch) error {
	for {
		req, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		place.pending.Add(1)
		place.used.Store(i.server.appends.now())
		pending <- i.take(ctx, req)
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
}

// take checks a batch and proposes it. If a check fails, only this batch is refused; the
// stream continues.
func (i *ingest) take(ctx context.Context, req *storagepb.AppendRequest) *pendingBatch {
	p := &pendingBatch{request: req, arrived: time.Now(), answer: &storagepb.AppendResponse{}}
	parse, packed := record.ParseBatch, []byte(nil)
	if req.Packed {
		parse, packed = memtable.ParsePacked, req.Batch
	}
	batch, err := parse(req.Batch)
	if err != nil {
		code := storagepb.Code_CODE_CORRUPT
		if errors.Is(err, record.ErrVersion) {
			code = storagepb.Code_CODE_UNKNOWN_VERSION
		}
		p.answer.Error = rpcerr.New(code, "%v", err).Proto()
		return p
	}
	p.answer.Instrument, p.answer.Epoch, p.answer.FirstSeq = batch.Instrument.String(), batch.Epoch, batch.FirstSeq
	if batch.Instrument != frame.Stream {
		p.records = batch.Len()
	}
	if _, last := batch.Ends(); store.IsReserved(batch.Instrument) {
		if _, err := frame.TipOf(last); err != nil {
			p.answer.Error = rpcerr.New(storagepb.Code_CODE_INVALID, "instrument %s is reserved: %v", batch.Instrument, err).Proto()
			return p
		}
	}
	p.proposal = i.server.replica.ProposeParsed(ctx, &batch, packed)
	return p
}

// answerAll sends the answers in order, until the server stops or the stream is evicted.
func (i *ingest) answerAll(stream appendStreamServer, place *appendStream, pending <-chan *pendingBatch) error {
	for {
		select {
		case p, ok := <-pending:
			if !ok {
				return nil
			}
			i.complete(p)
			place.pending.Add(-1)
			if err := stream.Send(p.answer); err != nil {
				return err
			}
		case <-place.evicted:
			return rpcerr.New(storagepb.Code_CODE_OVERLOADED, "member %s closed this idle stream to make room for another writer", i.server.replica.ID())
		case <-i.server.stopped.Done():
			return rpcerr.New(storagepb.Code_CODE_UNAVAILABLE, "member %s is stopping", i.server.replica.ID())
		}
	}
}

func (i *ingest) complete(p *pendingBatch) {
	m := i.server.metrics
	if p.proposal != nil {
		last, err := p.proposal.Wait()
		if errors.Is(err, rpcerr.ErrDuplicate) {
			err = i.confirmDuplicate(p.request, asRPCError(err))
		}
		p.answer.LastSeq = last
		if err != nil {
			e := asRPCError(err)
			p.answer.Error, p.answer.LastSeq = e.Proto(), e.LastSeq
		}
	}
	m.appendSeconds.Observe(time.Since(p.arrived).Seconds())
	if p.answer.Error != nil {
		m.batches.WithLabelValues(p.answer.Error.Code.String()).Inc()
		return
	}
	m.batches.WithLabelValues("stored").Inc()
	m.records.Add(float64(p.records))
}

// asRPCError turns any error of a proposal into an *rpcerr.Error, because an answer can carry no
// other error.
func asRPCError(err error) *rpcerr.Error {
	if e := rpcerr.FromError(err); e != nil {
		return e
	}
	return rpcerr.New(storagepb.Code_CODE_UNAVAILABLE, "%v", err)
}
