// Package sidecar serves writers and the feed to programs in any language.
package sidecar

import (
	"cmp"
	"context"
	"errors"
	"fmt"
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
	mu     sync.Mutex // held from the check of a new transaction's predecessor until it is published
	turns  turns
}

// Publisher serves the calls of one writer's engine.
func Publisher(w *writer.Writer) pb.SidecarServer { return newPublisher(w) }

func newPublisher(w *writer.Writer) *publisher {
	return &publisher{writer: w, turns: turns{last: w.Sequence, wait: turnWait}}
}

// Publish serves pb.SidecarServer.
func (p *publisher) Publish(ctx context.Context, req *pb.PublishRequest) (*pb.Status, error) {
	if err := p.writer.Err(); err != nil {
		return nil, statusOf(err)
	}
	if err := p.checkEngine(req.Engine); err != nil {
		return nil, err
	}
	after := req.GetAfter()
	if req.After == nil && len(req.Transactions) > 0 {
		after = max(req.Transactions[0].Sequence, 1) - 1
	}
	parsed := rooms.Get().(*room)
	defer parsed.release()
	if err := parsed.parse(req, after); err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	if err := p.awaitTurn(ctx, after, len(parsed.entries)); err != nil {
		return nil, err
	}
	if err := p.writer.Claim(req.Engine); err != nil {
		return nil, statusOf(err)
	}
	if err := p.publishAll(ctx, after, req.Transactions, parsed.entries); err != nil {
		return nil, err
	}
	if req.Durable {
		return p.durableStatus(ctx)
	}
	p.writer.NoteAnswer()
	return p.status(), nil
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

func (p *publisher) publishAll(ctx context.Context, after uint64, all []*pb.Transaction, entries entryList) error {
	defer p.turns.pass()
	for _, t := range all {
		if ctx.Err() != nil {
			return statusOf(ctx.Err())
		}
		if err := p.publish(after, t, entries[:len(t.Events)]); err != nil {
			return err
		}
		after, entries = t.Sequence, entries[len(t.Events):]
	}
	return nil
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
func (r *room) parse(req *pb.PublishRequest, after uint64) error {
	if len(req.Transactions) == 0 && req.After == nil {
		return errors.New("the field transactions is empty: check its name; to only wait, set after to your last sequence number")
	}
	for _, t := range req.Transactions {
		if t.Sequence <= after {
			return fmt.Errorf("sequence %d after %d: the numbers must rise, from 1 on", t.Sequence, after)
		}
		if err := r.add(t.Events); err != nil {
			return fmt.Errorf("sequence %d: %w", t.Sequence, err)
		}
		after = t.Sequence
	}
	return nil
}

func (p *publisher) publish(after uint64, t *pb.Transaction, entries entryList) error {
	p.mu.Lock()
	if last := p.writer.Sequence(); t.Sequence <= last {
		p.mu.Unlock() // the comparison may wait for storage, and new transactions must not
	} else {
		defer p.mu.Unlock()
		if after != last {
			return errHole(after, last)
		}
	}
	staged := writer.Entries{Len: len(entries), Stage: entries.stage}
	if t.Time == 0 {
		return statusOf(p.writer.Publish(t.Sequence, staged))
	}
	return statusOf(p.writer.PublishAt(t.Sequence, time.Unix(0, t.Time), staged))
}

func errHole(after, last uint64) error {
	return status.Errorf(codes.FailedPrecondition,
		"the request continues after sequence %d, but the last one is %d: publish from there; if your numbers have gaps, set the field after", after, last)
}

// List serves pb.SidecarServer.
func (p *publisher) List(ctx context.Context, req *pb.ListRequest) (*pb.Status, error) {
	pairs := make([]writer.Pair, len(req.Listings))
	for i, l := range req.Listings {
		var err error
		if pairs[i], err = pairOf(l); err != nil {
			return nil, status.Errorf(codes.InvalidArgument, "listing %d: %v", i, err)
		}
	}
	if err := p.writer.Claim(req.Engine); err != nil {
		return nil, statusOf(err)
	}
	p.turns.await(ctx, req.GetAfter(), len(pairs))
	if err := p.writer.ListAt(ctx, foreign.Place{After: req.GetAfter(), IsGiven: req.After != nil}, pairs); err != nil {
		return nil, statusOf(err)
	}
	return p.durableStatus(ctx)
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
	out := &pb.Status{Sequence: s.Sequence, DurableSequence: durable, Published: s.Published, Durable: s.Durable, Delivered: s.Delivered, Refused: s.Refused, Takes: takes}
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
