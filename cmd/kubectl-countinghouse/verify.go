package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/cmd/countinghouse/replicas"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/placement"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// compareWait bounds the wait for the replicas to reach the same position.
const compareWait = 10 * time.Second

func newVerify(s *settings) *cobra.Command {
	return &cobra.Command{
		Use:   "verify [SHARD [MEMBER]]",
		Short: "Verify the members' data, and compare the members",
		Long: "Have every member, or one, re-read its store: manifests, tables and records in memory, their checksums,\n" +
			"sequence numbers and chained hashes. If all members answer, and none is named, it then compares epoch, last\n" +
			"number and chained hash of every stream between them. Log, vote and snapshots are not looked at.\n" +
			"Without a shard's name it verifies all shards of all clusters in the namespace.\n\n" +
			"Members repair the damage that they find.\nExits with 1 if anything is damaged or differs, with 3 if something could not be checked.",
		Args: cobra.MaximumNArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			sess, err := s.connect(s)
			if err != nil {
				return err
			}
			if len(args) == 0 {
				return sess.verifyAll(cmd.Context(), s.printer(cmd))
			}
			shard, err := sess.shard(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return sess.verify(cmd.Context(), s.printer(cmd), shard, first(args[1:]))
		},
	}
}

// verdict is the result of verifying one member, or of comparing all.
type verdict struct {
	Target   string   `json:"target"`
	OK       bool     `json:"ok"`
	Error    string   `json:"error,omitempty"` // it could not be checked
	Files    uint64   `json:"files"`
	Bytes    uint64   `json:"bytes"`
	Records  uint64   `json:"records"`
	Findings []string `json:"findings"`
	Notes    []string `json:"notes"` // differences that are harmless
}

func (s *session) verify(ctx context.Context, p *output.Printer, shard *v1.InstrumentShard, member string) error {
	if err := checkMember(shard, member); err != nil {
		return err
	}
	all, err := s.verdicts(ctx, p, shard, member)
	if err != nil {
		return err
	}
	failed := printVerdicts(p, shard.Name, all)
	if p.Format == output.JSON {
		return errors.Join(failed, p.JSON(map[string]any{"shard": shard.Name, "ok": failed == nil, "targets": all}))
	}
	return failed
}

// verifyAll goes on after a shard that cannot be checked. Damage anywhere decides the exit code.
func (s *session) verifyAll(ctx context.Context, p *output.Printer) error {
	shards, err := s.shards(ctx, "")
	if err != nil {
		return err
	}
	if len(shards) == 0 {
		return program.Exit(program.ExitUsage, fmt.Errorf("no shards in namespace %s: give --namespace", s.namespace))
	}
	var reports []map[string]any
	var failed error
	for _, warning := range s.missingShards(ctx, shards) {
		failed = errors.Join(failed, errors.New(warning))
	}
	code := program.ExitUnavailable
	for i := range shards {
		shard := &shards[i]
		if p.Format == output.Human {
			p.Line("%s · cluster %s", shard.Name, shard.Spec.Cluster)
		}
		all, err := s.verdicts(ctx, p, shard, "")
		if err != nil {
			all = []verdict{{Target: "all of them", Error: err.Error(), Findings: []string{}, Notes: []string{}}}
		}
		err = printVerdicts(p, shard.Name, all)
		if program.ExitCode(err) == program.ExitFailed {
			code = program.ExitFailed
		}
		failed = errors.Join(failed, err)
		reports = append(reports, map[string]any{"cluster": shard.Spec.Cluster, "shard": shard.Name, "ok": err == nil, "targets": all})
	}
	if p.Format == output.JSON {
		failed = errors.Join(failed, p.JSON(map[string]any{"ok": failed == nil, "shards": reports}))
	}
	if failed != nil {
		return program.Exit(code, failed)
	}
	return nil
}

