package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/api/meta"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// recovery is the recover command's flags.
type recovery struct {
	survivor string
	accept   string
	wait     time.Duration
}

func newRecover(s *settings) *cobra.Command {
	var r recovery
	cmd := &cobra.Command{
		Use:   "recover SHARD --survivor MEMBER",
		Short: "Recover a shard from one member after a permanent loss of quorum",
		Long: "Recover a shard from one member after a permanent loss of quorum. It shows what each member that answers\n" +
			"holds, says which members are abandoned, and does nothing before the survivor's name is typed, or given with\n" +
			"--yes-i-accept-loss. Then it writes the annotation " + v1.AnnotationRecoverFrom + " to the shard, and follows\n" +
			"what the operator does: the pods of the other members are deleted, the survivor starts as the only voter,\n" +
			"further members join. The decision is recorded in the shard's status. The volumes of abandoned\n" +
			"members are kept; at the end it says how to delete them.\n\n" +
			"Records that a quorum acknowledged without the survivor are lost. Choose the member whose last entry has the\n" +
			"highest term, and among those the longest log. " +
			"An exchange that had received acknowledgements for lost records\nnotices, and does not continue.",
		Example: "  kubectl countinghouse recover futures --survivor futures-2",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			sess, err := s.connect(s)
			if err != nil {
				return err
			}
			shard, err := sess.shard(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return sess.recover(cmd.Context(), s.printer(cmd), cmd.InOrStdin(), shard, &r)
		},
	}
	cmd.Flags().StringVar(&r.survivor, "survivor", "", "the member to recover the shard from (required)")
	cmd.Flags().StringVar(&r.accept, "yes-i-accept-loss", "", "the survivor's name once more, instead of typing it")
	cmd.Flags().DurationVar(&r.wait, "wait", time.Hour, "how long to wait for the operator; 0: do not wait")
	return cmd
}

// holding describes a member's log and records, if the member answered.
type holding struct {
	Member    string            `json:"member"`
	Volume    string            `json:"volume"` // "-": gone
	Answered  bool              `json:"answered"`
	Error     string            `json:"error,omitempty"`
	LastIndex uint64            `json:"last_index"`
	LastTerm  uint64            `json:"last_term"` // of the entry at LastIndex
	Records   uint64            `json:"records"`   // applied, of all streams
	LastSeqs  map[string]uint64 `json:"last_seqs"`
	History   lineage.Name      `json:"history,omitempty"`
}

func (s *session) recover(ctx context.Context, p *output.Printer, in io.Reader, shard *v1.InstrumentShard, r *recovery) error {
	v, err := s.look(ctx, shard)
	if err != nil {
		return err
	}
	held, err := s.holdings(ctx, v)
	if err != nil {
		return err
	}
	if p.Format == output.Human {
		printHoldings(p, shard, held)
	}
	if err := mayRecover(v, r, held); err != nil {
		return err
	}
	if err := r.confirm(p, in, shard, held); err != nil {
		return err
	}
	before := shard.DeepCopy()
	if shard.Annotations == nil {
		shard.Annotations = map[string]string{}
	}
	shard.Annotations[v1.AnnotationRecoverFrom] = r.survivor
	if err := s.kube.Patch(ctx, shard, kube.MergeFrom(before)); err != nil {
		return apiError(err)
	}
	p.Note("annotation %s=%s is set", v1.AnnotationRecoverFrom, r.survivor)
	if r.wait == 0 {
		return nil
	}
	return s.follow(ctx, p, before, held, r)
}

