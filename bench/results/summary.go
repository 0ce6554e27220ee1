package results

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/bench/measure"
)

// A table summarizes one suite in docs/reference/performance.md.
type table struct {
	suite, title, about string
	rows                []row
}

// A row shows our figure in one case.
type row struct {
	label, inCase string
	system        string // ours; empty for the first
	beside        string // the system to compare with; empty for the best peer
}

var tables = []table{
	{LastingSuite, "The rate that lasts", "[Another engine](../clients/own-engine.md) publishes trades of 128 bytes from Go to three members, with TLS and 8,192 in flight. An exporter fills the lake and trims the\n" +
		"shards after 10 s, and a consumer follows in the engine's process, which the tables call the client. The engine waits while the consumer lags by 2 s, shards or\n" +
		"lake by 10 s, or trimming by 40 s. NATS JetStream has three servers with TLS that sync each write, and two consumers that look into no message.", nil},
	{PeerSuite, "The venue beside NATS", "A pair of exchanges with external subscribers, a shard of three members, an exporter, and TLS. NATS JetStream has three servers with TLS, and\n" +
		"syncs each write. Both first get 500,000 orders. Each case then lasts a minute: the top rate with 1,024 orders in flight, and a share of that of NATS,\n" +
		"offered whether or not earlier orders are answered. The time per commit is that of subscriber and members.\n\n" +
		"[Trader](../clients/go.md) sends [batches](../clients/orders.md): SubmitAll takes up to 256 waiting orders, and Submit has a goroutine for each.", nil},
	{AloneSuite, "The storage alone", "[Another engine](../clients/own-engine.md) publishes trades of 128 bytes to three members, with TLS and 8,192 in flight, for a minute. Nothing reads or trims them. The Writer is the Go package, and the sidecar takes gRPC.", nil},
	{ClustersSuite, "Several clusters", "Each [engine](../operating/engines.md) has a cluster of one member, and publishes one trade in each transaction. For the rate, a proxy limits each member to\n" +
		"200 kB/s each way, as a stand-in for a machine of its own: only the ratios mean something. The time runs until the lakes and a consumer of the common feed\n" +
		"have all trades, and one query has counted them. The feed's processor time is for stored trades, without that limit, against one cluster's own feed.", nil},
	{SteadySuite, "As deployed", "The venue of the comparison with NATS, as of v0.4. Orders are sent at a fixed rate, whether or not earlier ones are answered.", nil},
	{SitesSuite, "A second site", "Two such venues, 50 ms apart. Both share the machine, so the replica takes processors and disk from the site that trades.", nil},
	{PathSuite, "The whole path", "From a client to the disks, with real processes, three members a shard and default settings. An order is **durable** once the\n" +
		"[journal](journal.md) has it, and **stored** once its instrument's shard has it too.", nil},
	{"handoff", "Handoff", "One record into the outbox. It survives the process, but is not durable.", []row{
		{label: "Publish, while nobody reads", inCase: "publish, 1 producer, reader idle", beside: "copy to mapped memory (floor)"},
		{label: "Publish, while a reader keeps up", inCase: "publish, 1 producer, reader keeping up"},
		{label: "Seen by a polling process", inCase: "to another process, one each 20µs: time until seen, p50", beside: "Unix socket, polled"},
	}},
	{"orders", "Orders", "From order to answer, over 1–5 s; not durable.", []row{
		{label: "In process, 3 instruments", inCase: "in process, 3 instruments, as fast as they are answered", beside: "matching alone (floor)"},
		{label: "In process, 300 instruments", inCase: "in process, 300 instruments, as fast as they are answered", beside: "matching alone (floor)"},
		{label: "In process, at 500,000/s", inCase: "in process, 3 instruments, 500k orders/s: latency, p50", beside: "nothing (floor)"},
		{label: "gRPC calls, at 1,000/s", inCase: "gRPC, a call each, 1k/s: latency, p50", beside: "empty answer (floor)"},
		{label: "gRPC session, 256 in flight", inCase: "gRPC, one session, 256 unanswered", beside: "empty answer (floor)"},
	}},
	{"ingest", "Ingest", "**Durable** on two of three members, over gRPC, with 8 batches in flight, 2 s each.", []row{
		{label: "Batches of 1", inCase: "batch 1, 8 in flight, 1 shard"},
		{label: "Batches of 100", inCase: "batch 100, 8 in flight, 1 shard"},
		{label: "Batches of 1,000", inCase: "batch 1000, 8 in flight, 1 shard"},
		{label: "The same on four shards", inCase: "batch 1000, 8 in flight, 4 shards"},
	}},
	{"reads", "Reads", "In the storage node's process, among 4 million records.", []row{
		{label: "By order id", inCase: "by order id"},
		{label: "Ranges of 1,000", inCase: "ranges of 1000 records"},
	}},
	{"recovery", "Recovery", "One storage node, from the start of its process after kill -9. A start replays the log but does not read the tables' records,\n" +
		"so it can be faster than reading all that is stored.", []row{
		{label: "1 GB stored", inCase: "restart after kill -9 with 1 GB", beside: "floor: sequential read"},
		{label: "200 MB only in the log", inCase: "replay of the log: restart after kill -9 with 200 MB in no table", beside: "floor: sequential read"},
	}},
	{"lake", "Lake", "In processor time.", []row{
		{label: "Export", inCase: "export of 2.95M records", beside: "one Parquet file (floor)"},
		{label: "Minute bars of 10 million trades", inCase: "minute bars of 10M trades"},
	}},
}

