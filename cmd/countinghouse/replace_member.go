package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/mapedit"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

const (
	// replacePause is the time between two looks at the shard, and promoteWait that between two reports of progress.
	replacePause = 100 * time.Millisecond
	promoteWait  = time.Second
	// caughtUpEntries is how many log entries a leader lets a learner lack when it promotes it.
	caughtUpEntries = 256
)

// replacement keeps no state: each step follows from the leader's list of members.
type replacement struct {
	target
	Shard string        `json:"shard"`
	Old   string        `json:"removed"`
	New   client.Member `json:"added"`

	client  *client.Client
	printer *output.Printer
	// withoutVote stops once the new node has caught up as a learner.
	withoutVote bool
}

func newReplaceMember(s *settings) *cobra.Command {
	var r replacement
	cmd := &cobra.Command{
		Use:   "replace-member OLD NEW=HOST:PORT [OLD NEW=HOST:PORT]...",
		Short: "Replace a member of a shard by a new node, without Kubernetes",
		Long: "Start the new node first: with an id that was never used, an empty directory, and --join instead of --peers.\n" +
			"It gets the shard's data, becomes a voter, and takes the old member's place in the shard map. The old member\n" +
			"may be running or dead. If the command is interrupted, run it again.\n\n" +
			"After a recovery, name all lost members at once. Then no new node votes before all have caught up.",
		Example: "  countinghouse replace-member --shards shards.yaml s1-2 s1-3=host3:7001",
		Args:    cobra.MinimumNArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args)%2 != 0 {
				return program.Exit(program.ExitUsage, fmt.Errorf("name the node that replaces %s", args[len(args)-1]))
			}
			r.printer = s.printer(cmd)
			if len(args) > 2 {
				r.withoutVote = true
				for pair := range slices.Chunk(args, 2) {
					if err := r.replace(cmd.Context(), pair[0], pair[1]); err != nil {
						return err
					}
				}
			}
			r.withoutVote = false
			for pair := range slices.Chunk(args, 2) {
				if err := r.replace(cmd.Context(), pair[0], pair[1]); err != nil {
					return err
				}
				if err := r.print(); err != nil {
					return err
				}
			}
			return nil
		},
	}
	r.bind(cmd)
	return cmd
}

// replace checks and runs one replacement, with the shard map as it is now.
func (r *replacement) replace(ctx context.Context, old, node string) (err error) {
	r.Shard, r.Old = "", old
	r.New.ID, r.New.Address, _ = strings.Cut(node, "=")
	if r.client, err = r.connect(); err != nil {
		return err
	}
	defer r.client.Close()
	if err := r.findShard(); err != nil {
		return program.Exit(program.ExitUsage, err)
	}
	if err := r.check(ctx); err != nil {
		return reached(fmt.Errorf("nothing was changed for %s: %w", old, err))
	}
	if err := r.run(ctx); err != nil {
		return reached(fmt.Errorf("the replacement is unfinished; run the command again to go on: %w", err))
	}
	return nil
}

func (r *replacement) print() error {
	if r.printer.Format == output.JSON {
		return r.printer.JSON(r)
	}
	r.printer.Line("%s has replaced %s in shard %s. Stop %[2]s for good, and update all copies of %[4]s.", r.New.ID, r.Old, r.Shard, r.shards)
	return nil
}

// findShard checks the arguments, and lets the client call the new node.
func (r *replacement) findShard() error {
	switch {
	case r.replica != "":
		return errors.New("--replica: only leaders change a shard's members")
	case r.New.ID == "" || r.New.Address == "":
		return errors.New("give the new node's id and address, as in s1-3=host3:7001")
	case r.New.ID == r.Old:
		return fmt.Errorf("the new node needs an id that was never used, not %s", r.Old)
	}
	for _, s := range r.client.Map().Shards {
		if s.Member(r.Old) != nil || r.Shard == "" && s.Member(r.New.ID) != nil {
			r.Shard = s.Name
		}
	}
	if r.Shard == "" {
		return fmt.Errorf("%s has no member %s", r.shards, r.Old)
	}
	after := r.client.CurrentMap()
	if err := errors.Join(r.swap(after), after.Check()); err != nil {
		return err
	}
	others := slices.DeleteFunc(r.client.Members(r.Shard), func(m client.Member) bool { return m.Address == r.New.Address })
	return r.client.SetMembers(r.Shard, append(others, r.New))
}

// swap puts the new member in the old one's place.
func (r *replacement) swap(m *client.Map) error {
	s := m.Shard(r.Shard)
	if s == nil {
		return fmt.Errorf("there is no shard %s", r.Shard)
	}
	s.Members = append(slices.DeleteFunc(s.Members, func(m client.Member) bool { return m.ID == r.Old || m == r.New }), r.New)
	return nil
}

func memberOf(st *storagepb.StatusResponse, id string) *storagepb.Member {
	for _, m := range st.Members {
		if m.Id == id {
			return m
		}
	}
	return nil
}

