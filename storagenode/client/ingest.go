package client

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/codec"
	"github.com/countinghouse/countinghouse/storagenode/internal/nearby"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// OpenResult is what a stream holds when it is opened.
type OpenResult struct {
	Epoch      uint64
	LastSeq    uint64         // 0 for an empty stream
	LastRecord *record.Record // the record at LastSeq; nil for an empty stream
}

// OpenStream opens the instrument's stream with an epoch and fences all writers with a lower one. It retries until ctx
// is done or the error is permanent.
//
// An attempt may take effect although its answer is lost. The retry then fails with CODE_FENCED and this same epoch. A
// writer that finds its own incarnation in the error's epoch must raise its session and open again.
func (c *Client) OpenStream(ctx context.Context, sym record.Symbol, epoch uint64) (OpenResult, error) {
	opened, err := c.OpenStreams(ctx, []record.Symbol{sym}, epoch)
	if err != nil {
		return OpenResult{}, err
	}
	return opened[0], nil
}

// openStreamsMax is how many streams OpenStreams names in one call. A node opens no more.
const openStreamsMax = 1024

// OpenStreams is OpenStream for one or more instruments of one shard. It returns the error of the first, or the results
// of the first few: call it again for the rest. Some of those may be open already, as after a lost answer.
func (c *Client) OpenStreams(ctx context.Context, syms []record.Symbol, epoch uint64) ([]OpenResult, error) {
	s, err := c.shardOf(syms[0])
	if err != nil {
		return nil, err
	}
	req := &storagepb.OpenStreamRequest{Instrument: syms[0].String(), Epoch: epoch}
	for _, sym := range syms[1:min(len(syms), openStreamsMax)] {
		req.More = append(req.More, sym.String())
	}
	answer, err := c.openOrClaim(ctx, s, req)
	if err == nil && len(answer.More) > len(req.More) {
		err = fmt.Errorf("%w: %d answers for %d streams", record.ErrCorrupt, 1+len(answer.More), 1+len(req.More))
	}
	if err != nil {
		return nil, fmt.Errorf("open stream %s: %w", syms[0], err)
	}
	opened := make([]OpenResult, 1+len(answer.More))
	for i, a := range append([]*storagepb.OpenStreamResponse{answer}, answer.More...) {
		if opened[i], err = openResult(syms[i], a); err != nil {
			return nil, err
		}
	}
	return opened, nil
}

// openOrClaim claims streams only once the shard has refused the first, because that takes the list of all that it holds.
func (c *Client) openOrClaim(ctx context.Context, s *shard, req *storagepb.OpenStreamRequest) (answer *storagepb.OpenStreamResponse, err error) {
	open := func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		ctx, cancel := c.attempt(ctx)
		defer cancel()
		answer, err = storagepb.NewIngestClient(conn).OpenStream(ctx, req)
		return err
	}
	mayClaim := c.ByPattern(req.Instrument) != nil
	if mayClaim {
		ctx = c.markUnnamed(ctx, s.def.Name)
	}
	err = c.onLeader(ctx, s, open)
	if !mayClaim || !errors.Is(err, rpcerr.ErrNotOwner) {
		return answer, err
	}
	if err := c.claimToOpen(ctx, s.def.Name, append([]string{req.Instrument}, req.More...)); err != nil {
		return nil, err
	}
	err = c.onLeader(ctx, s, open)
	return answer, err
}

func openResult(sym record.Symbol, answer *storagepb.OpenStreamResponse) (OpenResult, error) {
	result := OpenResult{Epoch: answer.Epoch, LastSeq: answer.LastSeq}
	if answer.LastSeq == 0 {
		return result, nil
	}
	rs, err := record.View(answer.LastRecord)
	if err == nil && len(rs) != 1 {
		err = fmt.Errorf("%w: %d records instead of the last one", record.ErrCorrupt, len(rs))
	}
	if err == nil {
		err = rs[0].Check()
	}
	if err == nil && (rs[0].Seq != answer.LastSeq || rs[0].Instrument != sym) {
		err = fmt.Errorf("%w: last record is %s seq %d, not seq %d", record.ErrCorrupt, rs[0].Instrument, rs[0].Seq, answer.LastSeq)
	}
	if err != nil {
		return OpenResult{}, fmt.Errorf("open stream %s: answer: %w", sym, err)
	}
	result.LastRecord = &rs[0]
	return result, nil
}

// Ack is the answer to one batch, in the order in which batches were sent.
type Ack struct {
	Instrument record.Symbol
	Epoch      uint64
	FirstSeq   uint64
	// LastSeq is the batch's last record, now durable on a quorum, if Error is nil. With CODE_DUPLICATE it is the
	// stream's last record.
	LastSeq uint64
	Error   *rpcerr.Error
}