// The lines between which Summarize writes.
const (
	summaryBegin = "<!-- Generated by make generate from bench/results/*.json, down to the next comment. -->\n"
	summaryEnd   = "<!-- End of the generated tables. -->\n"
)

// Summarize replaces the generated part of docs/reference/performance.md with a table for each suite. It fails if the page lacks
// the two comments around that part, or the reports lack a figure of a part, or a suite other than those of a deployed venue.
func Summarize(page string, reports []measure.Report) (string, error) {
	before, rest, _ := strings.Cut(page, summaryBegin)
	_, after, found := strings.Cut(rest, summaryEnd)
	if !found {
		return "", fmt.Errorf("the page needs the lines %q and %q", summaryBegin, summaryEnd)
	}
	var b strings.Builder
	for _, t := range tables {
		i := slices.IndexFunc(reports, func(r measure.Report) bool { return r.Suite == t.suite })
		if i < 0 && slices.Contains([]string{LastingSuite, PeerSuite, AloneSuite, ClustersSuite, SteadySuite, SitesSuite}, t.suite) {
			continue
		}
		if i < 0 {
			return "", fmt.Errorf("the suite %s was not run", t.suite)
		}
		fmt.Fprintf(&b, "\n## %s\n\n%s\n\n", t.title, t.about)
		switch t.suite {
		case PeerSuite:
			writePeer(&b, &reports[i])
		case LastingSuite:
			writeLasting(&b, &reports[i])
		case AloneSuite:
			writeAlone(&b, &reports[i])
		case ClustersSuite:
			writeClusters(&b, &reports[i])
		case SteadySuite:
			writeSteady(&b, &reports[i])
		case SitesSuite:
			writeSites(&b, &reports[i])
		case PathSuite:
			writePath(&b, &reports[i])
		default:
			if err := t.write(&b, &reports[i]); err != nil {
				return "", fmt.Errorf("%s: %w", t.suite, err)
			}
		}
	}
	return before + summaryBegin + b.String() + "\n" + summaryEnd + after, nil
}

func (t *table) write(b *strings.Builder, report *measure.Report) error {
	timed := slices.ContainsFunc(t.rows, func(r row) bool {
		ours, _ := r.pick(report.Points)
		return ours != nil && ours.Latency != nil
	})
	if timed {
		b.WriteString("| | Median | Compared with | Our latency: p50, p99, max |\n|---|---|---|---|\n")
	} else {
		b.WriteString("| | Median | Compared with |\n|---|---|---|\n")
	}
	for _, r := range t.rows {
		ours, other := r.pick(report.Points)
		if ours == nil || other == nil {
			return fmt.Errorf("the case %q lacks our figure or the one beside it", r.inCase)
		}
		fmt.Fprintf(b, "| %s | %s | %s: %s |", r.label, figure(ours), other.System, figure(other))
		if l := ours.Latency; l != nil {
			fmt.Fprintf(b, " %s, %s, %s |", measure.Span(l.P50), measure.Span(l.P99), measure.Span(l.Max))
		} else if timed {
			b.WriteString(" |")
		}
		b.WriteString("\n")
	}
	fmt.Fprintf(b, "\nFrom `make bench BENCH_ARGS=%s`: [machine, date and all cases](../../bench/RESULTS.md#%[1]s).\n", t.suite)
	return nil
}

// pick returns the row's two figures, nil for one that is missing.
func (r *row) pick(points []measure.Point) (ours, other *measure.Point) {
	for i := range points {
		switch p := &points[i]; {
		case p.Case != r.inCase:
		case p.System == r.system || r.system == "" && p.Ours:
			ours = cmp.Or(ours, p)
		case p.System == r.beside:
			other = p
		case r.beside == "" && isPeer(p) && (other == nil || p.LowerIsBetter == (p.Value < other.Value)):
			other = p
		}
	}
	return ours, other
}

func isPeer(p *measure.Point) bool {
	return !p.Ours && !strings.Contains(p.System, "floor") && !strings.Contains(p.System, "(part)") && !strings.HasPrefix(p.System, "countinghouse")
}

func figure(p *measure.Point) string {
	if per, is := strings.CutPrefix(p.Unit, "ns"); is {
		return measure.Span(int64(math.Round(p.Value))) + per
	}
	return measure.Number(p.Value) + " " + p.Unit
}
