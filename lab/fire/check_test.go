package fire

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"sort"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/countinghouse/countinghouse/lab/oracle"
	"github.com/countinghouse/countinghouse/record"
)

// checkTimeout bounds the linearizability check of one instrument. A history that needs
// longer counts as a finding.
const checkTimeout = 60 * time.Second

// state is the state of an instrument that clients can observe.
type state struct {
	epoch uint64
	last  uint64
	chain uint32

	trimmed uint64 // only compared between members
}

// step is the sequential specification. It returns whether o may have this result in
// state s, and the next state.
func (s state) step(o *op) (bool, state) {
	switch o.kind {
	case opOpen:
		return s.open(o)
	case opAppend:
		return s.append(o)
	case opState:
		return o.gotEpoch == s.epoch && o.gotLast == s.last && o.gotChain == s.chain, s
	default: // the content is compared with the final stream
		return o.gotLast == s.last, s
	}
}

func (s state) open(o *op) (bool, state) {
	opened := s
	opened.epoch = o.epoch
	switch o.outcome {
	case done:
		return o.epoch > s.epoch && o.gotEpoch == o.epoch && o.gotLast == s.last, opened
	case took:
		return o.epoch > s.epoch, opened
	case fenced:
		return o.epoch <= s.epoch && o.gotEpoch == s.epoch && o.gotLast == s.last, s
	case notOwner:
		return s == state{}, s
	}
	return false, s
}

func (s state) append(o *op) (bool, state) {
	fits := o.epoch == s.epoch && o.first == s.last+1
	stored := state{epoch: s.epoch, last: o.lastSeq(), chain: crc32.Update(s.chain, record.Castagnoli, o.records)}
	switch o.outcome {
	case done:
		return fits && o.gotLast == o.lastSeq(), stored
	case took:
		return fits, stored
	case mayHave:
		if !fits {
			stored = s
		}
		return true, stored
	case duplicate:
		return o.epoch == s.epoch && o.lastSeq() <= s.last && o.gotLast == s.last, s
	case gap:
		return o.epoch == s.epoch && o.lastSeq() > s.last && o.first != s.last+1 && o.gotLast == s.last, s
	case fenced:
		return o.epoch != s.epoch && o.gotEpoch == s.epoch && o.gotLast == s.last, s
	case notOwner:
		return s == state{}, s
	}
	return false, s
}

var model = porcupine.Model{
	Init: func() any { return state{} },
	Step: func(s, in, _ any) (bool, any) {
		ok, next := s.(state).step(in.(*op))
		return ok, next
	},
	DescribeOperation: func(in, _ any) string { return in.(*op).String() },
	DescribeState: func(s any) string {
		st := s.(state)
		return fmt.Sprintf("epoch %s last %d chain %08x", oracle.EpochName(st.epoch), st.last, st.chain)
	},
}

// resolve determines the effect of operations without an answer, so that the search does
// not have to try both possibilities. final is the stream that all replicas hold after
// the last operation.
//
// A batch took effect if its records, which are unique, are in final. An open took effect
// if its epoch, which is unique, appears in any answer or in a batch in final. Operations
// without a trace are dropped, because assuming no effect explains all observations at
// least as well.
//
// Dropping them changes no answer. Answered operations always stay in the history. So an
// effect that a client saw but that is missing in final still counts as a violation.
func resolve(ops []*op, final []byte) []*op {
	epochs, answered, pending := traces(ops, final)
	var out []*op
	for _, o := range ops {
		if o.outcome != unknown {
			out = append(out, o)
			continue
		}
		r := *o
		r.ret = math.MaxInt64
		switch {
		case o.kind == opOpen && epochs[o.epoch]:
			r.outcome = took
		case o.kind == opAppend && inStream(o, final) && !answered[o.nonce]:
			r.outcome = took
			if pending[o.nonce] > 1 {
				r.outcome = mayHave
			}
		default:
			continue
		}
		out = append(out, &r)
	}
	return out
}

// traces returns the epochs that somebody has seen, the nonces of acknowledged batches,
// and how often each nonce was sent without an answer.
func traces(ops []*op, final []byte) (epochs, answered map[uint64]bool, pending map[uint64]int) {
	epochs, answered, pending = map[uint64]bool{}, map[uint64]bool{}, map[uint64]int{}
	for _, o := range ops {
		switch {
		case o.outcome == unknown && o.kind == opAppend:
			pending[o.nonce]++
			if inStream(o, final) {
				epochs[o.epoch] = true
			}
		case o.outcome == unknown:
		default:
			epochs[o.gotEpoch] = true
			if o.kind == opAppend && o.outcome == done {
				epochs[o.epoch], answered[o.nonce] = true, true
			}
			if o.kind == opAppend && (o.outcome == duplicate || o.outcome == gap) {
				epochs[o.epoch] = true // rejected only after the epoch was compared
			}
		}
	}
	return epochs, answered, pending
}

