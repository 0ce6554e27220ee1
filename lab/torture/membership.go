package torture

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lab/oracle"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

const (
	adminTimeout    = 5 * time.Second
	adminPause      = 50 * time.Millisecond
	transferTimeout = 10 * time.Second
	// changeWait bounds a membership change once all faults are healed.
	changeWait = 60 * time.Second
	lingerMax  = 2 * time.Second // until a removed member is stopped
)

// transfer moves the leadership to a random member, or to one that the shard chooses.
func (in *incident) transfer(ctx context.Context) bool {
	id := ""
	if in.random.IntN(2) == 0 {
		id = in.anyMember().ID
	}
	return in.once(ctx, transferTimeout, func(ctx context.Context, c *client.Client) error {
		to, err := c.TransferLeadership(ctx, in.s.name, id)
		in.event("to %q: %s, %v", id, to, err)
		return err
	})
}

// snapshot makes a member take a snapshot and shorten its log.
func (in *incident) snapshot(ctx context.Context) bool {
	m := in.anyMember()
	return in.once(ctx, transferTimeout, func(ctx context.Context, c *client.Client) error {
		_, err := c.Snapshot(ctx, in.s.name, m.ID)
		in.event("of %s: %v", m.ID, err)
		return err
	})
}

// once makes one call and reports whether it succeeded. Its client is not a host of the
// network, so only faults of the nodes affect the call.
func (in *incident) once(ctx context.Context, timeout time.Duration, call func(context.Context, *client.Client) error) bool {
	c, err := client.New(in.t.cluster.Map(), client.Options{AttemptTimeout: attemptTimeout})
	if err != nil {
		in.t.found.Add(oracle.Broken, 1, "%s: %v", in.kind, err)
		return false
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return call(ctx, c) == nil
}

// retry repeats a call until it succeeds. A membership change that has begun must be
// completed, so retry continues after the faults have ended, for up to changeWait.
func (in *incident) retry(ctx context.Context, what string, call func(context.Context, *client.Client) error) bool {
	var calm <-chan time.Time
	for {
		var last error
		if in.once(context.WithoutCancel(ctx), adminTimeout, func(ctx context.Context, c *client.Client) error {
			last = call(ctx, c)
			return last
		}) {
			in.event("%s: done", what)
			return true
		}
		if ctx.Err() != nil && calm == nil {
			calm = time.After(changeWait)
		}
		select {
		case <-calm:
			in.t.found.Add(oracle.Broken, 1, "%s of shard %s: %s is not done %s after all faults were healed: %v", in.kind, in.s.name, what, changeWait, last)
			return false
		case <-in.t.aborted:
			return false
		case <-time.After(adminPause):
		}
	}
}

// join starts a node with a new ID and adds it as a learner.
func (in *incident) join(ctx context.Context) (localcluster.Member, bool) {
	id := fmt.Sprintf("%s-%d", in.s.name, in.s.ids.Add(1)-1)
	release, ok := in.t.nodes.claim(id)
	if !ok {
		return localcluster.Member{}, false
	}
	m, err := in.t.cluster.JoinNode(context.WithoutCancel(ctx), in.s.name, id)
	release()
	if err != nil {
		in.t.found.Add(oracle.Broken, 1, "%s does not start: %v", id, err)
		return m, false
	}
	in.t.members.Add(1)
	in.event("%s joins", id)
	return m, in.retry(ctx, "add learner "+id, func(ctx context.Context, c *client.Client) error {
		_, err := c.AddLearner(ctx, in.s.name, m.ID, m.Address, 0)
		return err
	})
}

// removeMember removes a member from the shard. If it is the leader, removeMember transfers the
// leadership first.
func (in *incident) removeMember(ctx context.Context, id string) bool {
	return in.retry(ctx, "remove "+id, func(ctx context.Context, c *client.Client) error {
		if st, err := c.Leader(ctx, in.s.name); err == nil && st.Id == id {
			if _, err := c.TransferLeadership(ctx, in.s.name, ""); err != nil {
				return err
			}
		}
		_, err := c.Remove(ctx, in.s.name, id, 0)
		if errors.Is(err, rpcerr.ErrNotFound) {
			return nil // an earlier attempt succeeded, but its answer was lost
		}
		return err
	})
}

// forget stops a removed member after a random time and deletes its data.
func (in *incident) forget(ctx context.Context, m localcluster.Member) {
	sleep.For(ctx, in.between(0, lingerMax))
	release := in.claimWhenFree(m.ID)
	defer release()
	in.dispose(m)
}

// dispose stops a claimed node at once and deletes its data.
func (in *incident) dispose(m localcluster.Member) {
	if err := in.t.cluster.ForgetNode(m.ID); err != nil {
		in.t.found.Add(oracle.Broken, 1, "%v", err)
		return
	}
	in.t.net.Leave(m.ID)
	in.t.members.Add(1)
	if err := os.RemoveAll(m.DataDir); err != nil {
		in.t.Note("%v", err)
	}
	in.event("%s is gone", m.ID)
}

func (in *incident) claimWhenFree(id string) (release func()) {
	for {
		if release, ok := in.t.nodes.claim(id); ok {
			return release
		}
		time.Sleep(adminPause)
	}
}

func (in *incident) learner(ctx context.Context) bool {
	if !in.s.replacing.TryLock() {
		return false
	}
	defer in.s.replacing.Unlock()
	m, ok := in.join(ctx)
	if !ok {
		return false
	}
	sleep.For(ctx, in.between(0, downMax))
	if !in.removeMember(ctx, m.ID) {
		return false
	}
	in.forget(ctx, m)
	return true
}

func (in *incident) replace(ctx context.Context) bool {
	if !in.s.replacing.TryLock() {
		return false
	}
	defer in.s.replacing.Unlock()
	old := in.anyMember()
	if !in.admit(ctx) || !in.removeMember(ctx, old.ID) {
		return false
	}
	in.forget(ctx, old)
	return true
}

// replaceLostDisk kills a member, deletes its data, and replaces it. A shard never loses
// more than one disk at a time.
func (in *incident) replaceLostDisk(ctx context.Context) bool {
	if len(in.t.cluster.Of(in.s.name)) < 3 || !in.s.replacing.TryLock() {
		return false
	}
	defer in.s.replacing.Unlock()
	old := in.anyMember()
	release, ok := in.t.nodes.claim(old.ID)
	if !ok {
		return false
	}
	defer release()
	in.event("SIGKILL %s, its disk is lost", old.ID)
	_ = in.t.cluster.KillNode(old.ID)
	if err := os.RemoveAll(old.DataDir); err != nil {
		in.t.Note("%v", err)
	}
	// In any case, a member that has lost its disk must not be restarted.
	defer in.dispose(old)
	return in.admit(ctx) && in.removeMember(ctx, old.ID)
}

func (in *incident) admit(ctx context.Context) bool {
	m, ok := in.join(ctx)
	return ok && in.retry(ctx, "promote "+m.ID, func(ctx context.Context, c *client.Client) error {
		_, err := c.Promote(ctx, in.s.name, m.ID, 0)
		return err
	})
}
