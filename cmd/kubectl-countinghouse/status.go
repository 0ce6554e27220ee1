package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/storagenode/health"
	"github.com/countinghouse/countinghouse/storagenode/placement"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

func newStatus(s *settings) *cobra.Command {
	return &cobra.Command{
		Use:   "status [SHARD]",
		Short: "Show shards, exchanges, writers, exporters, SQL servers and feeds, and what the operator does next and why",
		Long: "Show the shards of the namespace, or one: members, roles, lag, disk, conditions, what the operator does next\n" +
			"and why. Conditions come from the operator, all else from pods and members. Without a shard's name it also\n" +
			"shows which exchange takes requests, how far the standby lags, and whether writers, exporters, SQL servers and feeds work.\n\n" +
			"Exits with 1 if a shard is not available or degraded, a member that runs does not answer, or no operator works.\n" +
			"It also does if the backup is stuck, or one node or zone holds a quorum although the cluster has more of them,\n" +
			"or a cluster with records has lost its writer, its exporter or its place in a view.\n" +
			"Without a shard's name, so does any of those servers that is missing or does not work, a standby too.",
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			sess, err := s.connect(s)
			if err != nil {
				return err
			}
			found, err := sess.shards(cmd.Context(), first(args))
			if err != nil {
				return err
			}
			reports := []report{}
			for i := range found {
				v, err := sess.look(cmd.Context(), &found[i])
				if err != nil {
					return err
				}
				reports = append(reports, sess.report(v))
			}
			if err := sess.markUnconfirmed(cmd.Context(), reports); err != nil {
				return err
			}
			var exchanges []exchangeReport
			if len(args) == 0 && len(found) > 0 {
				if exchanges, err = sess.exchanges(cmd.Context(), found); err != nil {
					return err
				}
			}
			servers := []serverReport{}
			if len(args) == 0 {
				servers, err = sess.servers(cmd.Context())
				if err != nil {
					return err
				}
			}
			problems, err := sess.problems(cmd.Context(), found, len(args) > 0)
			if err != nil {
				return err
			}
			return printReports(s.printer(cmd), sess.namespace, reports, exchanges, servers, problems)
		},
	}
}

func first(args []string) string {
	if len(args) == 0 {
		return ""
	}
	return args[0]
}

// report is what status shows of a shard.
type report struct {
	Shard       string                  `json:"shard"`
	Namespace   string                  `json:"namespace"`
	Cluster     string                  `json:"cluster"`
	Age         string                  `json:"age"`
	Replicas    int32                   `json:"replicas"`
	Ready       int32                   `json:"ready"`
	Leader      string                  `json:"leader"`
	Term        uint64                  `json:"term,omitempty"`
	Timeline    uint64                  `json:"timeline,omitempty"` // recoveries from a lost quorum
	History     lineage.Name            `json:"history,omitempty"`
	Foreign     string                  `json:"foreign,omitempty"` // with both histories
	Instruments []string                `json:"instruments"`
	Refused     []v1.RefusedInstrument  `json:"refused_instruments"`
	Patterns    []string                `json:"patterns,omitempty"`
	Arriving    []v1.ArrivingInstrument `json:"arriving,omitempty"`
	Move        *v1.MoveStatus          `json:"move,omitempty"`
	Backup      *storagepb.Backup       `json:"backup,omitempty"` // at the journal's shard
	Next        string                  `json:"next"`
	// BackupUnconfirmed means that the backup lacks nothing, but the operator has no proof yet that the cluster may end.
	BackupUnconfirmed bool `json:"backup_unconfirmed,omitempty"`
	// OperatorSilent is when the operator stopped working, if it has. The conditions date from then.
	OperatorSilent *metav1.Time       `json:"operator_silent_since,omitempty"`
	Healthy        bool               `json:"healthy"`
	Hibernated     bool               `json:"hibernated,omitempty"`
	Members        []memberReport     `json:"members"`
	Conditions     []conditionReport  `json:"conditions"`
	Recovery       *v1.RecoveryStatus `json:"recovery,omitempty"`

	observed health.Shard
}