// verdicts verifies one member of a shard, or all.
func (s *session) verdicts(ctx context.Context, p *output.Printer, shard *v1.InstrumentShard, member string) ([]verdict, error) {
	v, err := s.look(ctx, shard)
	if err != nil {
		return nil, err
	}
	c, err := s.members(ctx, shard, v.running())
	if err != nil {
		return nil, err
	}
	if c != nil {
		defer c.Close()
	}
	var all []verdict
	reachable := true
	for _, m := range shard.Status.Members {
		if member != "" && m.ID != member || m.Role == v1.RoleLost || m.Role == v1.RoleLeaving {
			continue
		}
		if !isRunning(v.pods[m.ID]) {
			reachable = false
			all = append(all, verdict{Target: m.ID, Error: "it has no running pod", Findings: []string{}, Notes: []string{}})
			continue
		}
		one := verifyMember(ctx, p, c, shard.Name, m.ID)
		reachable = reachable && one.Error == ""
		all = append(all, one)
	}
	if len(all) == 0 {
		return nil, program.Exit(program.ExitUnavailable, fmt.Errorf("nothing of shard %s was checked: a member that is lost or leaving has no data to check; see kubectl countinghouse status", shard.Name))
	}
	if member == "" && reachable && len(all) > 1 {
		all = append(all, compare(ctx, p, c, shard))
	}
	return all, nil
}

func verifyMember(ctx context.Context, p *output.Printer, c *client.Client, shard, id string) verdict {
	out := verdict{Target: id, Findings: []string{}, Notes: []string{}}
	last, err := c.Verify(ctx, shard, id, func(r *storagepb.VerifyResponse) {
		if r.Finding != "" {
			out.Findings = append(out.Findings, fmt.Sprintf("%s at %d: %s", r.File, r.Offset, r.Finding))
		}
		p.Progress("verifying %s: %s records, %s", id, output.Count(r.Records), output.Bytes(r.Bytes))
	})
	if err != nil {
		out.Error = reason(err)
		return out
	}
	out.OK, out.Files, out.Bytes, out.Records = last.Ok, last.Files, last.Bytes, last.Records
	return out
}

func compare(ctx context.Context, p *output.Printer, c *client.Client, shard *v1.InstrumentShard) verdict {
	p.Progress("comparing the members")
	out := verdict{Target: "all of them", Findings: []string{}, Notes: []string{}}
	owned := c.Map().Shards[0]
	owned.Instruments = shard.Status.Instruments // the spec may name some that belong to other shards
	result, err := replicas.Compare(ctx, c, owned, compareWait)
	if err != nil {
		out.Error = err.Error()
		return out
	}
	names := placement.NamesIn(shard.Spec.Instruments)
	for _, f := range result.Findings {
		if f.What = names.Text(f.What); f.Harmless {
			out.Notes = append(out.Notes, f.What)
		} else {
			out.Findings = append(out.Findings, f.What)
		}
	}
	out.OK, out.Records = result.OK(), result.Records
	return out
}

// printVerdicts prints only for people. It returns an error unless all is well.
func printVerdicts(p *output.Printer, shard string, all []verdict) error {
	bad, unchecked := 0, 0
	var rows [][]string
	for _, v := range all {
		state := p.Good("ok")
		switch {
		case v.Error != "":
			state = p.Bad("not checked")
			unchecked++
		case !v.OK:
			state = p.Bad("DAMAGED")
			bad++
		}
		rows = append(rows, []string{v.Target, output.Count(v.Files), output.Bytes(v.Bytes), output.Count(v.Records), state})
	}
	if p.Format != output.JSON {
		p.Table([]string{"member", "files", "size", "records", "state"}, rows)
		for _, v := range all {
			for _, text := range append(append([]string{}, v.Findings...), v.Notes...) {
				printWrapped(p, v.Target, text)
			}
			if v.Error != "" {
				printWrapped(p, v.Target, v.Error)
			}
		}
	}
	switch {
	case bad > 0:
		return program.Exit(program.ExitFailed, fmt.Errorf("%d of %d checks of shard %s found damage: members repair themselves, and kubectl countinghouse status shows the progress", bad, len(all), shard))
	case unchecked > 0:
		return program.Exit(program.ExitUnavailable, fmt.Errorf("%d of %d checks of shard %s could not be made", unchecked, len(all), shard))
	case p.Format == output.Human:
		p.Line("All is well: nothing in shard %s is damaged.", shard)
	}
	return nil
}
