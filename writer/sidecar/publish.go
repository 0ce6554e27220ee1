// Package sidecar serves writers and the feed to programs in any language.
package sidecar

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/writer"
	foreign "github.com/countinghouse/countinghouse/writer/engine"
)

// publisher serves pb.SidecarServer.
type publisher struct {
	pb.UnimplementedSidecarServer
	writer *writer.Writer
	run    uint64 // see pb.Status
	turns  turns

	mu      sync.Mutex // held from the check of a new transaction's predecessor until it is published
	authors authors
}

// Publisher serves the calls of one writer's engine.
func Publisher(w *writer.Writer) pb.SidecarServer { return newPublisher(w) }

func newPublisher(w *writer.Writer) *publisher {
	return &publisher{writer: w, run: 1 + rand.Uint64N(math.MaxInt64), turns: turns{last: w.Sequence, wait: turnWait}}
}

// Publish serves pb.SidecarServer.
func (p *publisher) Publish(ctx context.Context, req *pb.PublishRequest) (*pb.Status, error) {
	if err := p.writer.Err(); err != nil {
		return nil, statusOf(err)
	}
	if err := p.checkEngine(req.Engine); err != nil {
		return nil, err
	}
	got, err := p.take(ctx, req)
	if err == nil && req.Durable {
		return p.durableStatus(ctx)
	}
	if err == nil || got.taken > 0 {
		p.writer.NoteAnswer()
	}
	if err != nil {
		return nil, p.refusal(err, got)
	}
	return p.status(), nil
}

// take checks a whole request, and then stores its transactions.
func (p *publisher) take(ctx context.Context, req *pb.PublishRequest) (progress, error) {
	if err := p.checkRun(req.Run); err != nil {
		return progress{}, err
	}
	after := req.GetAfter()
	if req.After == nil && len(req.Transactions) > 0 {
		after = max(req.Transactions[0].Sequence, 1) - 1
	}
	parsed := rooms.Get().(*room)
	defer parsed.release()
	if got, err := parsed.parse(req, after); err != nil {
		return got, status.Error(codes.InvalidArgument, err.Error())
	}
	if err := p.awaitTurn(ctx, after, len(parsed.entries)); err != nil {
		return progress{}, err
	}
	if err := p.writer.Claim(req.Engine); err != nil {
		return progress{}, statusOf(err)
	}
	return p.publishAll(ctx, after, req, parsed.entries)
}

func (p *publisher) checkRun(run uint64) error {
	if run == 0 || run == p.run {
		return nil
	}
	return status.Errorf(codes.FailedPrecondition, "the request is for run %d, but the sidecar has restarted or its standby has taken over: "+
		"send all that was not durable again, with the run %d", run, p.run)
}

// awaitTurn returns an error unless the transaction after is published, now or in a moment.
func (p *publisher) awaitTurn(ctx context.Context, after uint64, events int) error {
	p.turns.await(ctx, after, events)
	last := p.writer.Sequence()
	if after <= last {
		return nil
	}
	if err := cmp.Or(ctx.Err(), p.writer.Err()); err != nil { // then the hole proves nothing
		return statusOf(err)
	}
	return errHole(after, last)
}

func (p *publisher) publishAll(ctx context.Context, after uint64, req *pb.PublishRequest, entries entryList) (progress, error) {
	defer p.turns.pass()
	for i, t := range req.Transactions {
		if ctx.Err() != nil {
			return progress{taken: i}, statusOf(ctx.Err())
		}
		if err := p.publish(after, req.Author, t, entries[:len(t.Events)]); err != nil {
			return progress{taken: i, at: t, index: i}, err
		}
		after, entries = t.Sequence, entries[len(t.Events):]
	}
	return progress{taken: len(req.Transactions)}, nil
}

// checkEngine refuses a request that lacks the cluster's name. Unlike Claim, it leaves a cluster without a name as it is.
func (p *publisher) checkEngine(name string) error {
	if p.writer.Engine() == "" {
		return nil
	}
	return statusOf(p.writer.Claim(name))
}

// durableStatus returns a status whose sequence is durable. An engine drops its input up to that number, so it must not
// include what other requests publish during the wait.
func (p *publisher) durableStatus(ctx context.Context) (*pb.Status, error) {
	sequence := p.writer.Sequence()
	if err := p.writer.WaitDurable(ctx); err != nil {
		return nil, statusOf(err)
	}
	out := p.status()
	out.Sequence, out.DurableSequence = sequence, sequence
	return out, nil
}

// parse checks the order and the form of a whole request, and adds its entries.
func (r *room) parse(req *pb.PublishRequest, after uint64) (progress, error) {
	if len(req.Transactions) == 0 && req.After == nil {
		return progress{}, errors.New("the field transactions is empty: check its name; to only wait, set after to your last sequence number")
	}
	for i, t := range req.Transactions {
		if t.Sequence <= after {
			return progress{}, fmt.Errorf("sequence %d after %d: the numbers must rise, from 1 on", t.Sequence, after)
		}
		if err := r.add(t.Events); err != nil {
			return progress{at: t, index: i}, fmt.Errorf("sequence %d: %w", t.Sequence, err)
		}
		after = t.Sequence
	}
	return progress{}, nil
}

