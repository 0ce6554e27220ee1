package feed

import (
	"cmp"
	"context"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/recorder/lakehead"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

// endedCluster is a cluster of which only the lake is left. It has no transactions to give, so it takes only a consumer
// that has them all.
type endedCluster struct {
	clusters.Cluster
	records Source // for lookups; it has no Storage
}

// head reports where the cluster ends. For a bucket, and for a directory on another machine, only the entry can tell.
func (e endedCluster) head() (head lakehead.Head, isKnown bool) {
	if dir := e.LakeDir(); dir != "" {
		head, _ = lakehead.Read(dir) // after an error, End is 0
	}
	if e.End.GlobalSeq >= head.End {
		head.End, head.Marks, head.Written = e.End.GlobalSeq, e.End.Marks, e.End.Time
	}
	return head, head.End > 0
}

func (e endedCluster) history(context.Context) (clusters.History, error) {
	head, _ := e.head()
	return clusters.History{Name: head.History}, nil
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

func (e endedCluster) hasGiven(_ context.Context, p position) (bool, error) {
	head, _ := e.head()
	return p.isOf(head.History), nil
}

// mayHaveGiven reports whether a position is at the cluster's end, where one of the two names no history.
func (e endedCluster) mayHaveGiven(p position) bool {
	head, isKnown := e.head()
	isNameless := p.history == "" || head.History == ""
	return isKnown && isNameless && head.End-head.Marks <= p.globalSeq && p.globalSeq <= head.End
}

func (endedCluster) lacks(context.Context, string) bool { return false }

// read keeps checking, because the last export may still be running. It also lasts because the cluster may get shards again.
func (e endedCluster) read(ctx context.Context, _ Viewer, req *feedpb.FollowRequest, to consumer) error {
	at, err := e.resolve(req.After)
	if err != nil {
		return err
	}
	for {
		if err := e.check(at); err != nil {
			return err
		}
		err := cmp.Or(to.take(&feedpb.Transaction{Position: at}), to.flush())
		if err != nil || req.UntilNow {
			return err
		}
		if !sleep.For(ctx, reportEvery) {
			return ctx.Err()
		}
	}
}

// resolve turns a time after the cluster's end into a position.
func (e endedCluster) resolve(after string) (string, error) {
	if !isTime(after) {
		return after, nil
	}
	t, err := parseTime(after)
	if err != nil {
		return "", err
	}
	head, isKnown := e.head()
	switch {
	case !isKnown:
		return "", e.errEndUnknown()
	case t.After(head.Written):
		return endOf(head), nil
	}
	return "", e.errRest("since "+after, endOf(head))
}

// check fails unless a position is at the cluster's end. While that is in doubt, the cluster is absent.
func (e endedCluster) check(after string) error {
	if after == pastEnd {
		return nil
	}
	p, err := parsePosition(after)
	if err != nil {
		return err
	}
	head, isKnown := e.head()
	switch {
	case !isKnown && p.globalSeq == 0:
		return e.errRest("from the beginning", pastEnd)
	case !isKnown:
		return e.errEndUnknown()
	}
	if p.history != "" && head.History != "" {
		err = p.checkIn(head.History)
	}
	lastValid, isVoid := history.LastValid(err)
	switch {
	case isVoid:
		return errVoided(p, lastValid)
	case err != nil:
		return err
	case p.globalSeq < head.End-head.Marks: // marks give no events
		return e.errRest(fmt.Sprint("with global_seq above ", p.globalSeq), endOf(head))
	case p.globalSeq > head.End:
		return status.Errorf(codes.Unavailable, "it has ended, and its lake %s still lacks the records %d to %d that you have taken: "+
			"export them from its shards, or undo them and follow after %d", e.Lake, head.End+1, p.globalSeq, head.End)
	}
	return nil
}

func (e endedCluster) errEndUnknown() error {
	return status.Errorf(codes.Unavailable, `it has ended, and the feed cannot see how far its lake %s goes: give its entry the "end" that "countinghouse lake verify" prints, `+
		"or read the rest by SQL and put %s:%s into your position", e.Lake, e.Name, pastEnd)
}

// errLeftOut is the absence of a cluster that has ended before a consumer has taken any of it.
func (e endedCluster) errLeftOut() error {
	return fmt.Errorf("it has ended, and is left out: read its records by SQL from the lake %s. To hear no more of it, add %s:%s to your position", e.Lake, e.Name, Now)
}

func (e endedCluster) errRest(which, resume string) error {
	return &PositionError{Resume: resume, Lake: e.Lake, reason: ErrTrimmed, message: fmt.Sprintf(
		"it has ended: if its shards still exist, list them in its entry again, and the feed delivers the rest. "+
			"Otherwise read its records %s by SQL from the lake %s, and then follow after %q", which, e.Lake, resume)}
}
