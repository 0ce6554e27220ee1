package desk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record/lineage"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
)

const (
	// takeoverWait is how long a command waits until a site trades.
	takeoverWait = 2 * time.Minute
	// stuckWait is how long it waits while a site reports a problem.
	stuckWait = 20 * time.Second
	// lateSeconds is the lag of a replica, or the silence of the other site, from which the status calls it a problem.
	lateSeconds = 10
)

// Site returns the commands for a venue at two sites.
func (d *Desk) Site() *cobra.Command {
	return group("site", "Show a second site, switch to it, or promote it", d.siteStatus(), d.siteSwitch(), d.sitePromote())
}

func (s *session) siteStatus(ctx context.Context) (*pb.SiteStatus, error) {
	return pb.NewSitesClient(s).Status(ctx, &pb.SiteStatusRequest{}, readOnly{})
}

func (d *Desk) siteStatus() *cobra.Command {
	return &cobra.Command{
		Use: "status", Short: "Show which site trades, and how far the replica is behind", Args: program.FlagsOnly,
		Long: "Show which site trades, and how far the replica is behind. Ask either site. The exit code is 1 if one of them has a problem.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			return d.run(cmd, identity.Reader, func(ctx context.Context, s *session) error {
				at, err := s.siteStatus(ctx)
				if err == nil {
					err = s.result(at, false, describeSites(at))
				}
				if err == nil && (hasProblem(at) || hasProblem(at.Other)) {
					err = program.Exit(program.ExitFailed, errors.New("the sites are not in step"))
				}
				return err
			})
		},
	}
}

func hasProblem(at *pb.SiteStatus) bool {
	return at.GetProblem() != "" || at.GetObstacle() != "" || len(at.GetWarnings()) > 0 || max(at.GetLagSeconds(), at.GetSilenceSeconds()) > lateSeconds
}

func describeSites(at *pb.SiteStatus) string {
	text := "this site: " + describeSite(at)
	switch silence := time.Duration(at.SilenceSeconds * float64(time.Second)).Round(time.Second); {
	case at.OtherAddress == "":
		return text + "\nit knows no other site"
	case at.Other == nil:
		return fmt.Sprintf("%s\n%s: has not answered since this process started, %v ago", text, at.OtherAddress, silence)
	case silence > 2*time.Second:
		return fmt.Sprintf("%s\n%s, when it last answered %v ago: %s", text, at.OtherAddress, silence, describeSite(at.Other))
	case isOutdated(at):
		return fmt.Sprintf("%s\n%s, when it last answered %.1f s ago: %s", text, at.OtherAddress, at.SilenceSeconds, describeSite(at.Other))
	}
	return fmt.Sprintf("%s\n%s: %s", text, at.OtherAddress, describeSite(at.Other))
}

// isOutdated reports whether the replica's last answer is from before this site's last records.
func isOutdated(at *pb.SiteStatus) bool {
	return at.Other.Replica && at.End > at.Other.End+at.Other.LagRecords
}

func describeSite(at *pb.SiteStatus) string {
	role := "starts"
	switch {
	case at.Replica && at.OtherAddress != "" && at.Other == nil:
		role = "replica, which does not know how far it is behind"
	case at.Replica:
		role = fmt.Sprintf("replica, %d records and %.1f s behind", at.LagRecords, at.LagSeconds)
	case at.Trades:
		role = "trades"
	}
	lines := []string{fmt.Sprintf("%s; history %s, %s", role, lineage.Name(at.History).ID(), describeEnd(at))}
	if at.Problem != "" {
		lines = append(lines, "problem: "+at.Problem)
	}
	if at.Exported > 0 {
		lines = append(lines, fmt.Sprintf("backup: up to record %d", at.Exported))
	}
	if at.BackupProblem != "" {
		lines = append(lines, "the backup needs attention: "+at.BackupProblem)
	}
	refusal := cmp.Or(at.Obstacle, at.Difference)
	if refusal != "" {
		lines = append(lines, "not ready for a switch: "+refusal)
	}
	for _, warning := range at.Warnings {
		if warning != refusal {
			lines = append(lines, "warning: "+warning)
		}
	}
	if at.Held > at.End {
		lines = append(lines, fmt.Sprintf("it is still copying: it lacks records %d to %d, which it has had, or which were there when it began", at.End+1, at.Held))
	}
	if a := at.Abandoned; a != nil {
		lines = append(lines, fmt.Sprintf("has given up records %d to %d, with %d orders, %d trades and %d transfers or corrections; they are kept in %s",
			a.First, a.Last, a.Orders, a.Trades, a.Transfers, a.Kept))
	}
	return strings.Join(lines, "\n  ")
}

func describeEnd(at *pb.SiteStatus) string {
	if at.End == 0 || at.Time == 0 {
		return fmt.Sprint("last record ", at.End)
	}
	return fmt.Sprintf("last record %d of %s", at.End, time.Unix(0, at.Time).UTC().Format("2006-01-02 15:04:05.000 UTC"))
}

// awaitSite asks until done says so, and shows what the sites wait for meanwhile. It gives up early if a problem lasts.
func (s *session) awaitSite(ctx context.Context, what string, done func(*pb.SiteStatus) bool) (*pb.SiteStatus, error) {
	began := time.Now()
	for shown, changed := began, began; sleep.For(ctx, 20*time.Millisecond); {
		at, err := s.siteStatus(ctx)
		if err == nil && done(at) {
			return at, nil
		}
		why := hindrance(at, err)
		if why == "" {
			changed = time.Now()
		}
		if time.Since(began) > takeoverWait || time.Since(changed) > stuckWait {
			return nil, program.Exit(program.ExitUnavailable, fmt.Errorf("%s has not happened after %v: %s. The sites keep trying: see \"site status\" and their logs",
				what, time.Since(began).Round(time.Second), cmp.Or(why, "no site reports a problem")))
		}
		if time.Since(shown) > 5*time.Second {
			shown = time.Now()
			s.Note("%s", strings.TrimSuffix("waiting for "+what+": "+why, ": "))
		}
	}
	return nil, ctx.Err()
}

