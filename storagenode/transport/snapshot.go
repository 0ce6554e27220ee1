package transport

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/storagenode/snapshots"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// snapshotSource is a snapshot that can be sent in part.
type snapshotSource interface {
	// Head returns the stream's first bytes, up to the first file.
	Head() []byte
	// After returns what follows Head, without the bytes that the receiver holds.
	After(held []snapshots.Held) (io.Reader, error)
}

var (
	errSnapshotIdle      = errors.New("the transfer made no progress")
	errSnapshotPreempted = errors.New("another snapshot is sent to this node")
	errSnapshotSource    = errors.New("not a snapshot of this package's store")
)

// InstallSnapshot implements raft.Transport. It returns an error if the transfer makes no
// progress for SnapshotIdleTimeout; the library tries again. All transfers together send
// at most SnapshotBytesPerSecond.
func (t *Transport) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	source, ok := data.(snapshotSource)
	if !ok {
		return fmt.Errorf("snapshot to %s: %w: %T", id, errSnapshotSource, data)
	}
	if err := t.checkTerm(args.Term); err != nil {
		return err
	}
	err := t.sendSnapshot(id, target, args, resp, source)
	if err != nil {
		if c, ok := data.(io.Closer); ok {
			_ = c.Close() // or the snapshot would stay on disk while the follower is away; the library closes it again
		}
		t.awaitReturn(id, target, args.RPCHeader, args.Term)
	}
	return err
}

func (t *Transport) sendSnapshot(id raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, source snapshotSource) error {
	calls, p, err := t.member(id, target)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(calls)
	defer cancel(nil)
	stream, err := p.raft.InstallSnapshot(ctx)
	if err != nil {
		return fmt.Errorf("snapshot to %s at %s: %w", id, target, err)
	}
	idle := time.AfterFunc(t.opts.SnapshotIdleTimeout, func() { cancel(errSnapshotIdle) })
	defer idle.Stop()
	s := &snapshotSender{t: t, ctx: ctx, stream: stream, idle: idle, transfer: newTransfer(args.LastLogIndex, args.Size)}
	defer t.transfers.sending(id, s.transfer)()
	m, err := s.send(args, source)
	if t.noteRefused(err) != nil {
		if cause := context.Cause(ctx); cause != nil && !errors.Is(err, cause) {
			err = fmt.Errorf("%w: %w", cause, err)
		}
		return fmt.Errorf("snapshot to %s at %s: after %d of %d bytes: %w", id, target, s.transfer.done.Load(), args.Size, err)
	}
	resp.RPCHeader, resp.Term, resp.Success = headerFromProto(m.Header), m.Term, m.Success
	if m.Success {
		t.progress.record(id, args.Term, args.LastLogIndex)
	}
	return nil
}

// snapshotSender sends one snapshot.
type snapshotSender struct {
	t        *Transport
	ctx      context.Context
	stream   storagepb.RaftTransport_InstallSnapshotClient
	idle     *time.Timer // cancels ctx unless it is reset
	transfer *transfer
}

// send returns the peer's answer. The peer may answer before everything is sent.
func (s *snapshotSender) send(args *raft.InstallSnapshotRequest, source snapshotSource) (*storagepb.InstallSnapshotResponse, error) {
	if err := s.message(&storagepb.InstallSnapshotRequest{Snapshot: snapshotToProto(args)}); err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	if err := s.data(bytes.NewReader(source.Head())); err != nil {
		return nil, err
	}
	held, answer, err := s.held()
	if err != nil || answer != nil {
		return answer, err
	}
	rest, err := source.After(held)
	if err != nil {
		return nil, err
	}
	if err := s.data(rest); err != nil {
		return nil, err
	}
	if err := s.stream.CloseSend(); err != nil {
		return nil, err
	}
	s.idle.Reset(s.t.opts.SnapshotFinishTimeout) // the peer checks and installs the snapshot
	return s.stream.Recv()
}

// held receives the list of files that the peer holds, or its answer if it needs nothing.
func (s *snapshotSender) held() ([]snapshots.Held, *storagepb.InstallSnapshotResponse, error) {
	s.idle.Reset(s.t.opts.SnapshotFinishTimeout) // the peer may have to read those files
	var held []snapshots.Held
	for {
		m, err := s.stream.Recv()
		if err != nil {
			return nil, nil, err
		}
		if len(m.Held) == 0 && !m.GoOn {
			return nil, m, nil
		}
		for _, k := range m.Held {
			held = append(held, snapshots.Held{File: int(k.File), Bytes: int64(k.Bytes)})
			s.transfer.hold(int64(k.Bytes))
		}
		if m.GoOn {
			return held, nil, nil
		}
	}
}

// data sends all of r. If the peer has answered already, data stops without an error, and
// the caller must receive the answer.
func (s *snapshotSender) data(r io.Reader) error {
	for {
		// A new chunk each time: gRPC may keep it after Send has returned.
		chunk := make([]byte, s.t.opts.SnapshotChunkBytes)
		n, err := io.ReadFull(r, chunk)
		if n == 0 && errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
			return err
		}
		if err := s.t.pace.WaitN(s.ctx, n); err != nil {
			return err
		}
		if err := s.message(&storagepb.InstallSnapshotRequest{Data: chunk[:n]}); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		s.transfer.done.Add(int64(n))
		s.t.transfers.sent.Add(int64(n))
	}
}