// check refuses a replacement that could not finish, or would change the number of voters.
func (r *replacement) check(ctx context.Context) error {
	ctx, cancel := r.bounded(ctx)
	defer cancel()
	node, err := r.client.BriefStatus(ctx, r.Shard, r.New.ID)
	for status.Code(err) == codes.Unavailable && sleep.For(ctx, replacePause) { // it may have been started just now
		r.printer.Progress("waiting for %s at %s", r.New.ID, r.New.Address)
		node, err = r.client.BriefStatus(ctx, r.Shard, r.New.ID)
	}
	if r.printer.Done(); err != nil {
		return fmt.Errorf("start the new node at %s with --cluster %s --shard %s --id %s --join: %w", r.New.Address, r.client.Map().Cluster, r.Shard, r.New.ID, err)
	}
	leader, err := r.client.Leader(ctx, r.Shard)
	if err != nil {
		return err
	}
	mapped, joined := r.client.Map().Shard(r.Shard), memberOf(leader, r.New.ID)
	switch {
	case node.Id != r.New.ID:
		err = fmt.Errorf("the node at %s is %s, not %s", r.New.Address, node.Id, r.New.ID)
	case joined == nil && memberOf(node, node.Id) != nil, joined.GetVoter() && mapped.Member(r.Old) != nil && !r.hasPeer(leader):
		err = fmt.Errorf("%s holds other data: start it with an empty directory, and --join instead of --peers", node.Id)
	case joined.GetVoter() && mapped.Member(r.Old) != nil && mapped.Member(r.New.ID) != nil:
		err = fmt.Errorf("%s is a voter already, so the shard would shrink: if you want that, take %s out of the shard map first", r.New.ID, r.Old)
	case !joined.GetVoter() && mapped.Member(r.Old) == nil && memberOf(leader, r.Old) == nil:
		err = fmt.Errorf("shard %s has no member %s", r.Shard, r.Old)
	default:
		err = mapedit.Edit(r.shards, func(*client.Map) error { return nil })
	}
	return program.Exit(program.ExitUsage, err)
}

// hasPeer reports whether a leader counts one of the map's members. A node that has founded a shard of its own does not.
func (r *replacement) hasPeer(leader *storagepb.StatusResponse) bool {
	return slices.ContainsFunc(r.client.Map().Shard(r.Shard).Members, func(m client.Member) bool { return m.ID != r.New.ID && memberOf(leader, m.ID) != nil })
}

// run takes steps until all are done, or have failed for the command's timeout.
func (r *replacement) run(ctx context.Context) error {
	defer r.printer.Done()
	for worked := time.Now(); ; {
		done, err := r.step(ctx)
		if err == nil {
			worked = time.Now()
		}
		if done || time.Since(worked) >= r.timeout.orDefault() {
			return err
		}
		if !sleep.For(ctx, replacePause) {
			return ctx.Err()
		}
	}
}

func (r *replacement) step(ctx context.Context) (done bool, err error) {
	ctx, cancel := r.bounded(ctx)
	defer cancel()
	st, err := r.client.Leader(ctx, r.Shard)
	if err != nil {
		return false, err
	}
	old, joined := memberOf(st, r.Old), memberOf(st, r.New.ID)
	switch {
	case st.MembershipPending:
		err = errors.New("the last change of members is not committed yet")
	case old.GetAddress() == r.New.Address: // the old member no longer runs, and two cannot share an address
		_, err = r.client.Remove(ctx, r.Shard, r.Old, st.MembershipIndex)
	case joined == nil:
		_, err = r.client.AddLearner(ctx, r.Shard, r.New.ID, r.New.Address, st.MembershipIndex)
	case r.withoutVote:
		return r.hasCaughtUp(joined, st.LastIndex)
	case !joined.Voter:
		err = r.promote(ctx, joined, st.MembershipIndex)
	case st.Id == r.Old:
		_, err = r.client.TransferLeadership(ctx, r.Shard, "")
	default: // the map changes first, so that it always leads to the shard
		if err = mapedit.Edit(r.shards, r.swap); err == nil && old != nil {
			_, err = r.client.Remove(ctx, r.Shard, r.Old, st.MembershipIndex)
		}
		return err == nil, err
	}
	return false, err
}

// hasCaughtUp reports whether a learner could get its vote now. It fails if the learner does not advance.
func (r *replacement) hasCaughtUp(learner *storagepb.Member, lastIndex uint64) (bool, error) {
	if err := r.showProgress(learner); err != nil || learner.Receiving != nil {
		return false, err
	}
	if !isInContact(learner) {
		return false, fmt.Errorf("member %s does not answer the leader", learner.Id)
	}
	hasEntries := learner.Lag < lastIndex
	return hasEntries && learner.Lag <= caughtUpEntries, nil
}

func isInContact(m *storagepb.Member) bool {
	return m.LastContactMs >= 0 && m.LastContactMs < promoteWait.Milliseconds()
}

// showProgress says how far a learner is, and returns its problem if it has one.
func (r *replacement) showProgress(learner *storagepb.Member) error {
	if t := learner.Receiving; t != nil {
		r.printer.Progress("%s has %s of %s", learner.Id, output.Bytes(t.DoneBytes), output.Bytes(t.TotalBytes))
	} else {
		r.printer.Progress("%s lacks %s entries of the log", learner.Id, output.Count(learner.Lag))
	}
	if learner.Problem != "" {
		return fmt.Errorf("member %s: %s", learner.Id, learner.Problem)
	}
	return nil
}

// promote tries to make the learner a voter. It is no error that a healthy one is still catching up.
func (r *replacement) promote(ctx context.Context, learner *storagepb.Member, index uint64) error {
	if err := r.showProgress(learner); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, promoteWait)
	defer cancel()
	_, err := r.client.Promote(ctx, r.Shard, learner.Id, index)
	advances := isInContact(learner) || learner.Receiving != nil
	if ctx.Err() != nil && advances {
		return nil
	}
	return err
}