type memberReport struct {
	ID        string  `json:"id"`
	Role      string  `json:"role"`
	Ready     bool    `json:"ready"`
	Pod       string  `json:"pod"` // phase, "-" for none
	Node      string  `json:"node,omitempty"`
	Volume    string  `json:"volume"` // size, "-" for none
	Answered  bool    `json:"answered"`
	Error     string  `json:"error,omitempty"`
	LastIndex uint64  `json:"last_index"`
	Applied   uint64  `json:"applied_index"`
	Lag       *uint64 `json:"lag,omitempty"` // in log entries, as reported by the leader
	DiskFree  uint64  `json:"disk_free_bytes"`
	DiskFull  bool    `json:"disk_full"`
	Damage    string  `json:"damage,omitempty"`
	Foreign   string  `json:"foreign,omitempty"`
	Version   string  `json:"version,omitempty"`

	Doubt       string `json:"doubt,omitempty"`
	Repair      string `json:"repair,omitempty"`
	Repaired    string `json:"repaired,omitempty"` // the last finished repair
	RepairedAgo string `json:"repaired_ago,omitempty"`
	ScrubbedAgo string `json:"scrubbed_ago,omitempty"`
}

type conditionReport struct {
	Type    string `json:"type"`
	Status  string `json:"status"`
	Reason  string `json:"reason"`
	Message string `json:"message"`
	Since   string `json:"since"`
}

func (s *session) report(v *view) report {
	st, names := &v.shard.Status, placement.NamesIn(v.shard.Spec.Instruments)
	r := report{
		Shard: v.shard.Name, Namespace: v.shard.Namespace, Cluster: v.shard.Spec.Cluster, Age: s.since(v.shard.CreationTimestamp),
		Replicas:    v.shard.Spec.Replicas,
		Instruments: append([]string{}, names.All(st.Instruments)...), Refused: append([]v1.RefusedInstrument{}, st.RefusedInstruments...),
		Members: []memberReport{}, Conditions: []conditionReport{},
		Next: s.next(v), Recovery: st.Recovery, Patterns: st.Patterns, Arriving: slices.Clone(st.Arriving), Move: st.Move,
	}
	for i := range r.Refused {
		r.Refused[i].Name = names.Of(r.Refused[i].Name)
	}
	for i := range r.Arriving {
		r.Arriving[i].Name = names.Of(r.Arriving[i].Name)
	}
	if v.leader != nil {
		r.Leader, r.Term, r.Timeline = v.leader.Id, v.leader.Term, v.leader.Timeline
		r.History, r.Backup = v.leader.GetIdentity().Name(), v.leader.Backup
	}
	for _, m := range st.Members {
		member, own := v.member(m), v.asked[m.ID].status
		member.RepairedAgo, member.ScrubbedAgo = s.sinceNanos(own.GetRepairedUnixNanos()), s.sinceNanos(own.GetScrubbedUnixNanos())
		r.Members = append(r.Members, member)
		r.observed.Members = append(r.observed.Members, health.Member{
			ID: m.ID, Status: own, Error: member.Error, Foreign: member.Foreign,
			IsVoter: m.Role == v1.RoleLeader || m.Role == v1.RoleFollower, IsReady: member.Ready,
		})
		if member.Ready && m.Role != v1.RoleLost && m.Role != v1.RoleLeaving {
			r.Ready++
		}
	}
	if !v.silent.IsZero() {
		r.OperatorSilent = &metav1.Time{Time: v.silent}
	}
	for _, c := range st.Conditions {
		r.Conditions = append(r.Conditions, conditionReport{c.Type, string(c.Status), c.Reason, c.Message, s.since(c.LastTransitionTime)})
	}
	available := meta.FindStatusCondition(st.Conditions, v1.ConditionAvailable)
	r.Hibernated = available != nil && available.Reason == v1.ReasonHibernated
	r.observed.Name, r.observed.HasLeader, r.observed.IsHibernated = r.Shard, r.Leader != "", r.Hibernated
	r.observed.Warnings = operatorWarnings(v, r.Hibernated)
	r.judge()
	return r
}