func (s *snapshotSender) message(m *storagepb.InstallSnapshotRequest) error {
	s.idle.Reset(s.t.opts.SnapshotIdleTimeout)
	return s.stream.Send(m)
}

func snapshotToProto(a *raft.InstallSnapshotRequest) *storagepb.InstallSnapshotHeader {
	return &storagepb.InstallSnapshotHeader{
		Header: headerToProto(a.RPCHeader), SnapshotVersion: int64(a.SnapshotVersion), Term: a.Term,
		LastLogIndex: a.LastLogIndex, LastLogTerm: a.LastLogTerm,
		Configuration: a.Configuration, ConfigurationIndex: a.ConfigurationIndex, Size: a.Size,
	}
}

func snapshotFromProto(m *storagepb.InstallSnapshotHeader) *raft.InstallSnapshotRequest {
	header := headerFromProto(m.Header)
	return &raft.InstallSnapshotRequest{
		RPCHeader: header, SnapshotVersion: raft.SnapshotVersion(m.SnapshotVersion), Term: m.Term,
		Leader: header.Addr, LastLogIndex: m.LastLogIndex, LastLogTerm: m.LastLogTerm,
		Configuration: m.Configuration, ConfigurationIndex: m.ConfigurationIndex, Size: m.Size,
	}
}

// InstallSnapshot receives a snapshot. It reads and checks all bytes before Raft gets the
// request, because Raft's main loop stands still while it reads, and so do heartbeats.
// The main loop gets only a token for the staged directory. So an interrupted transfer
// leaves no trace in Raft, and the next one sends only the missing bytes.
func (s *transportService) InstallSnapshot(stream snapshotServer) error {
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	if first.Snapshot == nil {
		return status.Error(codes.InvalidArgument, "snapshot: the first message has no header")
	}
	if err := s.t.admit(first.Snapshot.Term, first.Snapshot.Header); err != nil {
		return err
	}
	handler := s.t.handler.Load()
	if handler == nil {
		return errStarting
	}
	ctx, cancel := context.WithCancelCause(stream.Context())
	defer cancel(nil)
	done, err := s.t.receiving(ctx, first.Snapshot.Term, cancel)
	if err != nil {
		return err
	}
	defer done()
	if err := s.t.admit(first.Snapshot.Term, first.Snapshot.Header); err != nil { // the previous transfer may have ended the node
		return err
	}
	in := &incoming{t: s.t, ctx: ctx, cancel: cancel, stream: stream, handler: *handler, req: snapshotFromProto(first.Snapshot)}
	answer, err := in.receive()
	if err != nil {
		return err
	}
	return stream.Send(answer)
}

type snapshotServer = grpc.BidiStreamingServer[storagepb.InstallSnapshotRequest, storagepb.InstallSnapshotResponse]

// reception is a snapshot transfer to this member.
type reception struct {
	term   uint64
	cancel context.CancelCauseFunc
}

// receiving waits until this member receives no other snapshot. Call done at the end. Only the latest transfer of the
// highest term may proceed. It cancels the previous one, whose sender may be behind a broken link and would otherwise
// block it until a timeout.
func (t *Transport) receiving(ctx context.Context, term uint64, cancel context.CancelCauseFunc) (done func(), err error) {
	own := &reception{term, cancel}
	t.receptionMu.Lock()
	if before := t.reception; before == nil || before.term <= term {
		if before != nil {
			before.cancel(errSnapshotPreempted)
		}
		t.reception = own
	}
	t.receptionMu.Unlock()
	select {
	case t.installing <- struct{}{}:
	case <-ctx.Done():
		return nil, status.Error(codes.Canceled, context.Cause(ctx).Error())
	}
	t.receptionMu.Lock()
	defer t.receptionMu.Unlock()
	if t.reception != own {
		<-t.installing
		return nil, status.Error(codes.Canceled, errSnapshotPreempted.Error())
	}
	return func() { <-t.installing }, nil
}

// incoming is one snapshot that this member receives.
type incoming struct {
	t        *Transport
	ctx      context.Context
	cancel   context.CancelCauseFunc
	stream   snapshotServer
	handler  Handler
	req      *raft.InstallSnapshotRequest
	transfer *transfer
	wanted   atomic.Bool // the sender was told to send the files
}

func (in *incoming) receive() (*storagepb.InstallSnapshotResponse, error) {
	t, req := in.t, in.req
	log := t.opts.Logger.With("index", req.LastLogIndex, "term", req.LastLogTerm, "bytes", req.Size)
	if answer, err := in.decline(log); answer != nil || err != nil {
		return answer, err
	}
	in.transfer = newTransfer(req.LastLogIndex, req.Size)
	defer t.transfers.receiving(in.transfer)()
	start := time.Now()
	token, release, err := in.stage()
	if err != nil {
		log.Warn("snapshot transfer ended early", "received", in.transfer.done.Load(), "error", err)
		return nil, err
	}
	defer release()
	log.Info("snapshot received", "duration", time.Since(start), "held", in.transfer.held.Load())
	return in.install(token, log)
}