// holdings asks every running member for its log position and records.
func (s *session) holdings(ctx context.Context, v *view) ([]holding, error) {
	c, err := s.members(ctx, v.shard, v.running())
	if err != nil {
		return nil, err
	}
	if c != nil {
		defer c.Close()
	}
	out := []holding{}
	for _, m := range v.shard.Status.Members {
		h := holding{Member: m.ID, Volume: v.member(m).Volume, LastSeqs: map[string]uint64{}}
		if m.Role == v1.RoleLost {
			h.Volume = "-"
		}
		a, asked := v.asked[m.ID]
		switch {
		case !asked:
			h.Error = "no running pod"
		case a.err != nil:
			h.Error = reason(a.err)
		case a.status.State == "stopped" && a.status.Damage != "":
			h.Error = "it cannot open its files"
		default:
			h.Answered, h.LastIndex, h.LastTerm = true, a.status.LastIndex, a.status.LastTerm
			h.History = a.status.GetIdentity().Name()
			held, err := c.Instruments(ctx, v.shard.Name, client.Replica{Member: m.ID})
			if err != nil {
				h.Error = reason(err)
			}
			for _, st := range held.GetInstruments() {
				h.LastSeqs[st.Instrument] = st.LastSeq
				h.Records += st.LastSeq
			}
		}
		out = append(out, h)
	}
	return out, nil
}

func printHoldings(p *output.Printer, shard *v1.InstrumentShard, held []holding) {
	p.Line("Shard %s of cluster %s. What its members hold:", shard.Name, shard.Spec.Cluster)
	p.Line("")
	var rows [][]string
	for _, h := range held {
		row := []string{h.Member, h.Volume, "-", "-", "-", h.Error}
		if h.Answered {
			row[2], row[3], row[4] = output.Count(h.LastIndex), output.Count(h.LastTerm), output.Count(h.Records)
		}
		row[5] = output.Clip(orDash(h.Error), 30)
		rows = append(rows, row)
	}
	p.Table([]string{"member", "volume", "log reaches", "term", "records applied", "error"}, rows)
	for _, h := range held {
		if h.History != "" {
			p.Line("The records of %s belong to history %s.", h.Member, h.History.ID())
		}
	}
	p.Line("")
}

// mayRecover fails early, before the confirmation prompt, if the operator would refuse the recovery.
func mayRecover(v *view, r *recovery, held []holding) error {
	st := &v.shard.Status
	lost := meta.FindStatusCondition(st.Conditions, v1.ConditionQuorumLost)
	switch {
	case v.leader != nil:
		return program.Exit(program.ExitFailed, fmt.Errorf("member %s leads shard %s: it has a quorum, and nothing is to be recovered", v.leader.Id, v.shard.Name))
	case lost == nil || lost.Status != "True":
		return program.Exit(program.ExitFailed, fmt.Errorf("shard %s has not lost its quorum: too few of its members have lost their volume. "+
			"Bring the others back; if the disk of one is gone for good though its volume claim is there, delete the claim", v.shard.Name))
	case r.survivor == "":
		return program.Exit(program.ExitUsage, fmt.Errorf("--survivor: name the member to recover the shard from%s", suggestion(held)))
	}
	if err := checkMember(v.shard, r.survivor); err != nil {
		return err
	}
	for _, h := range held {
		if h.Member == r.survivor && h.Volume == "-" {
			return program.Exit(program.ExitUsage, fmt.Errorf("--survivor: member %s has lost its volume%s", r.survivor, suggestion(held)))
		}
	}
	return nil
}

// furthest returns the member with the most up-to-date log, or nil if none answers. The term counts first, as in an
// election (Raft paper, section 5.4.1): a deposed leader may have a longer log, of entries that were never committed.
func furthest(held []holding) *holding {
	var best *holding
	for i := range held {
		if h := &held[i]; h.Answered && h.Volume != "-" && (best == nil || cmp.Or(cmp.Compare(h.LastTerm, best.LastTerm), cmp.Compare(h.LastIndex, best.LastIndex)) > 0) {
			best = h
		}
	}
	return best
}

func suggestion(held []holding) string {
	if best := furthest(held); best != nil {
		return ": of those that answer, the log of " + best.Member + " reaches furthest"
	}
	return ": none answers"
}