// judge sets Healthy.
func (r *report) judge() {
	r.Healthy = len(health.Faults(health.Cluster{Shards: []health.Shard{r.observed}, Backup: r.Backup.Fault()})) == 0
}

// operatorWarnings returns what a shard's conditions hold against it, and whether they are outdated.
func operatorWarnings(v *view, isHibernated bool) (warnings []string) {
	conditions := v.shard.Status.Conditions
	if !v.silent.IsZero() {
		warnings = append(warnings, "no operator works")
	}
	if !isHibernated && !meta.IsStatusConditionTrue(conditions, v1.ConditionAvailable) {
		warnings = append(warnings, "it is not available")
	}
	for _, c := range conditions {
		switch c.Type {
		case v1.ConditionDegraded, v1.ConditionStalled:
			if c.Status == metav1.ConditionTrue {
				warnings = append(warnings, c.Message)
			}
		case v1.ConditionConcentrated:
			if c.Reason == v1.ReasonOneNode || c.Reason == v1.ReasonOneZone {
				warnings = append(warnings, c.Message)
			}
		}
	}
	return warnings
}

// sinceNanos is since for a Unix time. It returns "" for 0.
func (s *session) sinceNanos(unixNanos int64) string {
	if unixNanos == 0 {
		return ""
	}
	return s.since(metav1.NewTime(time.Unix(0, unixNanos)))
}

// next says what the operator does next, or that no operator is active.
func (s *session) next(v *view) string {
	if v.silent.IsZero() {
		return next(v.shard)
	}
	return fmt.Sprintf("nothing: no operator has worked for %s, and the conditions are that old; is it running?", s.since(metav1.NewTime(v.silent)))
}

// next says what the operator does next, and why.
func next(shard *v1.InstrumentShard) string {
	st := &shard.Status
	recovery := meta.FindStatusCondition(st.Conditions, v1.ConditionRecovery)
	progress := meta.FindStatusCondition(st.Conditions, v1.ConditionReconciling)
	switch {
	case !shard.DeletionTimestamp.IsZero():
		return "the shard is being deleted"
	case progress == nil:
		return "the operator has not looked at the shard yet: is it running?"
	case st.ObservedGeneration < shard.Generation:
		return "the operator has not seen the latest change yet"
	case recovery != nil && recovery.Reason == "Refused":
		return "no recovery: " + recovery.Message
	case meta.IsStatusConditionTrue(st.Conditions, v1.ConditionQuorumLost) && (recovery == nil || recovery.Status != metav1.ConditionTrue):
		return "nothing before somebody decides: see kubectl countinghouse recover " + shard.Name
	case progress.Status == metav1.ConditionTrue || progress.Reason == "Stalled":
		return progress.Message
	}
	return "nothing: " + progress.Message
}

func (v *view) member(m v1.MemberStatus) memberReport {
	r := memberReport{ID: m.ID, Role: string(m.Role), Ready: isReady(v.pods[m.ID]), Pod: "-", Volume: "-"}
	if pod := v.pods[m.ID]; pod != nil {
		r.Pod, r.Node = string(pod.Status.Phase), pod.Spec.NodeName
		if !pod.DeletionTimestamp.IsZero() {
			r.Pod = "Ending"
		}
	}
	if claim := v.claims[m.ID]; claim != nil && claim.DeletionTimestamp.IsZero() {
		r.Volume = claim.Spec.Resources.Requests.Storage().String()
	}
	a, asked := v.asked[m.ID]
	switch {
	case !asked:
		return r
	case a.err != nil:
		r.Error = reason(a.err)
		return r
	}
	r.Answered = true
	r.LastIndex, r.Applied, r.DiskFree, r.DiskFull = a.status.LastIndex, a.status.AppliedIndex, a.status.DiskFreeBytes, a.status.DiskFull
	r.Damage, r.Version = a.status.Damage, a.status.Version
	r.Doubt, r.Repair, r.Repaired = a.status.Doubt, a.status.Repair, a.status.Repaired
	if v.leader != nil {
		for _, peer := range v.leader.Members {
			if peer.Id == m.ID {
				r.Lag = &peer.Lag
			}
			if peer.Id == m.ID && peer.IsForeign() {
				r.Foreign = peer.Problem
			}
		}
	}
	return r
}

