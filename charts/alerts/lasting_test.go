package alerts

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/promql/promqltest"
	"github.com/prometheus/prometheus/rules"
)

// The series of healthy parts.
const (
	exporter = `countinghouse_exporter_exported_global_seq{pod="h"} 5; `
	writer   = `countinghouse_writer_ready{pod="w-0"} 1; countinghouse_writer_published_records{pod="w-0"} 5; `
	exchange = `countinghouse_exchange_started{pod="x-0"} 1; countinghouse_exchange_published_records{pod="x-0"} 5; `
	standby  = `countinghouse_exchange_started{pod="x-1"} 1; `
	leader   = `countinghouse_raft_leader{countinghouse_io_shard="s1",pod="s1-0"} 1; `
	operator = `countinghouse_operator_working{operator="o"} 1; countinghouse_shard_condition{operator="o",shard="s1",condition="Available"} 1; `
	// neighbour is a busier cluster in the same namespace.
	neighbour = `countinghouse_exporter_exported_global_seq{countinghouse_io_cluster="b",pod="b-h"} 900; up{countinghouse_io_cluster="b",pod="b-h"} 1; ` +
		`countinghouse_writer_ready{countinghouse_io_cluster="b",pod="b-w"} 1; countinghouse_writer_published_records{countinghouse_io_cluster="b",pod="b-w"} 900; ` +
		`countinghouse_exchange_started{countinghouse_io_cluster="b",pod="b-x"} 1; `
)

// Each case has the series of a healthy time, and then those of a fault, for longer than any rule looks back. The fault is
// mended, comes again, and at last the cluster is removed.
func TestAnAlertLastsAsLongAsItsCause(t *testing.T) {
	const (
		expiry    = `countinghouse_tls_certificate_expiry_timestamp_seconds `
		authority = `countinghouse_tls_authority_expiry_timestamp_seconds `
		degraded  = `countinghouse_shard_condition{operator="o",shard="s1",condition="Degraded"} `
		journal   = `countinghouse_journal_limit_bytes 9; countinghouse_journal_bytes `
	)
	for name, c := range map[string]struct{ healthy, faulty, want string }{
		"the writer's exporter is gone":     {writer + exporter, writer, "ExporterSilent"},
		"the exchange's exporter is gone":   {exchange + exporter, exchange, "ExporterSilent"},
		"the lake lags, and no writer runs": {exporter, exporter + `countinghouse_exporter_stored_global_seq{pod="h"} 6`, "HistoryLags"},
		"the writer is gone":                {operator + exporter + writer, operator + exporter, "WriterDown"},
		"the exchange is gone":              {operator + exporter + exchange, operator + exporter, "ExchangeSilent"},
		"the standby crashes":               {exporter + exchange + standby, exporter + exchange + `up{pod="x-1",container="exchange"} 0`, "ExchangeSilent"},
		"the operator is gone":              {leader + operator, leader, "OperatorSilent"},
		"a member is gone":                  {operator + degraded + "0", operator + degraded + "1", "ShardDegraded"},
		"all members crash":                 {leader, `up{countinghouse_io_shard="s1",pod="s1-0"} 0`, "MemberSilent ShardWithoutLeader"},
		"the journal is full":               {journal + "1", journal + "9; countinghouse_subscriber_lag_age_seconds 90", "DeliveryLags JournalFillsUp"},
		"a certificate has expired":         {expiry + "1e9", expiry + "1", "CertificateExpires"},
		"an authority has expired":          {authority + "1e9", authority + "1", "AuthorityExpires"},
	} {
		t.Run(name, func(t *testing.T) {
			after := watch(t)
			for i, phase := range []struct {
				steps        int
				series, want string
			}{{2, c.healthy, ""}, {2, c.faulty, c.want}, {4, c.faulty, c.want}, {1, c.healthy, ""}, {2, c.faulty, c.want}, {3, "", ""}} {
				if got := after(phase.steps, neighbour+phase.series); got != phase.want {
					t.Errorf("phase %d: %q, want %q", i, got, phase.want)
				}
			}
		})
	}
}

func TestAWantedChangeLeavesNoAlert(t *testing.T) {
	all := operator + exchange + exporter
	for name, c := range map[string]struct {
		before string
		steps  int
	}{
		"an upgrade adds the cluster's label": {labelled(all, ""), 2},
		"the standby is switched off":         {all + standby, 3},
	} {
		after := watch(t)
		after(1, c.before)
		if got := after(c.steps, all); got != "" {
			t.Errorf("%s: %s", name, got)
		}
	}
}

// watch returns a function that lets steps of ten hours pass with the same series. It returns the alerts that fire then.
// A series is a constant, or has three values for the last five minutes of each step.
func watch(t *testing.T) (after func(steps int, series string) string) {
	storage := promqltest.LoadedStorage(t, "")
	query := rules.EngineQueryFunc(promql.NewEngine(promql.EngineOpts{MaxSamples: 1_000_000, Timeout: time.Minute}), storage)
	var all []*rules.AlertingRule
	for _, r := range chartRules(t) {
		all = append(all, r.compile(t))
	}
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	store := func(series labels.Labels, at time.Time, value float64) {
		a := storage.Appender(t.Context())
		_, err := a.Append(0, series, at.UnixMilli(), value)
		must(err)
		must(a.Commit())
	}
	scrape := func(example string, now time.Time) {
		for text := range strings.SplitSeq(labelled(example, "a"), "; ") {
			series, values, err := parser.NewParser(parser.Options{}).ParseSeriesDesc(text)
			must(err)
			for i, ago := range []time.Duration{5 * time.Minute, time.Minute, 0} {
				store(series, now.Add(-ago), values[min(i, len(values)-1)].Value)
			}
		}
	}
	now := time.Unix(0, 0)
	return func(steps int, series string) string {
		for range steps {
			now = now.Add(10 * time.Hour)
			scrape(series, now)
			for _, r := range all {
				alerts, err := r.Eval(t.Context(), 0, now, query, nil, 0)
				must(err)
				for _, alert := range alerts {
					store(alert.Metric, now, alert.F)
				}
			}
		}
		var firing []string
		for _, r := range all {
			for _, alert := range r.ActiveAlerts() {
				if alert.State == rules.StateFiring {
					firing = append(firing, strings.TrimPrefix(r.Name(), "Countinghouse"))
				}
			}
		}
		slices.Sort(firing)
		return strings.Join(firing, " ")
	}
}

// labelled gives a cluster's label to each series that has none.
func labelled(example, cluster string) string {
	all := strings.Split(strings.TrimSuffix(example, "; "), "; ")
	for i, series := range all {
		name, values, _ := strings.Cut(series, " ")
		metric, own, _ := strings.Cut(strings.TrimSuffix(name, "}"), "{")
		if !strings.Contains(own, "countinghouse_io_cluster=") {
			all[i] = metric + "{" + strings.TrimPrefix(own+`,countinghouse_io_cluster="`+cluster+`"`, ",") + "} " + values
		}
	}
	return strings.Join(all, "; ")
}
