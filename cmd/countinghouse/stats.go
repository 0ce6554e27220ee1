package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/cmd/countinghouse/replicas"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/health"
	"github.com/countinghouse/countinghouse/storagenode/move"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// memberStats is a member's status, or the error that the call returned.
type memberStats struct {
	Shard       string                       `json:"shard"`
	Member      string                       `json:"member"`
	Address     string                       `json:"address"`
	Error       string                       `json:"error,omitempty"`
	Foreign     string                       `json:"foreign,omitempty"` // why it does not belong here
	Status      *storagepb.StatusResponse    `json:"status,omitempty"`
	Instruments []*storagepb.InstrumentStats `json:"instruments,omitempty"`
	Moves       *storagepb.MoveStatus        `json:"moves,omitempty"` // of a leader
}

func newStats(s *settings) *cobra.Command {
	var t target
	var exchanges []string
	var clustersFile, dir string
	cmd := &cobra.Command{
		Use:     "status",
		Aliases: []string{"stats"},
		Short:   "Show each shard's leader, members and streams, and the roles of exchanges",
		Long: "Show each shard's leader, members and streams, the backup, and the roles of exchanges.\n\n" +
			"Exits with 1 if a shard has no leader, the backup is missing or needs attention, no --exchange answers, or a takeover waits.\n" +
			"With --dir or --clusters it shows every cluster, and fails with the name of each that is absent or not well.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, p := cmd.Context(), s.printer(cmd)
			examine := func(t *target) (clusterReport, error) { return t.stats(ctx, nil) }
			switch {
			case dir != "":
				return examineDirectory(ctx, p, dir, t.timeout, examine)
			case clustersFile != "":
				return examineClusters(ctx, p, clustersFile, t.timeout, examine)
			}
			r, err := t.stats(ctx, exchanges)
			if err != nil {
				return err
			}
			if s.format == output.JSON {
				return cmp.Or(p.JSON(r), r.check())
			}
			r.print(p)
			return r.check()
		},
	}
	t.bindOptional(cmd)
	bindClusters(cmd, &clustersFile)
	cmd.Flags().StringSliceVar(&exchanges, "exchange", nil, "`host:port` of an exchange to ask as well; may be repeated")
	cmd.Flags().StringVar(&dir, "dir", "", "`directory` of up or import, to cover all its clusters instead of --shards")
	cmd.MarkFlagsOneRequired("dir", "shards", "clusters")
	for _, other := range []string{"shards", "clusters", "exchange", "replica", "tls-dir"} {
		cmd.MarkFlagsMutuallyExclusive("dir", other)
	}
	cmd.MarkFlagsMutuallyExclusive("clusters", "exchange")
	return cmd
}

// clusterStats is the status of one cluster.
type clusterStats struct {
	members   []memberStats
	exchanges []exchangeRole
	history   lineage.Name
	askedOne  bool
}

func (t *target) stats(ctx context.Context, exchanges []string) (*clusterStats, error) {
	c, err := t.connect()
	if err != nil {
		return nil, err
	}
	defer c.Close()
	file := c.Map()
	all := t.awaitStats(ctx, c)
	ctx, cancel := t.bounded(ctx)
	defer cancel()
	if len(all) == 0 {
		return nil, program.Exit(program.ExitUsage, fmt.Errorf("no member %q in the shard map", t.replica))
	}
	asked, err := t.roles(ctx, exchanges)
	if err != nil {
		return nil, err
	}
	spellStats(ctx, c, file, all)
	return &clusterStats{members: all, exchanges: asked, history: c.History(), askedOne: t.replica != ""}, nil
}

const (
	// firstExportWait is more than an exporter takes for the first records of a new cluster.
	firstExportWait = 10 * time.Second
	firstExportPoll = 250 * time.Millisecond
)

// awaitStats collects the members' status. A cluster that has just begun gets some time for its first export.
func (t *target) awaitStats(ctx context.Context, c *client.Client) []memberStats {
	waiting, stop := context.WithTimeout(ctx, min(firstExportWait, t.timeout.orDefault()))
	defer stop()
	for {
		asking, cancel := t.bounded(ctx)
		all := collectStats(asking, c, t.replica)
		cancel()
		awaits := slices.ContainsFunc(all, func(m memberStats) bool { return m.Status.GetBackup().AwaitsFirstExport() })
		if !awaits || !sleep.For(waiting, firstExportPoll) {
			return all
		}
	}
}

// MarshalJSON gives members and exchanges in one list.
func (r *clusterStats) MarshalJSON() ([]byte, error) {
	var list []any
	for i := range r.members {
		list = append(list, &r.members[i])
	}
	for i := range r.exchanges {
		list = append(list, &r.exchanges[i])
	}
	return json.Marshal(list)
}