// noteForeign marks the shards of another history than their cluster's journal, if that is among the reports.
func noteForeign(reports []report) {
	own := make(map[string]lineage.Name)
	for _, r := range reports {
		if slices.Contains(r.Instruments, record.AccountStream) {
			own[r.Cluster] = r.History
		}
	}
	for i := range reports {
		r := &reports[i]
		thirdAgrees := slices.ContainsFunc(reports, func(third report) bool {
			return third.Cluster == r.Cluster && !slices.Contains(third.Instruments, record.AccountStream) && third.History.Root() == own[r.Cluster].Root()
		})
		if err := own[r.Cluster].Check("the shard", r.History, 0); err != nil {
			r.Foreign = err.Error() + ": " + lineage.Advice(thirdAgrees)
			r.observed.Foreign = r.Foreign
			r.judge()
		}
	}
}

func printReports(p *output.Printer, namespace string, reports []report, exchanges []exchangeReport, servers []serverReport, problems []string) error {
	noteForeign(reports)
	bad := 0
	for i, r := range reports {
		if !r.Healthy {
			bad++
		}
		if p.Format == output.Human {
			if i > 0 {
				p.Line("")
			}
			printReport(p, &r)
		}
	}
	if p.Format == output.Human && len(exchanges) > 0 {
		p.Line("")
		printExchanges(p, exchanges)
	}
	if p.Format == output.Human && len(servers) > 0 {
		p.Line("")
		printServers(p, servers)
	}
	faults := append(serverFaults(exchanges, servers), problems...)
	if bad > 0 {
		faults = slices.Insert(faults, 0, fmt.Sprintf("%d of %d shards need attention", bad, len(reports)))
	}
	if p.Format == output.JSON {
		all := map[string]any{"namespace": namespace, "healthy": len(faults) == 0, "shards": reports, "exchanges": exchanges, "servers": servers}
		if len(problems) > 0 {
			all["problems"] = problems
		}
		if err := p.JSON(all); err != nil {
			return err
		}
	} else if len(reports) == 0 {
		p.Line("No shards in namespace %s.", namespace)
	}
	if len(faults) > 0 {
		return program.Exit(program.ExitFailed, errors.New(strings.Join(faults, "; ")))
	}
	return nil
}

const (
	screenWidth = 100
	wrapIndent  = 14
)

