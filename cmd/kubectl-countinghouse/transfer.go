package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
)

const transferTimeout = 30 * time.Second

func newTransfer(s *settings) *cobra.Command {
	return &cobra.Command{
		Use:   "transfer-leader SHARD [MEMBER]",
		Short: "Move a shard's leadership to a member, or to the one that lags least",
		Args:  cobra.RangeArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			sess, err := s.connect(s)
			if err != nil {
				return err
			}
			shard, err := sess.shard(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return sess.transfer(cmd.Context(), s.printer(cmd), shard, first(args[1:]))
		},
	}
}

// checkMember returns an error if the shard has no such member. It accepts "".
func checkMember(shard *v1.InstrumentShard, id string) error {
	var ids []string
	for _, m := range shard.Status.Members {
		ids = append(ids, m.ID)
	}
	if id == "" || slices.Contains(ids, id) {
		return nil
	}
	return program.Exit(program.ExitUsage, fmt.Errorf("shard %s has no member %q: name one of %s", shard.Name, id, strings.Join(ids, ", ")))
}

func (s *session) transfer(ctx context.Context, p *output.Printer, shard *v1.InstrumentShard, to string) error {
	if err := checkMember(shard, to); err != nil {
		return err
	}
	v, err := s.lookForLeader(ctx, shard)
	if err != nil {
		return err
	}
	if v.leader.Id == to {
		return printTransfer(p, shard.Name, to, to)
	}
	c, err := s.members(ctx, shard, v.running())
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	leader, err := c.TransferLeadership(ctx, shard.Name, to)
	if err != nil {
		return err
	}
	return printTransfer(p, shard.Name, v.leader.Id, leader)
}

// lookForLeader polls the members until one answers as the leader, for at most s.timeout. A call to a busy node can
// fail, and an election may be in progress.
func (s *session) lookForLeader(ctx context.Context, shard *v1.InstrumentShard) (*view, error) {
	for began := time.Now(); ; {
		v, err := s.look(ctx, shard)
		if err != nil || v.leader != nil {
			return v, err
		}
		if time.Since(began) > s.timeout {
			return nil, program.Exit(program.ExitUnavailable, fmt.Errorf("shard %s: no member answers as the leader (%s): see kubectl countinghouse status %s",
				shard.Name, v.answers(), shard.Name))
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(s.poll):
		}
	}
}

// answers says what each member answered.
func (v *view) answers() string {
	if len(v.asked) == 0 {
		return "none runs"
	}
	var all []string
	for _, id := range slices.Sorted(maps.Keys(v.asked)) {
		a := v.asked[id]
		if a.err != nil {
			all = append(all, id+": "+reason(a.err))
			continue
		}
		all = append(all, id+": "+a.status.State)
	}
	return strings.Join(all, "; ")
}

func printTransfer(p *output.Printer, shard, from, to string) error {
	if p.Format == output.JSON {
		return p.JSON(map[string]string{"shard": shard, "from": from, "leader": to})
	}
	if from == to {
		p.Line("Member %s leads shard %s already.", to, shard)
		return nil
	}
	p.Line("Member %s leads shard %s now; it was %s.", to, shard, from)
	return nil
}