func (p *publisher) publish(after, author uint64, t *pb.Transaction, entries entryList) error {
	p.mu.Lock()
	last := p.writer.Sequence()
	if t.Sequence <= last {
		isOthers := p.authors.isOthers(t.Sequence, author)
		p.mu.Unlock() // the comparison may wait for storage, and new transactions must not
		if isOthers {
			return status.Errorf(codes.AlreadyExists, "sequence %d is another caller's: continue after %d", t.Sequence, last)
		}
		return p.write(t.Sequence, t.Time, entries)
	}
	defer p.mu.Unlock()
	if after != last {
		return errHole(after, last)
	}
	if err := p.write(t.Sequence, timeOfNew(t), entries); err != nil {
		return err
	}
	p.authors.add(t.Sequence, author)
	return nil
}

// timeOfNew returns the time of a transaction that is no repeat, or 0 for the present.
func timeOfNew(t *pb.Transaction) int64 {
	if t.Time != 0 || t.CallTime == 0 {
		return t.Time
	}
	return min(t.CallTime, time.Now().UnixNano())
}

// write takes a time in Unix nanoseconds, or 0 for none.
func (p *publisher) write(sequence uint64, at int64, entries entryList) error {
	staged := writer.Entries{Len: len(entries), Stage: entries.stage}
	if at == 0 {
		return statusOf(p.writer.Publish(sequence, staged))
	}
	return statusOf(p.writer.PublishAt(sequence, time.Unix(0, at), staged))
}

func errHole(after, last uint64) error {
	return status.Errorf(codes.FailedPrecondition,
		"the request continues after sequence %d, but the last one is %d: publish from there; if your numbers have gaps, set the field after", after, last)
}

// List serves pb.SidecarServer.
func (p *publisher) List(ctx context.Context, req *pb.ListRequest) (*pb.Status, error) {
	if err := p.list(ctx, req); err != nil {
		return nil, p.refusal(err, progress{})
	}
	return p.durableStatus(ctx)
}

func (p *publisher) list(ctx context.Context, req *pb.ListRequest) error {
	pairs := make([]writer.Pair, len(req.Listings))
	for i, l := range req.Listings {
		var err error
		if pairs[i], err = pairOf(l); err != nil {
			return status.Errorf(codes.InvalidArgument, "listing %d: %v", i, err)
		}
	}
	if err := p.writer.Claim(req.Engine); err != nil {
		return statusOf(err)
	}
	if err := p.checkRun(req.Run); err != nil {
		return err
	}
	p.turns.await(ctx, req.GetAfter(), len(pairs))
	return statusOf(p.writer.ListAt(ctx, foreign.Place{After: req.GetAfter(), IsGiven: req.After != nil}, pairs))
}

// GetStatus serves pb.SidecarServer.
func (p *publisher) GetStatus(ctx context.Context, req *pb.StatusRequest) (*pb.Status, error) {
	if err := p.writer.Err(); err != nil { // its sequence number may not count
		return nil, statusOf(err)
	}
	if req.Engine != "" { // anybody may ask for the name
		if err := p.checkEngine(req.Engine); err != nil {
			return nil, err
		}
	}
	backup := p.backup(ctx)
	out := p.status()
	out.Backup, out.Engine = backup, p.writer.Engine()
	for _, fault := range p.writer.InstrumentFaults() {
		out.InstrumentFaults = append(out.InstrumentFaults, strings.ToValidUTF8(inTermsOfFlags(fault).Error(), "?"))
	}
	return out, nil
}

// backupWait is short, because an engine needs its status while storage is down too.
const backupWait = 500 * time.Millisecond

func (p *publisher) backup(ctx context.Context) *pb.Backup {
	ctx, cancel := context.WithTimeout(ctx, backupWait)
	defer cancel()
	b, err := p.writer.Backup(ctx)
	if err != nil {
		return &pb.Backup{Problem: "its state is unknown: " + err.Error()}
	}
	return &pb.Backup{Exported: b.Exported, LagRecords: b.LagRecords, Problem: b.Problem, UnfinishedRows: b.UnfinishedRows}
}

func (p *publisher) status() *pb.Status {
	durable := p.writer.DurableSequence() // first, so that it is not above the other number
	s := p.writer.Stats()
	out := &pb.Status{Sequence: s.Sequence, DurableSequence: durable, Published: s.Published, Durable: s.Durable, Delivered: s.Delivered, Refused: s.Refused, Takes: takes, Run: p.run}
	if s.Delay != nil {
		out.Delay = s.Delay.Error()
	}
	return out
}

var errorCodes = map[error]codes.Code{
	writer.ErrInvalid:  codes.InvalidArgument,
	writer.ErrConflict: codes.AlreadyExists,
	writer.ErrSequence: codes.OutOfRange,
	writer.ErrFull:     codes.ResourceExhausted,
	writer.ErrFenced:   codes.Aborted,

	foreign.ErrPlace:      codes.FailedPrecondition,
	writer.ErrOtherEngine: codes.PermissionDenied,
}

func statusOf(err error) error {
	if err == nil {
		return nil
	}
	for target, code := range errorCodes {
		if errors.Is(err, target) {
			return status.Error(code, renamedError{err}.Error())
		}
	}
	return status.Error(codes.Unavailable, err.Error())
}