func printReport(p *output.Printer, r *report) {
	state := p.Good("healthy")
	switch {
	case !r.Healthy:
		state = p.Bad("needs attention")
	case r.Hibernated:
		state = "hibernated"
	}
	leader := "no leader"
	if r.Leader != "" {
		leader = "leader " + r.Leader
	}
	p.Line("%s: %s · cluster %s · %d of %d ready · %s · age %s", r.Shard, state, r.Cluster, r.Ready, r.Replicas, leader, r.Age)
	printWrapped(p, "instruments", fmt.Sprintf("%d: %s", len(r.Instruments), output.Clip(strings.Join(r.Instruments, " "), screenWidth-wrapIndent-8)))
	if r.History != "" {
		printWrapped(p, "history", cmp.Or(r.Foreign, r.History.ID()))
	}
	if r.Backup != nil {
		printWrapped(p, "backup", r.backupSummary())
	}
	if len(r.Patterns) > 0 {
		printWrapped(p, "patterns", strings.Join(r.Patterns, " "))
	}
	if len(r.Arriving) > 0 {
		printWrapped(p, "arriving", fmt.Sprintf("%d, such as %s from shard %s", len(r.Arriving), r.Arriving[0].Name, r.Arriving[0].From))
	}
	if r.Move != nil {
		printWrapped(p, "move", "to shard "+r.Move.To+": "+moveProgress(r.Move))
	}
	for _, refused := range r.Refused {
		printWrapped(p, "refused", fmt.Sprintf("%s belongs to shard %s", refused.Name, refused.Owner))
	}
	for _, c := range r.Conditions {
		if c.Type == v1.ConditionStalled && c.Status == string(metav1.ConditionTrue) && c.Message != r.Next {
			printWrapped(p, "stalled", c.Message)
		}
		if c.Type == v1.ConditionConcentrated && c.Status == string(metav1.ConditionTrue) {
			printWrapped(p, "placement", c.Message)
		}
	}
	printWrapped(p, "next", r.Next)
	p.Line("")
	printMembers(p, r)
	p.Line("")
	header, rows := []string{"condition", "is", "since", "reason", "message"}, [][]string{}
	for _, c := range r.Conditions {
		rows = append(rows, []string{c.Type, c.Status, c.Since, c.Reason, c.Message})
	}
	fit(header, rows)
	p.Table(header, rows)
}

// fit cuts the last column so that the rows fit the screen.
func fit(header []string, rows [][]string) {
	used, last := 0, len(header)-1
	for i, name := range header[:last] {
		widest := len(name)
		for _, row := range rows {
			widest = max(widest, utf8.RuneCountInString(row[i]))
		}
		used += widest + 2
	}
	for _, row := range rows {
		row[last] = output.Clip(row[last], max(screenWidth-used, 20))
	}
}

func printMembers(p *output.Printer, r *report) {
	var rows [][]string
	for _, m := range r.Members {
		ready, lag, free := "no", "-", "-"
		if m.Ready {
			ready = "yes"
		}
		if m.Lag != nil {
			lag = output.Count(*m.Lag)
		}
		if m.Answered {
			free = output.Bytes(m.DiskFree)
		}
		rows = append(rows, []string{m.ID, m.Role, ready, lag, free, orDash(m.ScrubbedAgo), m.Volume, m.Pod, output.Clip(orDash(m.Node), 24)})
	}
	p.Table([]string{"member", "role", "ready", "lag", "disk free", "scrubbed", "volume", "pod", "node"}, rows)
	for _, m := range r.Members {
		for _, wrong := range []struct {
			is   bool
			what string
		}{
			{m.Error != "", "does not answer: " + m.Error},
			{m.Damage != "", "is damaged: " + m.Damage},
			{m.Doubt != "", "is in doubt: " + m.Doubt},
			{m.Repair != "", "is being repaired: " + m.Repair},
			{m.Repaired != "", "was repaired " + m.RepairedAgo + " ago: " + m.Repaired},
			{m.Foreign != "", m.Foreign + ": give it its own volume, or replace it"},
			{m.DiskFull, "has a full disk: raise spec.storage.size"},
		} {
			if wrong.is {
				printWrapped(p, m.ID, wrong.what)
			}
		}
	}
}

func orDash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}

// printWrapped prints a name and its text, broken between words.
func printWrapped(p *output.Printer, name, text string) {
	line := fmt.Sprintf("  %-*s ", wrapIndent-3, name)
	for _, word := range strings.Fields(text) {
		if utf8.RuneCountInString(line)+1+utf8.RuneCountInString(word) > screenWidth && strings.TrimSpace(line) != "" {
			p.Line("%s", strings.TrimRight(line, " "))
			line = strings.Repeat(" ", wrapIndent)
		}
		if strings.TrimSpace(line[min(len(line), wrapIndent):]) != "" {
			line += " "
		}
		line += word
	}
	p.Line("%s", strings.TrimRight(line, " "))
}