func (r *clusterStats) print(p *output.Printer) {
	printStats(p, r.members)
	printHistory(p, r.history, r.members)
	printBackup(p, r.members)
	printMoves(p, r.members)
	printRoles(p, r.exchanges)
}

// check passes over an impaired member, which the table shows: its shard goes on.
func (r *clusterStats) check() error {
	for _, fault := range health.Faults(r.observed()) {
		if fault.Severity == health.Unreachable {
			return program.Exit(program.ExitUnavailable, errors.New(fault.Text))
		}
		if fault.Severity == health.Failing {
			return program.Exit(program.ExitFailed, errors.New(fault.Text))
		}
	}
	return nil
}

func (r *clusterStats) observed() (c health.Cluster) {
	for _, m := range r.members {
		isNewShard := len(c.Shards) == 0 || c.Shards[len(c.Shards)-1].Name != m.Shard
		if isNewShard {
			c.Shards = append(c.Shards, health.Shard{Name: m.Shard})
		}
		shard := &c.Shards[len(c.Shards)-1]
		shard.Members = append(shard.Members, health.Member{ID: m.Member, Status: m.Status, Error: m.Error, Foreign: m.Foreign})
		shard.HasLeader = shard.HasLeader || r.showsLeader(m)
		c.Backup = cmp.Or(c.Backup, m.Status.GetBackup().Fault())
	}
	for _, x := range r.exchanges {
		c.Writers = append(c.Writers, x.observed())
	}
	return c
}

// showsLeader reports whether a member says that it leads. If only one member was asked, it is enough that it knows a leader.
func (r *clusterStats) showsLeader(m memberStats) bool {
	if r.askedOne && m.Status.GetLeaderId() != "" {
		return true
	}
	return m.Status.GetState() == "leader"
}

func printBackup(p *output.Printer, all []memberStats) {
	for _, m := range all {
		if backup := m.Status.GetBackup(); backup != nil {
			p.Line("backup: %s", backup.Summary())
		}
	}
}

func collectStats(ctx context.Context, c *client.Client, only string) []memberStats {
	var all []memberStats
	for _, shard := range c.Map().Shards {
		for _, m := range shard.Members {
			if only != "" && m.ID != only {
				continue
			}
			all = append(all, statsOf(ctx, c, shard.Name, m))
		}
	}
	noteForeignMembers(all)
	return all
}

// spellStats replaces the symbols that members have reported by long names.
func spellStats(ctx context.Context, c *client.Client, file *client.Map, all []memberStats) {
	var streams []string
	for _, m := range all {
		streams = append(streams, m.Status.GetInstruments()...)
		for _, st := range m.Instruments {
			streams = append(streams, st.Instrument)
		}
	}
	names := longNames(ctx, c, file, streams)
	for _, m := range all {
		if m.Status != nil {
			m.Status.Instruments = names.All(m.Status.Instruments)
		}
		for _, st := range m.Instruments {
			st.Instrument = names.Of(st.Instrument)
		}
		if in := m.Moves.GetArriving(); in != nil {
			in.Streams = names.All(in.Streams)
		}
		if out := m.Moves.GetLeaving(); out != nil {
			out.Streams = names.All(out.Streams)
		}
	}
}

// noteForeignMembers adds the members that a leader of this history has found to be of another Raft group.
func noteForeignMembers(all []memberStats) {
	for _, leader := range all {
		for _, peer := range leader.Status.GetMembers() {
			i := slices.IndexFunc(all, func(m memberStats) bool { return m.Shard == leader.Shard && m.Member == peer.Id })
			if i >= 0 && leader.Foreign == "" && peer.IsForeign() {
				all[i].Foreign = peer.Problem
			}
		}
	}
}

func statsOf(ctx context.Context, c *client.Client, shard string, m client.Member) memberStats {
	out := memberStats{Shard: shard, Member: m.ID, Address: m.Address}
	st, err := c.Status(ctx, shard, m.ID)
	if err != nil {
		out.Error = err.Error()
		return out
	}
	out.Status = st
	held, err := c.Instruments(ctx, shard, client.Replica{Member: m.ID})
	if err != nil {
		out.Error = err.Error()
		if errors.Is(err, lineage.ErrForeign) {
			out.Foreign = rpcerr.FromError(err).Message
		}
		return out
	}
	out.Instruments = slices.DeleteFunc(held.Instruments, (*storagepb.InstrumentStats).GetReleased)
	if st.MovesIndex != 0 && st.LeaderId == m.ID {
		asking, cancel := context.WithTimeout(ctx, holdingsWait)
		defer cancel()
		out.Moves, _ = client.CallMoves(asking, c, shard, storagepb.MovesClient.Status, new(storagepb.MoveStatusRequest)) // a leader without a quorum does not answer
	}
	return out
}