// hindrance returns why a takeover does not go on, or "" if it may just take long.
func hindrance(at *pb.SiteStatus, err error) string {
	if err != nil {
		return fmt.Sprintf("this site does not answer, so ask the other one for its status: %v", err)
	}
	if at.Replica {
		return cmp.Or(at.Problem, at.Other.GetProblem())
	}
	return "" // the site that was lost is no problem of a promotion
}

func tradesIn(at *pb.SiteStatus, term uint64) bool { return at.GetTrades() && at.Term >= term }

func (d *Desk) siteSwitch() *cobra.Command {
	var reason string
	cmd := &cobra.Command{
		Use: "switch", Short: "Hand over from this site to its replica, without loss", Args: program.FlagsOnly,
		Long: "Hand over from this site to its replica, without loss.\n\n" +
			"Ask the site that trades. Orders pause for seconds, and this site is the replica afterwards.",
	}
	BindReason(cmd.Flags(), &reason)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return d.run(cmd, identity.Operator, func(ctx context.Context, s *session) error {
			s.ifUnsure = "look at \"site status\""
			before, err := s.siteStatus(ctx)
			if err != nil {
				return err
			}
			if before.Replica {
				return program.Exit(program.ExitFailed, errors.New("this site is the replica: ask the one that trades"))
			}
			began := time.Now()
			ended, err := pb.NewSitesClient(s).Switch(ctx, &pb.SwitchRequest{Reason: reason})
			if err != nil {
				return err
			}
			_, err = s.awaitSite(ctx, "the other site's takeover", func(at *pb.SiteStatus) bool {
				return tradesIn(at.Other, ended.Term) || tradesIn(at, ended.Term) // --exchange may list both sites
			})
			if err != nil {
				return err
			}
			took := time.Since(began).Seconds()
			return s.result(map[string]any{"last_record": ended.End, "seconds": took, "trades_at": before.OtherAddress}, false,
				fmt.Sprintf("switched in %.1f s: %s trades after record %d, and this site is its replica", took, before.OtherAddress, ended.End))
		})
	}
	return cmd
}

// isUndisputed reports whether a site that trades knows no other, or is followed by it right now.
func isUndisputed(at *pb.SiteStatus) bool {
	isFollowed := at.Other.GetReplica() && at.Other.History == at.History
	return at.OtherAddress == "" || isFollowed && at.SilenceSeconds < 2
}

func (d *Desk) sitePromote() *cobra.Command {
	var reason string
	var accepted bool
	var atRecord uint64
	cmd := &cobra.Command{
		Use: "promote --accept-loss", Short: "Make this replica trade, because the other site is lost", Args: program.FlagsOnly,
		Long: "Make this replica trade, because the other site is lost.\n\n" +
			"Records that only the other site has no longer count. Without --accept-loss, the command only shows what this site has.\n" +
			"At a site that trades, it declares that this one counts, also if the other site was promoted before.",
	}
	BindReason(cmd.Flags(), &reason)
	cmd.Flags().BoolVar(&accepted, "accept-loss", false, "give up the records that only the other site has")
	cmd.Flags().Uint64Var(&atRecord, "at-record", 0, "the `number` of the last record that counts; needed only if both sites once had more")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return d.run(cmd, identity.Operator, func(ctx context.Context, s *session) error {
			s.ifUnsure = "look at \"site status\""
			before, err := s.siteStatus(ctx)
			if err != nil {
				return err
			}
			if before.Trades && isUndisputed(before) {
				return program.Exit(program.ExitFailed, errors.New("this site is no replica: it trades already"))
			}
			if !accepted {
				return errors.Join(s.result(before, false, describeSites(before)),
					usage("%s: a promotion gives up all that the other site has after record %d: confirm with --accept-loss", nothingChanged, before.End))
			}
			s.Note("%s", describeSites(before))
			request := &pb.PromoteRequest{Reason: reason}
			if cmd.Flags().Changed("at-record") {
				request.AtRecord = &atRecord
			}
			promoted, err := pb.NewSitesClient(s).Promote(ctx, request)
			if err != nil {
				return err
			}
			at, err := s.awaitSite(ctx, "this site's takeover", func(at *pb.SiteStatus) bool { return tradesIn(at, promoted.Term) })
			if err != nil {
				return err
			}
			if before.Trades {
				return s.result(map[string]any{"last_record": at.End, "missing_records_at_least": 0, "history": at.History}, false,
					"promoted: this site counts, and goes on; the other one gives way, and lists the records that only it has")
			}
			kept := min(lineage.Name(at.History).Shared(lineage.Name(before.History)), at.End)
			missing := max(before.Other.GetEnd(), kept) - kept
			loss := "the other site may have later records: it lists them when it returns"
			if missing > 0 {
				loss = fmt.Sprintf("the other site has at least %d later records: it lists them when it returns", missing)
			}
			return s.result(map[string]any{"last_record": kept, "missing_records_at_least": missing, "history": at.History}, false,
				fmt.Sprintf("promoted: this site trades after record %d, on branch %s; %s", kept, lineage.Name(at.History).ID(), loss))
		})
	}
	return cmd
}