// decline returns an answer if the member does not need the snapshot or its sender is deposed, and an error if the
// member must not install it.
func (in *incoming) decline(log *slog.Logger) (*storagepb.InstallSnapshotResponse, error) {
	if term := in.t.term(); term > in.req.Term {
		return &storagepb.InstallSnapshotResponse{Term: term}, nil
	}
	switch has, err := in.t.hasSnapshot(in.handler, in.req.LastLogIndex, in.req.LastLogTerm); {
	case err != nil:
		log.Error("snapshot refused", "error", err)
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	case has:
		log.Info("snapshot is not needed: its entries are here already")
		return &storagepb.InstallSnapshotResponse{Term: in.req.Term, Success: true}, nil
	}
	return nil, nil
}

// install hands a staged snapshot to Raft, unless entries that arrived during the transfer have made it superfluous.
func (in *incoming) install(token []byte, log *slog.Logger) (*storagepb.InstallSnapshotResponse, error) {
	if err := in.t.logLock.Acquire(in.ctx, logLockUnits); err != nil {
		return nil, status.FromContextError(err).Err()
	}
	defer in.t.logLock.Release(logLockUnits)
	if answer, err := in.decline(log); answer != nil || err != nil {
		return answer, err
	}
	in.req.Size = int64(len(token))
	answer, err := in.t.deliver(in.ctx, in.req, bytes.NewReader(token))
	if in.t.serving.Err() != nil { // Raft gets no further entries, and the next start repairs the rest
		return nil, errNotServing
	}
	if failed := in.handler.AfterInstall(in.req.LastLogIndex); err != nil || failed != nil {
		return nil, cmp.Or(err, failed)
	}
	r := answer.(*raft.InstallSnapshotResponse)
	return &storagepb.InstallSnapshotResponse{Header: headerToProto(r.RPCHeader), Term: r.Term, Success: r.Success}, nil
}

// stage receives and checks all files.
func (in *incoming) stage() (token []byte, release func(), err error) {
	in.t.opts.Logger.Info("receiving a snapshot", "index", in.req.LastLogIndex, "bytes", in.req.Size)
	chunks := make(chan []byte)
	received := make(chan error, 1)
	go func() { received <- in.pump(chunks) }()
	r := &chunkReader{chunks: chunks, received: received, ctx: in.ctx}
	return in.handler.ReceiveSnapshot(r, in.req.Size, in.want)
}

// pump forwards the stream's data to chunks until the stream ends or its gRPC handler returns.
func (in *incoming) pump(chunks chan<- []byte) error {
	for {
		m, err := in.next()
		if err != nil {
			return err
		}
		select {
		case chunks <- m.Data:
		case <-in.ctx.Done():
			return context.Cause(in.ctx)
		}
		in.transfer.done.Add(int64(len(m.Data)))
		in.t.transfers.received.Add(int64(len(m.Data)))
	}
}

// next receives a message. If the link is broken in one direction, the sender does not
// end its stream. So next has a timeout once the sender was told to send the files.
func (in *incoming) next() (*storagepb.InstallSnapshotRequest, error) {
	if in.wanted.Load() {
		idle := time.AfterFunc(2*in.t.opts.SnapshotIdleTimeout, func() { in.cancel(errSnapshotIdle) })
		defer idle.Stop()
	}
	return in.stream.Recv()
}

// heldPage is the maximum number of files in one message.
const heldPage = 1 << 16

// want tells the leader which bytes it can leave out.
func (in *incoming) want(held []snapshots.Held, size int64) error {
	in.transfer.hold(size)
	in.t.transfers.resumed.Add(size)
	in.wanted.Store(true)
	for {
		n := min(len(held), heldPage)
		m := &storagepb.InstallSnapshotResponse{GoOn: n == len(held)}
		for _, k := range held[:n] {
			m.Held = append(m.Held, &storagepb.HeldFile{File: uint32(k.File), Bytes: uint64(k.Bytes)})
		}
		if err := in.stream.Send(m); err != nil || m.GoOn {
			return err
		}
		held = held[n:]
	}
}

// chunkReader reads the data of a snapshot's messages as one stream.
type chunkReader struct {
	chunks   <-chan []byte
	received <-chan error
	ctx      context.Context
	chunk    []byte
	err      error
}

// Read implements io.Reader.
func (r *chunkReader) Read(p []byte) (int, error) {
	for len(r.chunk) == 0 {
		if r.err != nil {
			return 0, r.err
		}
		select {
		case r.chunk = <-r.chunks:
		case r.err = <-r.received:
		case <-r.ctx.Done():
			r.err = status.Error(codes.Canceled, context.Cause(r.ctx).Error())
		}
	}
	n := copy(p, r.chunk)
	r.chunk = r.chunk[n:]
	return n, nil
}
