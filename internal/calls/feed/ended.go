package feed

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/countinghouse/countinghouse/exchange/streams"
	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/internal/recovery/lakehead"
)

// endedCluster is a cluster of which only the lake is left. It has no transactions to give, so it takes only a consumer
// that has them all.
type endedCluster struct{ lake string }

// head reports where the lake ends. That is unknown for a bucket, and for a directory that is not on this machine.
func (e endedCluster) head() (head lakehead.Head, isKnown bool) {
	dir := strings.TrimPrefix(e.lake, "file://")
	if strings.Contains(dir, "://") {
		return head, false
	}
	head, err := lakehead.Read(dir)
	return head, err == nil && head.End > 0
}

func endOf(head lakehead.Head) string {
	return position{globalSeq: head.End, history: author(head.History, head.End)}.String()
}

func (e endedCluster) locate(context.Context, string) (string, error) {
	if head, isKnown := e.head(); isKnown {
		return endOf(head), nil
	}
	return pastEnd, nil
}

func (endedCluster) lacks(context.Context, string) bool { return false }

func (e endedCluster) read(ctx context.Context, _ Viewer, req *feedpb.FollowRequest, to consumer) error {
	if err := e.check(req.After); err != nil {
		return err
	}
	err := cmp.Or(to.take(&feedpb.Transaction{Position: req.After}), to.flush())
	if err != nil || req.UntilNow {
		return err
	}
	<-ctx.Done() // it may get shards again
	return ctx.Err()
}

// check fails unless a position is at the cluster's end.
func (e endedCluster) check(after string) error {
	if after == pastEnd {
		return nil
	}
	if isTime(after) { // the lake may have later records
		after = beginning
	}
	p, err := parsePosition(after)
	if err != nil {
		return err
	}
	head, isKnown := e.head()
	if !isKnown {
		return e.errRest(p, pastEnd)
	}
	if p.history != "" && head.History != "" {
		err = p.checkIn(head.History)
	}
	lastValid, isVoid := streams.LastValid(err)
	switch {
	case isVoid:
		return errVoided(p, lastValid)
	case err != nil:
		return err
	case p.globalSeq < head.End:
		return e.errRest(p, endOf(head))
	case p.globalSeq > head.End:
		return &PositionError{Resume: endOf(head), Lake: e.lake, reason: ErrRewritten, message: fmt.Sprintf(
			"it has ended, and its lake %s lacks the records %d to %d that you have taken: export them from its shards, or undo them and follow after %d",
			e.lake, head.End+1, p.globalSeq, head.End)}
	}
	return nil
}

func (e endedCluster) errRest(p position, resume string) error {
	return &PositionError{Resume: resume, Lake: e.lake, reason: ErrTrimmed, message: fmt.Sprintf(
		"it has ended: read its records with global_seq above %d by SQL from the lake %s, and then follow after %q", p.globalSeq, e.lake, resume)}
}
