package fire

import (
	"fmt"
	"sync"
	"time"

	"github.com/countinghouse/countinghouse/lab/oracle"
	"github.com/countinghouse/countinghouse/record"
)

type kind uint8

const (
	opOpen   kind = iota // OpenStream
	opAppend             // append of one batch
	opState              // read of epoch, last seq and chain from the leader
	opScan               // read of all records from first on from the leader
)

type outcome uint8

const (
	unknown    outcome = iota // no answer, or an error that does not say whether the operation took effect
	done                      // success
	duplicate                 // CODE_DUPLICATE
	gap                       // CODE_GAP
	fenced                    // CODE_FENCED
	notOwner                  // CODE_NOT_OWNER
	took                      // set by resolve: no answer, but it took effect
	mayHave                   // set by resolve: one of several identical operations took effect
	outcomeEnd                // number of outcomes
)

var (
	kindNames    = [...]string{"open", "append", "state", "scan"}
	outcomeNames = [outcomeEnd]string{"unknown", "done", "duplicate", "gap", "fenced", "not owner", "took effect", "may have taken effect"}
)

// op is one operation of a client on one instrument, from the client's point of view.
type op struct {
	client     string
	kind       kind
	instrument string
	call, ret  time.Duration // since the beginning of the history

	// Request.
	epoch   uint64
	first   uint64
	records []byte // of a batch
	nonce   uint64 // of a batch; a repeated batch has the same nonce

	// Answer.
	outcome  outcome
	gotEpoch uint64
	gotLast  uint64
	gotChain uint32
	content  []byte // of a scan; for an open, the last record
	reason   string // for an unknown outcome
}

func (o *op) lastSeq() uint64 { return o.first + uint64(len(o.records)/record.Size) - 1 }

func (o *op) String() string {
	what := ""
	switch o.kind {
	case opOpen:
		what = fmt.Sprintf("epoch %s", oracle.EpochName(o.epoch))
	case opAppend:
		what = fmt.Sprintf("epoch %s seq %d-%d nonce %d", oracle.EpochName(o.epoch), o.first, o.lastSeq(), o.nonce)
	case opScan:
		what = fmt.Sprintf("from %d", o.first)
	}
	answer := fmt.Sprintf("%s epoch %s last %d chain %08x", outcomeNames[o.outcome], oracle.EpochName(o.gotEpoch), o.gotLast, o.gotChain)
	if o.outcome == unknown {
		answer = "unknown: " + o.reason
	}
	return fmt.Sprintf("%s %s %s %s [%s, %s] -> %s", o.instrument, o.client, kindNames[o.kind], what, o.call, o.ret, answer)
}

// An epoch is incarnation<<32 | session.
const sessionBits = 32

// history collects operations. It is safe for concurrent use.
type history struct {
	start time.Time
	mu    sync.Mutex
	ops   []*op
}

func newHistory() *history { return &history{start: time.Now()} }

func (h *history) now() time.Duration { return time.Since(h.start) }

// begin returns o with the time of its call.
func (h *history) begin(o op) *op {
	o.call = h.now()
	return &o
}

// end records the time of the answer and adds the operation. The caller has set the
// result.
func (h *history) end(o *op) {
	o.ret = h.now()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ops = append(h.ops, o)
}

func (h *history) all() []*op {
	h.mu.Lock()
	defer h.mu.Unlock()
	return append([]*op(nil), h.ops...)
}