// confirm lists the members that will be abandoned, and asks the user to type the survivor's name.
func (r *recovery) confirm(p *output.Printer, in io.Reader, shard *v1.InstrumentShard, held []holding) error {
	if p.Format == output.Human {
		p.Line("The shard is to go on from %s alone. Abandoned for ever, with what they acknowledged", r.survivor)
		p.Line("without it:")
		for _, h := range held {
			if h.Member != r.survivor {
				p.Line("  %s (volume %s)", h.Member, h.Volume)
			}
		}
		if best := furthest(held); best == nil {
			p.Line("%s", p.Bad("The survivor does not answer: what it holds is not known."))
		} else if best.Member != r.survivor {
			p.Line("%s", p.Bad(fmt.Sprintf("The log of %s reaches further, or the survivor does not answer: is %s the right one?", best.Member, r.survivor)))
		}
	}
	given := r.accept
	if given == "" && p.Format == output.JSON {
		return program.Exit(program.ExitUsage, fmt.Errorf("cannot ask for confirmation: add --yes-i-accept-loss=%s", r.survivor))
	}
	if given == "" {
		p.Line("")
		p.Line("Type the survivor's name to go on, anything else to leave everything as it is:")
		line, err := bufio.NewReader(in).ReadString('\n')
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		given = strings.TrimSpace(line)
	}
	if given != r.survivor {
		return program.Exit(program.ExitUsage, fmt.Errorf("nothing was done to shard %s: %q is not the survivor's name, %s", shard.Name, given, r.survivor))
	}
	return nil
}

// follow waits until the operator has recovered the shard, or has refused to.
func (s *session) follow(ctx context.Context, p *output.Printer, before *v1.InstrumentShard, held []holding, r *recovery) error {
	deadline := s.now().Add(r.wait)
	stale := "" // the operator's answer to an earlier request for another survivor
	if c := meta.FindStatusCondition(before.Status.Conditions, v1.ConditionRecovery); c != nil && before.Annotations[v1.AnnotationRecoverFrom] != r.survivor {
		stale = c.Message
	}
	for {
		shard := new(v1.InstrumentShard)
		if err := s.kube.Get(ctx, kube.ObjectKeyFromObject(before), shard); err != nil {
			return apiError(err)
		}
		rec := shard.Status.Recovery
		begun := rec != nil && (before.Status.Recovery == nil || rec.Token != before.Status.Recovery.Token)
		condition := meta.FindStatusCondition(shard.Status.Conditions, v1.ConditionRecovery)
		switch {
		case begun && rec.Phase == v1.RecoveryDone:
			return printRecovered(p, shard, held)
		case !begun && condition != nil && condition.Reason == "Refused" && condition.Message != stale:
			return program.Exit(program.ExitFailed, fmt.Errorf("the operator refuses: %s; the annotation stays until it is removed: kubectl annotate ishard -n %s %s %s-",
				condition.Message, shard.Namespace, shard.Name, v1.AnnotationRecoverFrom))
		case begun:
			p.Progress("%s: %s", rec.Phase, next(shard))
		default:
			p.Progress("the operator has not seen it yet")
		}
		if s.now().After(deadline) {
			return program.Exit(program.ExitUnavailable, fmt.Errorf("shard %s is not recovered yet; the operator is still working on it: kubectl countinghouse status %s", shard.Name, shard.Name))
		}
		select {
		case <-time.After(s.poll):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func printRecovered(p *output.Printer, shard *v1.InstrumentShard, held []holding) error {
	if p.Format == output.JSON {
		return p.JSON(map[string]any{"shard": shard.Name, "recovery": shard.Status.Recovery, "held_before": held})
	}
	p.Line("Shard %s is recovered: it went on from %s, and has all its members again.", shard.Name, shard.Status.Recovery.Survivor)
	if c := meta.FindStatusCondition(shard.Status.Conditions, v1.ConditionRecovery); c != nil {
		printWrapped(p, "note", c.Message)
	}
	return nil
}
