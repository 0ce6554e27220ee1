package pair

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/exchange"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/subscriber"
	"github.com/countinghouse/countinghouse/internal/atomicfile"
	"github.com/countinghouse/countinghouse/internal/pairrules"
	"github.com/countinghouse/countinghouse/internal/sleep"
)

// errOwed keeps an exchange from starting as the active one.
var errOwed = errors.New("the other exchange's outbox has records that storage lacks")

// owedPath names the file that holds the position of pairrules.Remember, in decimal. There is none for 0.
func owedPath(outboxDir string) string { return filepath.Clean(outboxDir) + ".owed" }

func readOwed(outboxDir string) (uint64, error) {
	content, err := os.ReadFile(owedPath(outboxDir))
	if errors.Is(err, os.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	owed, err := strconv.ParseUint(strings.TrimSpace(string(content)), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%s is damaged: start the other exchange, then remove this file: %w", owedPath(outboxDir), err)
	}
	return owed, nil
}

func writeOwed(outboxDir string, owed uint64) error {
	path := owedPath(outboxDir)
	if owed == 0 {
		return os.RemoveAll(path)
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
		return err
	}
	return atomicfile.Write(path, fmt.Appendln(nil, owed))
}

// keepOwed stores what the partner owes until ctx ends. Heartbeats do not wait for it: while storage is down, a slow
// disk here would stop trading.
func (n *Node) keepOwed(ctx context.Context) {
	for failed := false; ctx.Err() == nil || len(n.owedChanged) > 0; {
		select {
		case <-ctx.Done():
		case <-n.owedChanged:
			err := writeOwed(n.base.OutboxDir, n.owed.Load())
			if err != nil && !failed {
				n.log.Error("a restart would forget the other exchange's backlog", "error", err)
			}
			failed = err != nil
		}
	}
}

// checkOwed returns errOwed if a start would give up overdue records of another exchange.
func (n *Node) checkOwed(ctx context.Context) error {
	last, err := exchange.LastIncarnation(n.base)
	if err != nil || n.base.AcceptLoss {
		return err
	}
	if last > 0 { // an exchange with an outbox may start without storage
		ctx, cancel := context.WithTimeout(ctx, n.config.TakeoverAfter)
		defer cancel()
		if end, err := exchange.ReadJournalEnd(ctx, n.base); err == nil && end.Writer > last && end.Overdue > end.Stored {
			return errOwed
		}
		return nil
	}
	var end exchange.JournalEnd
	if !n.base.Init { // a first start needs no storage
		if end, err = exchange.ReadJournalEnd(ctx, n.base); err != nil {
			return err
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.rules.MayStartEmpty(end.Stored, end.Overdue) {
		return errOwed
	}
	return nil
}

// mustDeliver reports whether the partner waits for the outbox of x, which has ended with cause. That happens if storage
// fails during a handover, or if a takeover fails after its fence. A standby would set that outbox aside.
func (n *Node) mustDeliver(ctx context.Context, x *exchange.Exchange, cause error) bool {
	if x == nil || x.Undelivered() == nil {
		return false
	}
	if !errors.Is(cause, subscriber.ErrFenced) {
		return errors.Is(cause, errHandover)
	}
	answer, err := n.ask(ctx, pb.PairRole_PAIR_ROLE_UNSPECIFIED)
	return err == nil && answer.Role != pb.PairRole_PAIR_ROLE_ACTIVE && answer.BacklogThrough > 0
}

// AcceptLoss makes this standby take over without the records that it waits for.
func (n *Node) AcceptLoss(ctx context.Context, _ *pb.AcceptLossRequest) (*pb.AcceptLossResponse, error) {
	n.mu.Lock()
	missing := n.rules.Missing()
	n.stepLocked(pairrules.AcceptLoss{})
	n.mu.Unlock()
	if missing == 0 {
		return nil, status.Error(codes.FailedPrecondition, "there is no loss to accept: this is not a standby that waits only for the other exchange's outbox")
	}
	n.log.Warn("an operator accepts the loss of the other exchange's undelivered records", "records", missing)
	ctx, cancel := context.WithTimeout(ctx, handoverMax)
	defer cancel()
	for sleep.For(ctx, time.Millisecond) {
		if locked(n, func() bool { return n.active != nil }) && n.lease.Holds() {
			return &pb.AcceptLossResponse{Records: missing}, nil
		}
	}
	return nil, status.Error(codes.DeadlineExceeded, "this exchange has not taken over yet; it will unless the other one is back: see its log")
}