func printHistory(p *output.Printer, name lineage.Name, all []memberStats) {
	if name != "" {
		p.Line("\nhistory %s", name.ID())
	}
	for _, m := range all {
		if m.Foreign != "" {
			p.Line("%s %s: %s", p.Bad("FOREIGN"), m.Member, m.Foreign)
		}
	}
}

// printMoves prints a line for each move that is under way.
func printMoves(p *output.Printer, all []memberStats) {
	for _, m := range all {
		if in := m.Moves.GetArriving(); in != nil {
			p.Line("moving from %s to %s: %s; %s of %s records are copied, at up to %s a second", in.Peer.GetShard(), m.Shard, move.Names(in.Streams),
				output.Count(m.Moves.Records-m.Moves.Lacking), output.Count(m.Moves.Records), output.Bytes(in.BytesPerSecond))
			if m.Moves.Problem != "" {
				p.Line("it waits, because %s", m.Moves.Problem)
			}
		}
		out := m.Moves.GetLeaving()
		if out != nil && !slices.ContainsFunc(all, func(o memberStats) bool { return o.Moves.GetArriving().GetId() == out.Id }) {
			p.Line("moving from %s to %s: %s; %s", m.Shard, out.Peer.GetShard(), move.Names(out.Streams), p.Bad("the target does not report it"))
		}
	}
}

func printStats(p *output.Printer, all []memberStats) {
	var members, held [][]string
	for _, m := range all {
		if m.Status == nil {
			members = append(members, []string{m.Shard, m.Member, m.Address, p.Bad("down"), "", "", "", "", ""})
			continue
		}
		st := m.Status
		members = append(members, []string{
			m.Shard, m.Member, m.Address, stateOf(p, st), output.Count(st.Term),
			output.Count(st.AppliedIndex), output.Count(st.LastIndex), output.Bytes(st.DiskFreeBytes), ago(st, st.ScrubbedUnixNanos),
		})
		for _, i := range m.Instruments {
			held = append(held, []string{
				i.Instrument, m.Member, output.Count(i.TrimmedSeq + 1), output.Count(i.LastSeq), output.Count(i.MemtableRecords),
				output.Count(i.TableRecords), fmt.Sprint(i.Tables), replicas.EpochName(i.Epoch), fmt.Sprintf("%08x", i.Chain),
			})
		}
	}
	p.Table([]string{"shard", "member", "address", "state", "term", "applied", "log", "free", "scrubbed"}, members)
	printHealing(p, all)
	slices.SortStableFunc(held, func(a, b []string) int { return strings.Compare(a[0], b[0]) })
	p.Line("")
	p.Table([]string{"instrument", "member", "first", "last", "in memory", "in tables", "tables", "epoch", "chain"}, held)
}

// ago says how long ago something happened on a member, by the member's clock.
func ago(st *storagepb.StatusResponse, unixNanos int64) string {
	if unixNanos == 0 {
		return "-"
	}
	return time.Duration(max(st.ClockUnixNanos-unixNanos, 0)).Round(time.Second).String() + " ago"
}

// printHealing prints the members' damage, doubt and repairs, and what to do about a shard that waits because of them.
func printHealing(p *output.Printer, all []memberStats) {
	var waiting []string
	for _, m := range all {
		st := m.Status
		for _, a := range [][2]string{{"DAMAGED", st.GetDamage()}, {"IN DOUBT", st.GetDoubt()}, {"REPAIRING", st.GetRepair()}} {
			if a[1] != "" {
				p.Line("%s %s: %s", p.Bad(a[0]), m.Member, a[1])
			}
		}
		if st.GetRepaired() != "" {
			p.Line("%s was repaired %s: %s", m.Member, ago(st, st.RepairedUnixNanos), st.Repaired)
		}
		led := slices.ContainsFunc(all, func(o memberStats) bool { return o.Shard == m.Shard && o.Status.GetLeaderId() != "" })
		if st.Unsound() != "" && !led {
			waiting = append(waiting, m.Shard)
		}
	}
	for _, shard := range slices.Compact(waiting) {
		p.Line("shard %s waits for a leader: start its other members. If one is gone for good, stop the rest and run countinghouse recover", shard)
	}
}

// stateOf prints a member's state, any damage, and the progress of an incoming snapshot.
func stateOf(p *output.Printer, st *storagepb.StatusResponse) string {
	if x := st.Receiving; x != nil && x.TotalBytes > 0 {
		return fmt.Sprintf("%s, snapshot %d %% of %s", st.State, 100*x.DoneBytes/x.TotalBytes, output.Bytes(x.TotalBytes))
	}
	if st.Damage != "" {
		return st.State + ", " + p.Bad("DAMAGED")
	}
	return st.State
}
