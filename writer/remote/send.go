package remote

import (
	"runtime"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/writer/sidecarwire"
)

// confirmAfter is how long calls are kept before the writer asks for them unbidden. An idle engine must notice a takeover too.
const confirmAfter = 100 * time.Millisecond

// send runs until the writer stops.
func (w *Writer) send() {
	for p := new(pace); p.rest(w.running); {
		runtime.Gosched() // the callers that the last answer has woken may be about to call again
		r, encoded := w.pack()
		if len(r.calls) == 0 {
			select {
			case <-w.maySend:
			case <-w.running.Done():
			}
			continue
		}
		answer, verdict := w.servers.try(w.running, p, pb.Sidecar_Publish_FullMethodName, encoded)
		w.update(func() error { return w.settle(r, answer, verdict) })
	}
}

func (w *Writer) pack() (request, []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	r := w.backlog.pack()
	if len(r.calls) == 0 {
		return r, nil
	}
	head := &pb.PublishRequest{Engine: w.engine, Run: r.run, After: &r.after, Durable: r.isDurable}
	if r.calls[0].isChosen {
		head.Author = w.author
	}
	encoded := sidecarwire.AppendPublishRequest(make([]byte, 0, r.bytes), head)
	for _, c := range r.calls {
		encoded = c.appendTo(encoded)
	}
	return r, encoded
}

func (w *Writer) settle(r request, answer *pb.Status, verdict *status.Status) error {
	switch outcomeOf(verdict) {
	case accepted:
		w.backlog.accept(r)
		w.backlog.noteDurable(r.run, answer.DurableSequence)
	case unanswered:
		w.backlog.doubt(r)
	case refused:
		return w.backlog.refuse(r, verdict)
	case final:
		return errorOf(verdict)
	}
	return nil
}

// confirm asks what is durable, until the writer stops.
func (w *Writer) confirm() {
	for p := new(pace); p.rest(w.running); {
		run, isDue := w.awaitKept()
		if !isDue {
			return
		}
		encoded := sidecarwire.AppendPublishRequest(nil, &pb.PublishRequest{Engine: w.engine, Run: run, After: new(uint64), Durable: true})
		answer, verdict := w.servers.try(w.running, p, pb.Sidecar_Publish_FullMethodName, encoded)
		w.update(func() error { return w.settleWait(run, answer, verdict) })
	}
}

// awaitKept returns the run that has the kept calls, once somebody needs them durable or they have waited long enough.
func (w *Writer) awaitKept() (run uint64, isDue bool) {
	var patience <-chan time.Time
	for {
		w.mu.Lock()
		run, hasKept, isNeeded := w.backlog.run, len(w.backlog.kept) > 0, w.waiters > 0 || w.backlog.isFull()
		w.mu.Unlock()
		switch {
		case !hasKept:
			patience, isDue = nil, false
		case isNeeded, isDue:
			return run, true
		case patience == nil:
			patience = time.After(confirmAfter)
		}
		select {
		case <-w.mayConfirm:
		case <-patience:
			isDue = true
		case <-w.running.Done():
			return 0, false
		}
	}
}

func (w *Writer) settleWait(run uint64, answer *pb.Status, verdict *status.Status) error {
	switch outcome := outcomeOf(verdict); {
	case outcome == unanswered, run != w.backlog.run:
		return nil
	case outcome == accepted:
		w.backlog.noteDurable(run, answer.DurableSequence)
		return nil
	case verdict.Code() == codes.FailedPrecondition:
		return w.backlog.changeRun(refusalIn(verdict))
	}
	return errorOf(verdict)
}
