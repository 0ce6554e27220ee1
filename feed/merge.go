package feed

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

// returnWait is how long a read until now waits for an absent cluster, before it fails.
const returnWait = 3 * time.Second

// merge is one stream of the common feed. It passes on the turns of its lanes, and keeps the common position.
type merge struct {
	common *Common
	permit Permit
	req    *feedpb.FollowRequest
	to     consumer

	at        *commonPosition      // after all that the consumer has taken
	lanes     map[string]*progress // one for each selected cluster
	histories clusters.Histories
	turns     chan turn
	opened    chan struct{}
	running   sync.WaitGroup

	reportedAt     time.Time
	reportedAbsent []string
	reportedAfter  string // the position
	owesFlush      bool
}

// progress is what a merge knows of a cluster.
type progress struct {
	*cluster
	hasLane     bool  // false while it waits for its part of the position, and once its entry has changed
	leftOut     error // why it gets no lane, and has no part
	hasAnswered bool
	hasMoved    bool // since the last look
	isDone      bool
	history     *clusters.History // the last one that was compared

	// A lane confirms its position before it knows that it can go on. So a fault stands until the lane moves, or has
	// reported its position twice.
	fault   error
	reports int // since the fault

	absence     error // why the cluster was absent at the last look
	absentSince time.Time
}

// readAll is Source.read with a common position.
func (c *Common) readAll(ctx context.Context, permit Permit, req *feedpb.FollowRequest, to consumer) error {
	m := &merge{common: c, permit: permit, req: req, to: to, lanes: map[string]*progress{}, histories: clusters.Histories{}, turns: make(chan turn), opened: make(chan struct{})}
	defer m.running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if err := m.open(ctx); err != nil {
		return err
	}
	close(m.opened)
	err := m.run(ctx)
	return cmp.Or(err, to.flush())
}

func (m *merge) run(ctx context.Context) error {
	looks := time.NewTicker(lookEvery)
	defer looks.Stop()
	err := m.report()
	for err == nil && !m.hasReadUntilNow() {
		select {
		case t := <-m.turns:
			err = m.passWaiting(ctx, t)
		case <-looks.C:
			err = m.look(ctx)
		case <-ctx.Done():
			err = asStatus(ctx, ctx.Err())
		}
	}
	if err != nil {
		return err
	}
	if err := m.report(); err != nil {
		return err
	}
	return m.checkComplete()
}

// checkComplete fails if a read until now has given up on a cluster.
func (m *merge) checkComplete() error {
	var texts []string
	for _, a := range m.absent().GetClusters() {
		if m.lanes[a.Cluster].leftOut == nil {
			texts = append(texts, "cluster "+a.Cluster+" is absent: "+a.Reason)
		}
	}
	if texts == nil {
		return nil
	}
	return status.Errorf(codes.Unavailable, "%s: %s", incomplete, strings.Join(texts, "; "))
}

// incomplete begins the error of a read until now that has given up on a cluster.
const incomplete = "the feed is incomplete"

// hasReadUntilNow reports whether such a request has no more to wait for.
func (m *merge) hasReadUntilNow() bool {
	if !m.req.UntilNow {
		return false
	}
	for _, p := range m.lanes {
		isGivenUp := p.absence != nil && time.Since(p.absentSince) >= returnWait
		if !p.isDone && !isGivenUp && p.leftOut == nil {
			return false
		}
	}
	return true
}

// passWaiting passes on a turn, and one round of the turns that are waiting, so that they share a message.
func (m *merge) passWaiting(ctx context.Context, first turn) error {
	err := m.pass(ctx, first)
	for left := len(m.lanes) - 1; left > 0 && err == nil; left-- {
		select {
		case t := <-m.turns:
			err = m.pass(ctx, t)
		default:
			left = 0
		}
	}
	if err != nil || !m.owesFlush {
		return err
	}
	m.owesFlush = false
	return m.to.flush()
}

func (m *merge) pass(ctx context.Context, t turn) error {
	name := t.cluster.Name
	p := m.lanes[name]
	p.hasAnswered = true
	m.owesFlush = m.owesFlush || t.isDrained
	if len(t.transactions) > 0 {
		if err := m.checkDistinct(ctx, t); err != nil {
			return err
		}
		m.note(name, t.transactions[len(t.transactions)-1])
		if err := m.send(ctx, t.cluster, t.transactions); err != nil {
			return err
		}
	}
	switch {
	case errors.Is(t.fault, errReconnected):
		p.hasLane = false
	case t.isLast && t.fault != nil:
		return m.stopAt(name, t.fault)
	case t.isLast:
		p.isDone, p.absence = true, nil
	case t.fault != nil:
		p.fault, p.reports = t.fault, 0
	}
	return nil
}