// Appender is a stream of batches to a shard's leader. Send and Recv may each be
// used by one goroutine, at the same time.
type Appender struct {
	stream  nearby.Appends
	cancel  context.CancelFunc
	shard   *shard
	address string
}

// Append opens a stream to the shard's leader, searching until ctx is done. The stream lasts
// until ctx is done, Close is called, or it fails. The caller must then reopen its
// instruments' streams and call Append again.
func (c *Client) Append(ctx context.Context, shardName string) (*Appender, error) {
	s, err := c.shardByName(shardName)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	a := &Appender{cancel: cancel, shard: s}
	err = c.onLeader(ctx, s, func(ctx context.Context, conn *grpc.ClientConn) error {
		if err := c.askForLeader(ctx, s, conn); err != nil {
			return err
		}
		a.address = addressOf(conn)
		var err error
		if a.stream, err = openAppends(ctx, conn); err == nil {
			s.hold(ctx, a.address)
		}
		return err
	})
	if err != nil {
		cancel()
		return nil, fmt.Errorf("append: %w", err)
	}
	return a, nil
}

func openAppends(ctx context.Context, conn *grpc.ClientConn) (nearby.Appends, error) {
	if open := nearby.At(addressOf(conn)).Append; open != nil {
		return open(ctx), nil
	}
	stream, err := storagepb.NewIngestClient(conn).Append(ctx)
	return remoteAppends{stream}, err
}

// remoteAppends packs the batches.
type remoteAppends struct {
	grpc.BidiStreamingClient[storagepb.AppendRequest, storagepb.AppendResponse]
}

func (r remoteAppends) Send(batch []byte) error {
	return r.SendMsg(codec.ToPack{AppendRequest: &storagepb.AppendRequest{Batch: batch}})
}

// askForLeader returns nil if the node leads its shard, and is not an abandoned member.
func (c *Client) askForLeader(ctx context.Context, s *shard, conn *grpc.ClientConn) error {
	st, err := c.leaderStatus(ctx, s, conn, true)
	if err != nil {
		return err
	}
	return s.met(st)
}

// leaderStatus returns the status of a node that leads its shard, or else an error that names the leader it knows.
func (c *Client) leaderStatus(ctx context.Context, s *shard, conn *grpc.ClientConn, brief bool) (*storagepb.StatusResponse, error) {
	ctx, cancel := c.attempt(ctx)
	defer cancel()
	st, err := storagepb.NewAdminClient(conn).Status(ctx, &storagepb.StatusRequest{Brief: brief})
	if st.GetState() == StateLeader {
		s.holds.Store(st.HoldsStreams)
	}
	if err != nil || st.State == StateLeader {
		return st, err
	}
	r := rpcerr.New(storagepb.Code_CODE_NOT_LEADER, "%s does not lead shard %s", st.Id, s.def.Name)
	r.Term = st.Term
	if st.LeaderId != st.Id { // a member that is just being elected names itself, by an address that may not be the map's
		r.LeaderID, r.LeaderAddress = st.LeaderId, st.LeaderAddress
	}
	return nil, r
}

// StateLeader is the value of StatusResponse.State on a leader.
const StateLeader = "leader"

// Leader returns the address that the stream goes to.
func (a *Appender) Leader() string { return a.address }

// Send sends a batch built by record.AppendBatch, packed if possible. It might not copy the
// bytes, so do not modify them until the answer arrives, or ever after an error. It blocks
// while the connection's window is full.
func (a *Appender) Send(batch []byte) error {
	defer a.shard.expect(a.address).Stop()
	return a.stream.Send(batch)
}

// Recv returns the next answer. After an error the stream is unusable, and the client forgets
// the leader.
func (a *Appender) Recv() (Ack, error) {
	defer a.shard.expect(a.address).Stop()
	answer, err := a.stream.Recv()
	if err != nil {
		a.cancel()
		a.shard.notLeader(a.address, err)
		return Ack{}, typed(err)
	}
	sym, err := record.MakeSymbol(answer.Instrument)
	if err != nil && answer.Error == nil { // the answer to a corrupt batch names no instrument
		return Ack{}, fmt.Errorf("append: answer: %w", err)
	}
	ack := Ack{
		Instrument: sym, Epoch: answer.Epoch, FirstSeq: answer.FirstSeq, LastSeq: answer.LastSeq,
		Error: rpcerr.FromProto(answer.Error),
	}
	if ack.Error != nil && errors.Is(ack.Error, rpcerr.ErrNotLeader) {
		a.shard.notLeader(a.address, ack.Error)
	}
	return ack, nil
}

// Close ends the stream; a Recv that waits returns an error.
func (a *Appender) Close() { a.cancel() }