// inStream reports whether final contains the batch in its place.
func inStream(o *op, final []byte) bool {
	from, to := (o.first-1)*record.Size, o.lastSeq()*record.Size
	return o.first > 0 && to <= uint64(len(final)) && bytes.Equal(final[from:to], o.records)
}

// errLinearizable means that no order of the operations explains the history.
var errLinearizable = errors.New("not linearizable")

// checkInstrument checks the operations on one instrument against each other and against
// the final stream.
func checkInstrument(name string, ops []*op, final []byte) error {
	errs := []error{checkContents(ops, final), checkOnce(ops, final)}
	history := operations(resolve(ops, final))
	switch porcupine.CheckOperationsTimeout(model, history, checkTimeout) {
	case porcupine.Ok:
	case porcupine.Unknown:
		errs = append(errs, fmt.Errorf("no verdict within %s on %d operations", checkTimeout, len(history)))
	default:
		// Repeat the slower, verbose check, to see how far the operations can be ordered.
		_, info := porcupine.CheckOperationsVerbose(model, history, checkTimeout)
		errs = append(errs, &linearizabilityError{info: info, history: history})
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("instrument %s: %w", name, err)
	}
	return nil
}

// linearizabilityError contains the data for drawing the history.
type linearizabilityError struct {
	info    porcupine.LinearizationInfo
	history []porcupine.Operation
}

// Error lists the first operations that could not be ordered.
func (e *linearizabilityError) Error() string {
	longest := 0
	for _, partial := range e.info.PartialLinearizationsOperations()[0] {
		longest = max(longest, len(partial))
	}
	placed := map[*op]bool{}
	for _, partial := range e.info.PartialLinearizationsOperations()[0] {
		if len(partial) == longest {
			for _, p := range partial {
				placed[p.Input.(*op)] = true
			}
			break
		}
	}
	text := fmt.Sprintf("%v: of %d operations %d can be put in order; then come", errLinearizable, len(e.history), longest)
	shown := 0
	for _, h := range e.history {
		if o := h.Input.(*op); !placed[o] && shown < 10 {
			text += "\n\t" + o.String()
			shown++
		}
	}
	return text
}

// Unwrap lets errors.Is find errLinearizable.
func (e *linearizabilityError) Unwrap() error { return errLinearizable }

func operations(ops []*op) []porcupine.Operation {
	sort.SliceStable(ops, func(i, j int) bool { return ops[i].call < ops[j].call })
	clients := map[string]int{}
	out := make([]porcupine.Operation, 0, len(ops))
	for _, o := range ops {
		if _, ok := clients[o.client]; !ok {
			clients[o.client] = len(clients)
		}
		out = append(out, porcupine.Operation{ClientId: clients[o.client], Input: o, Output: o, Call: int64(o.call), Return: int64(o.ret)})
	}
	return out
}

var (
	errLost    = errors.New("an acknowledged batch is lost")
	errDirty   = errors.New("a read saw what is not in the stream")
	errTwice   = errors.New("a record is stored twice")
	errForeign = errors.New("a record is stored that nobody sent")
)

// checkContents checks that the final stream contains everything that was acknowledged or
// read.
func checkContents(ops []*op, final []byte) error {
	for _, o := range ops {
		switch {
		case o.outcome != done:
		case o.kind == opAppend && !inStream(o, final):
			return fmt.Errorf("%w: %s", errLost, o)
		case o.kind == opScan && !contains(final, o.first, o.content):
			return fmt.Errorf("%w: %s", errDirty, o)
		case o.kind == opOpen && o.gotLast > 0 && !contains(final, o.gotLast, o.content):
			return fmt.Errorf("%w: last record of %s", errDirty, o)
		}
	}
	return nil
}

// contains reports whether final has this content, beginning at seq first.
func contains(final []byte, first uint64, content []byte) bool {
	from := (max(first, 1) - 1) * record.Size
	to := from + uint64(len(content))
	return len(content) == 0 || to <= uint64(len(final)) && bytes.Equal(final[from:to], content)
}

// checkOnce checks that every record in the final stream was sent by a client and appears
// once, and that every batch is complete or missing.
func checkOnce(ops []*op, final []byte) error {
	batches := map[uint64]*op{}
	for _, o := range ops {
		if o.kind == opAppend {
			batches[o.nonce] = o
		}
	}
	seen := map[uint64]bool{}
	for at := 0; at < len(final); {
		rs, err := record.View(final[at:])
		if err != nil {
			return err
		}
		origin, _ := oracle.OriginOf(&rs[0], rs[0].Instrument) // inStream compares the bytes
		o := batches[origin.Writer]
		switch {
		case rs[0].Seq != uint64(at/record.Size)+1:
			return fmt.Errorf("record %d has seq %d", at/record.Size+1, rs[0].Seq)
		case o == nil || !inStream(o, final) || o.first != rs[0].Seq:
			return fmt.Errorf("%w: seq %d", errForeign, rs[0].Seq)
		case seen[o.nonce]:
			return fmt.Errorf("%w: %s", errTwice, o)
		}
		seen[o.nonce] = true
		at += len(o.records)
	}
	return nil
}