func (m *merge) hasBegun() bool { return m.reportedAfter != "" }

// stopAt is delivery.stopAt for the error of one cluster.
func (m *merge) stopAt(name string, fault error) error {
	if m.hasBegun() && m.at.String() != m.reportedAfter {
		if err := m.report(); err != nil {
			return err
		}
	}
	if own, is := errors.AsType[*PositionError](fault); is {
		return m.at.widen(name, own)
	}
	return ofCluster(name, fault)
}

// note learns from the last transaction of a turn.
func (m *merge) note(name string, last *feedpb.Transaction) {
	p := m.lanes[name]
	p.reports++
	if last.Position != m.at.of[name] {
		p.hasMoved, p.fault, p.absence = true, nil, nil
	} else if p.reports > 1 {
		p.fault = nil
	}
}

// checkDistinct fails if a turn's records may also come under another name.
func (m *merge) checkDistinct(ctx context.Context, t turn) error {
	name := t.cluster.Name
	p := m.lanes[name]
	hasRecords := t.transactions[len(t.transactions)-1].Position != beginning
	if !hasRecords || t.history == p.history {
		return nil
	}
	p.history = t.history
	if err := m.checkNoOtherPart(name, t.history.Name); err != nil {
		return ofCluster(name, err)
	}
	switch err := m.histories.Add(ctx, name, *t.history); {
	case errors.Is(err, clusters.ErrNoWitness): // one of the two has ended, so it gives no records
	case errors.Is(err, clusters.ErrUnknown):
		return ofCluster(name, status.Error(codes.Unavailable, err.Error()))
	case err != nil:
		return ofCluster(name, status.Error(codes.FailedPrecondition, err.Error()))
	}
	return nil
}

func (m *merge) send(ctx context.Context, cl *cluster, transactions []*feedpb.Transaction) error {
	name := cl.Name
	last, sent := transactions[len(transactions)-1].Position, int64(0)
	for _, t := range transactions {
		if ctx.Err() != nil {
			return asStatus(ctx, ctx.Err())
		}
		if len(t.Events) == 0 {
			continue
		}
		t.Cluster = &name
		if !m.req.OwnPositions {
			t.Position = m.at.advance(name, t.Position)
		}
		if err := m.to.take(t); err != nil {
			return err
		}
		sent++
	}
	m.at.set(name, last)
	cl.transactions.Add(sent)
	return nil
}

// look follows changes of the file and of the clusters, and reports when that is due.
func (m *merge) look(ctx context.Context) error {
	before := m.at.names()
	if err := m.arrange(ctx, m.common.all()); err != nil {
		return err
	}
	m.judgeLanes()
	hasChanged := m.at.wasRenamed || !slices.Equal(m.at.names(), before) || !slices.Equal(namesOf(m.absent()), m.reportedAbsent)
	if !hasChanged && time.Since(m.reportedAt) < reportEvery-lookEvery/2 {
		return nil
	}
	if err := m.checkPermits(ctx, m.common.all()); err != nil { // a certificate may have been revoked
		return err
	}
	return m.report()
}

// judgeLanes decides which clusters are absent.
func (m *merge) judgeLanes() {
	for _, p := range m.lanes {
		why := cmp.Or(p.leftOut, p.state.Load().fault, p.fault)
		if p.isDone || p.hasMoved {
			why = nil
		}
		if p.absence == nil {
			p.absentSince = time.Now()
		}
		p.absence, p.hasMoved = why, false
	}
}

// absent returns nil if no cluster is absent.
func (m *merge) absent() *feedpb.Absent {
	var all []*feedpb.Absence
	for _, name := range slices.Sorted(maps.Keys(m.lanes)) {
		if p := m.lanes[name]; p.absence != nil {
			reason := strings.TrimPrefix(status.Convert(p.absence).Message(), interrupted)
			all = append(all, &feedpb.Absence{Cluster: name, Reason: strings.ToValidUTF8(reason, "?")})
		}
	}
	if all == nil {
		return nil
	}
	return &feedpb.Absent{Clusters: all}
}

func (m *merge) report() error {
	t := &feedpb.Transaction{Position: m.at.String(), Absent: m.absent()}
	m.reportedAt, m.reportedAbsent, m.reportedAfter = time.Now(), namesOf(t.Absent), t.Position
	m.at.wasRenamed = false
	return cmp.Or(m.to.take(t), m.to.flush())
}

func namesOf(absent *feedpb.Absent) (names []string) {
	for _, a := range absent.GetClusters() {
		names = append(names, a.Cluster)
	}
	return names
}
