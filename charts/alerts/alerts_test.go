// Package alerts lets Prometheus evaluate the alerts of the chart on made-up metrics. It is a module of its own, so that
// nothing else needs Prometheus.
package alerts

import (
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/promql/promqltest"
	"github.com/prometheus/prometheus/rules"
	"go.yaml.in/yaml/v3"
)

// every is how often metrics are scraped and rules evaluated, span how long an example lasts.
const (
	every = 15 * time.Second
	span  = 3 * time.Hour
)

// examples gives, for each alert, series that must fire it and series that must not. A value is a constant, or a series in the
// notation of Prometheus' own tests. The summary must contain says.
var examples = map[string]struct{ bad, good, says string }{
	"CountinghouseShardWithoutLeader": {
		`countinghouse_raft_leader{countinghouse_io_shard="s1",pod="s1-0"} 0; countinghouse_raft_leader{countinghouse_io_shard="s1",pod="s1-1"} 0; countinghouse_raft_leader{countinghouse_io_shard="s2",pod="s2-0"} 1`,
		`countinghouse_raft_leader{countinghouse_io_shard="s1",pod="s1-0"} 0; countinghouse_raft_leader{countinghouse_io_shard="s1",pod="s1-1"} 1`,
		"Shard s1 has no leader",
	},
	"CountinghouseShardUnavailable": {
		`countinghouse_shard_condition{namespace="a",shard="s1",condition="Available"} 0; countinghouse_shard_condition{namespace="b",shard="s1",condition="Hibernated"} 1`,
		`countinghouse_shard_condition{shard="s1",condition="Available"} 0; countinghouse_shard_condition{shard="s1",condition="Hibernated"} 1`,
		"Shard s1 in a takes",
	},
	"CountinghouseShardDegraded": {
		`countinghouse_shard_condition{shard="s1",condition="Degraded"} 1`,
		`countinghouse_shard_condition{shard="s1",condition="Degraded"} 0x700 1x20`, "member of shard s1",
	},
	"CountinghouseMemberSilent": {
		`up{countinghouse_io_shard="s1",pod="s1-2"} 0`,
		`up{countinghouse_io_shard="s1",pod="s1-2"} 1x700 0x20; up{pod="other"} 0`, "Member s1-2",
	},
	"CountinghouseExporterSilent": {
		`countinghouse_writer_published_records 5`,
		`countinghouse_writer_published_records 5; countinghouse_exporter_exported_global_seq{pod="old"} 5x500; countinghouse_exporter_exported_global_seq{pod="new"} _x500 5x220`, "runs in trading/a",
	},
	"CountinghouseClusterAbsent": {
		`countinghouse_feed_cluster_up{name="spot",pod="f-0"} 0; countinghouse_feed_cluster_up{name="spot",pod="f-1"} 1; countinghouse_feed_cluster_up{name="futures"} 1`,
		`countinghouse_feed_cluster_up{name="spot"} 1x716 0x4`, "without cluster spot",
	},
	"CountinghouseFeedSilent": {
		`countinghouse_feed_cluster_up{name="spot"} 1x500 _x220`,
		`countinghouse_feed_cluster_up{name="ended"} 1x500 _x220; up{container="feed"} 1`, "runs for trading/a",
	},
	"CountinghouseQueriesFail": {`countinghouse_sql_failing{pod="q"} 1`, `countinghouse_sql_failing 0x716 1x4`, "server q cannot read"},
	"CountinghouseQueriesUnserved": {
		`up{container="sql"} 1x500 0x220`,
		`countinghouse_sql_files_bytes{pod="old"} 1x500 _x220; countinghouse_sql_files_bytes{pod="new"} _x500 1x220`, "runs for trading/a",
	},
	"CountinghouseClusterLeftBehind": {`countinghouse_operator_cluster_left_behind 1`, `countinghouse_operator_cluster_left_behind _x716 1x4`, "Cluster a in trading"},
	"CountinghouseDiskFillsUp": {
		`countinghouse_raft_disk_free_bytes{pod="s1-0"} 9347483648-10000000x720`,
		`countinghouse_raft_disk_free_bytes{pod="large"} 90000000000-10000000x720; countinghouse_raft_disk_free_bytes{pod="idle"} 200000000`, "s1-0 has 2GiB left",
	},
	"CountinghousePresentFails":  {`countinghouse_exporter_present_failures_total{pod="h"} 0+1x720`, `countinghouse_exporter_present_failures_total 0x700 1x20`, "exporter h"},
	"CountinghouseLakeLacksRoom": {`countinghouse_exporter_upkeep_waits_for_room{pod="h"} 1`, `countinghouse_exporter_upkeep_waits_for_room 0x700 1x20`, "h has too little room"},
	"CountinghouseLakeFillsUp": {
		`countinghouse_exporter_disk_free_bytes{pod="h"} 9347483648-10000000x720`, `countinghouse_exporter_disk_free_bytes 90000000000-10000000x720`, "h has 2GiB left",
	},
	// The good certificates last an hour, and are about to be renewed.
	"CountinghouseCertificateExpires": {
		`countinghouse_tls_certificate_expiry_timestamp_seconds{pod="x-0"} 86400; countinghouse_tls_certificate_lifetime_seconds{pod="x-0"} 2592000`,
		`countinghouse_tls_certificate_expiry_timestamp_seconds 12000; countinghouse_tls_certificate_lifetime_seconds 3600`, "x-0 is valid only until 1970-01-02",
	},
	"CountinghouseAuthorityExpires": {
		`countinghouse_tls_authority_expiry_timestamp_seconds{pod="x-0"} 864000; countinghouse_tls_certificate_lifetime_seconds{pod="x-0"} 2592000`,
		`countinghouse_tls_authority_expiry_timestamp_seconds 15600; countinghouse_tls_certificate_lifetime_seconds 3600`, "until 1970-01-11",
	},
	"CountinghouseCertificateUnusable": {
		`countinghouse_tls_files_unusable{pod="x-0"} 1`,
		`countinghouse_tls_files_unusable 0x715 1x5`, "files of x-0",
	},
	"CountinghouseShardStalled": {
		`countinghouse_shard_condition{shard="s1",condition="Stalled"} 1`, `countinghouse_shard_condition{shard="s1",condition="Stalled"} 0`, "Shard s1 in trading",
	},
	"CountinghouseQuorumOnOneNode": {
		`countinghouse_shard_condition{shard="s1",condition="QuorumOnOneNode"} 1`, `countinghouse_shard_condition{shard="s1",condition="QuorumOnOneNode"} 0x700 1x20`, "node holds a quorum of shard s1",
	},
	"CountinghouseQuorumInOneZone": {
		`countinghouse_shard_condition{shard="s1",condition="QuorumInOneZone"} 1`, `countinghouse_shard_condition{shard="s1",condition="QuorumOnOneNode"} 1`, "zone holds a quorum of shard s1",
	},
	"CountinghouseExchangesOnOneNode": {
		`countinghouse_operator_exchange_shares_node{exchange="x-0"} 1; countinghouse_operator_exchange_shares_node{exchange="x-1"} 1`,
		`countinghouse_operator_exchange_shares_node{exchange="x-0"} 0`, "exchange x in trading runs on the same node",
	},
	"CountinghouseExchangeUnreachable": {
		`countinghouse_operator_exchange_unreachable{exchange="x-0"} 1`, `countinghouse_operator_exchange_unreachable{exchange="x-0"} 0x718 1x2`, "exchange x-0 in trading",
	},
	"CountinghouseOperatorSilent": {
		// Of two releases, one has lost its operator.
		`countinghouse_shard_condition{namespace="a",operator="x",condition="Available"} 1x500 _x220; countinghouse_operator_working{operator="x"} 1x500 _x220; ` +
			`countinghouse_shard_condition{namespace="b",operator="y",condition="Available"} 1; countinghouse_operator_working{operator="y"} 1`,
		// Another operator has taken over namespace a, and the last shard of b was deleted.
		`countinghouse_shard_condition{namespace="a",operator="x",condition="Available"} 1x500 _x220; countinghouse_shard_condition{namespace="a",operator="y",condition="Available"} 0; ` +
			`countinghouse_shard_condition{namespace="b",operator="y",condition="Available"} 1x500 _x220; countinghouse_operator_working{operator="y"} 1`,
		"No operator manages the shards in a,",
	},
	"CountinghouseReplicaBehind": {
		`countinghouse_site_lag_seconds{pod="x-0"} 90`, `countinghouse_site_lag_seconds{pod="x-0"} 0.4`, "replica in trading/a is 1m 30s behind",
	},
	"CountinghouseOtherSiteSilent": {
		`countinghouse_site_silence_seconds{pod="x-0"} 90; countinghouse_site_silence_seconds{pod="x-1"} 90`,
		`countinghouse_site_silence_seconds{pod="x-0"} 90; countinghouse_site_silence_seconds{pod="x-1"} 1`, "in trading/a do not reach",
	},
	"CountinghouseBothSitesTrade": {
		`countinghouse_site_both_trade{pod="x-0"} 1`, `countinghouse_site_both_trade{pod="x-0"} 0x719 1`, "in trading/a trades at the other site too",
	},
	"CountinghouseMemberInDoubt": {`countinghouse_replica_in_doubt{pod="s1-0"} 1`, `countinghouse_replica_in_doubt 0x710 1x10`, "Member s1-0"},
	"CountinghouseRepeatedRepairs": {
		`countinghouse_replica_repairs_total{pod="s1-0",what="table"} 0x600 2x120; countinghouse_replica_repairs_total{pod="s1-0",what="log"} 0x600 2x120`,
		`countinghouse_replica_repairs_total 0x600 2x120`, "Member s1-0",
	},
	"CountinghouseScrubOverdue": {
		`countinghouse_replica_scrub_completed_timestamp_seconds{pod="s1-0"} 0; process_start_time_seconds{pod="s1-0"} -200000`,
		`countinghouse_replica_scrub_completed_timestamp_seconds{pod="new"} 0; process_start_time_seconds{pod="new"} 1; ` +
			`countinghouse_replica_scrub_completed_timestamp_seconds{pod="old"} 1; process_start_time_seconds{pod="old"} -200000; process_start_time_seconds{pod="exchange"} -200000`,
		"Member s1-0",
	},
	"CountinghouseMemberDamaged": {`countinghouse_store_failed{pod="s1-0"} 1`, `countinghouse_raft_damaged 0; countinghouse_store_failed 0; countinghouse_wal_failed 0`, "Member s1-0"},
	"CountinghouseCorruptReads":  {`countinghouse_store_corrupt_reads_total{pod="s1-0"} 0x700 1x20`, `countinghouse_store_corrupt_reads_total 3`, "Member s1-0"},
	"CountinghouseIndexFails":    {`countinghouse_store_index_building{pod="s1-0"} 1`, `countinghouse_store_index_building 0x700 1x20`, "Member s1-0"},
	"CountinghouseDiskFull":      {`countinghouse_raft_disk_full{pod="s1-0"} 1`, `countinghouse_raft_disk_full 0`, "Member s1-0"},
	"CountinghouseMemberLags": {
		`countinghouse_raft_member_lag_entries{countinghouse_io_shard="s1",member="s1-2"} 1234567`, `countinghouse_raft_member_lag_entries{member="s1-2"} 9000`, "Member s1-2 of shard s1 lacks 1.235M log",
	},
	"CountinghouseSlowDisk":           {`countinghouse_replica_slow_disk_writes_total{pod="s1-0"} 0+1x720`, `countinghouse_replica_slow_disk_writes_total 0x700 2x20`, "disk of s1-0"},
	"CountinghouseMemberRestartsRaft": {`countinghouse_replica_raft_restarts_total{pod="s1-0"} 0x600 5x120`, `countinghouse_replica_raft_restarts_total 0x600 1x120`, "Member s1-0"},
	"CountinghouseCallsRefused":       {`countinghouse_node_append_streams_refused_total{pod="s1-0"} 0x700 1x20`, `countinghouse_node_connections_refused_total 7`, "Member s1-0"},
	"CountinghouseExchangeSilent":     {`countinghouse_exchange_started{pod="x-0"} 1x500 _x220`, `countinghouse_exchange_started{pod="x-0"} 0`, "exchange x-0"},
	"CountinghouseExchangeNotStarted": {`countinghouse_exchange_started{pod="x-0"} 0`, `countinghouse_exchange_started{pod="x-0"} 1`, "exchange x-0"},
	"CountinghouseDeliveryLags":       {`countinghouse_subscriber_lag_age_seconds{shard="s1"} 12.3456789`, `countinghouse_subscriber_lag_age_seconds{shard="s1"} 9`, "shard s1 have waited 12.35s"},
	"CountinghouseJournalFillsUp": {
		`countinghouse_journal_bytes{pod="x-0"} 0+15x720; countinghouse_journal_limit_bytes{pod="x-0"} 11430; countinghouse_subscriber_lag_age_seconds{shard="s2"} 90`,
		`countinghouse_journal_bytes{pod="x-0"} 0+15x720; countinghouse_journal_limit_bytes{pod="x-0"} 11430; countinghouse_subscriber_lag_age_seconds{shard="s2"} 0`,
		"x-0 will be full in 10m",
	},
	"CountinghouseNoJournal": {`countinghouse_journal_open{pod="x-0"} 0`, `countinghouse_journal_open 1`, "exchange x-0"},
	"CountinghouseOutboxFillsUp": {
		`countinghouse_exchange_outbox_free_records{pod="x-0"} 100; countinghouse_exchange_outbox_used_bytes{pod="x-0"} 51200`,
		`countinghouse_exchange_outbox_free_records{pod="x-0"} 100; countinghouse_exchange_outbox_used_bytes{pod="x-0"} 12800`, "outbox of x-0",
	},
	"CountinghouseOrdersRefused":      {`countinghouse_exchange_backlog_refused_total{pod="x-0"} 0x710 1x10`, `countinghouse_exchange_backlog_refused_total 5`, "exchange x-0"},
	"CountinghouseRecordsDropped":     {`countinghouse_exchange_dropped_records_total{pod="x-0"} 1`, `countinghouse_exchange_dropped_records_total 0`, "exchange x-0"},
	"CountinghouseTakeoverWaits":      {`countinghouse_pair_missing_records{pod="x-1"} 12`, `countinghouse_pair_missing_records 0`, "lose 12 records"},
	"CountinghouseStandbyStale":       {`countinghouse_standby_silence_seconds{pod="x-1"} 90`, `countinghouse_standby_silence_seconds 2`, "standby x-1"},
	"CountinghouseNoStandby":          {`countinghouse_pair_standby_ready{pod="x-0"} 0; countinghouse_pair_active{pod="x-0"} 1`, `countinghouse_pair_standby_ready{pod="x-0"} 0; countinghouse_pair_active{pod="x-0"} 0`, "from x-0"},
	"CountinghouseCheckpointOld":      {`countinghouse_exchange_unsaved_records{pod="x-0"} 12345678`, `countinghouse_exchange_unsaved_records 9e6`, "replay 12.35M records"},
	"CountinghouseClockWrong":         {`countinghouse_exchange_clock_offset_seconds{pod="x-0"} -3600`, `countinghouse_exchange_clock_offset_seconds 0.001`, "time of x-0"},
	"CountinghouseCheckpointFalse":    {`countinghouse_exchange_checkpoint_mismatches_total{pod="x-0"} 1`, `countinghouse_exchange_checkpoint_mismatches_total 0`, "accounts of x-0"},
	"CountinghouseShardForeign":       {`countinghouse_subscriber_state{shard="s1",state="foreign"} 1`, `countinghouse_subscriber_state{shard="s1",state="running"} 1`, "Shard s1 belongs to another history"},
	"CountinghouseDeliveryStopped":    {`countinghouse_subscriber_state{shard="s1",state="fenced"} 1`, `countinghouse_subscriber_state{shard="s1",state="fenced"} 0; countinghouse_subscriber_state{shard="s1",state="sending"} 1`, "shard s1 has stopped for good (fenced)"},
	"CountinghouseInstrumentsIgnored": {`countinghouse_shards_ignored_instruments{pod="x-0"} 2`, `countinghouse_shards_ignored_instruments 0`, "2 instruments"},
	"CountinghouseTermsFaulty":        {`countinghouse_exchange_instrument_file_faulty{pod="x-0"} 1`, `countinghouse_exchange_instrument_file_faulty 0`, "x-0 cannot use"},
	"CountinghouseDayNotSettled":      {`countinghouse_exchange_settlement_missed{pod="x-0"} 1`, `countinghouse_exchange_settlement_missed 0`, "x-0 has begun"},
	"CountinghouseWriterDown":         {`countinghouse_writer_ready{pod="w-0"} 1x500 _x220`, `countinghouse_writer_ready{pod="w-0"} 0x500 1x220`, "writer w-0"},
	"CountinghouseWriterRefuses":      {`countinghouse_writer_refused_total{pod="w-0"} 0x710 1x10`, `countinghouse_writer_refused_total 5`, "writer w-0"},
	"CountinghouseHistoryLags": {
		`countinghouse_exporter_exported_global_seq 500; countinghouse_exchange_published_records{pod="x-0"} 0+100x720`,
		`countinghouse_exporter_exported_global_seq 0+100x720; countinghouse_exchange_published_records{pod="x-0"} 0+100x720; countinghouse_exchange_published_records{pod="x-1"} 5`, "lake in trading",
	},
	"CountinghouseExportsFail":   {`countinghouse_exporter_failures_total{pod="h-0"} 0+1x720`, `countinghouse_exporter_failures_total 0x700 2x20`, "exporter h-0"},
	"CountinghouseLakeDamaged":   {`countinghouse_exporter_damaged_files 3`, `countinghouse_exporter_damaged_files 0`, "lake in trading/a has 3 files"},
	"CountinghouseRecordsStay":   {`countinghouse_exporter_last_trim_timestamp_seconds 100`, `countinghouse_exporter_last_trim_timestamp_seconds 10000`, "for 2h 58m 20s"},
	"CountinghouseRecordMissing": {`countinghouse_exporter_missing_seconds 312.34`, `countinghouse_exporter_missing_seconds 100`, "for 5m 12s"},
	"CountinghouseOperatorFails": {
		`controller_runtime_reconcile_errors_total{controller="instrumentshard"} 0+1x720`, `controller_runtime_reconcile_errors_total{controller="other"} 0+1x720`, "operator",
	},
}

type rule struct {
	Alert, Expr         string
	For                 time.Duration
	Labels, Annotations map[string]string
}

func (r *rule) compile(t *testing.T) *rules.AlertingRule {
	t.Helper()
	expr, err := parser.NewParser(parser.Options{}).ParseExpr(r.Expr)
	if err != nil {
		t.Fatal(err)
	}
	return rules.NewAlertingRule(r.Alert, expr, r.For, 0, labels.FromMap(r.Labels), labels.FromMap(r.Annotations), labels.EmptyLabels(), "", true, slog.New(slog.DiscardHandler))
}

func chartRules(t *testing.T) (all []rule) {
	t.Helper()
	text, err := os.ReadFile("../countinghouse/files/alerts.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var file struct{ Groups []struct{ Rules []rule } }
	if err := yaml.Unmarshal(text, &file); err != nil {
		t.Fatal(err)
	}
	for _, g := range file.Groups {
		all = append(all, g.Rules...)
	}
	return all
}

// An operator that runs but can not store a status is as bad as none.
func TestAnOutdatedStatusRaisesAnAlert(t *testing.T) {
	all := chartRules(t)
	silent := all[slices.IndexFunc(all, func(r rule) bool { return r.Alert == "CountinghouseOperatorSilent" })]
	said := raised(t, &silent, `countinghouse_shard_condition{operator="x",shard="s1",condition="Outdated"} 1; `+
		`countinghouse_shard_condition{operator="x",shard="s2",condition="Outdated"} 1; countinghouse_operator_working{operator="x"} 1`)
	if len(said) != 1 {
		t.Errorf("raised %q, want one for the namespace", said)
	}
}

func TestAWritersUnconfirmedJumpRaisesAnAlert(t *testing.T) {
	all := chartRules(t)
	wrong := all[slices.IndexFunc(all, func(r rule) bool { return r.Alert == "CountinghouseClockWrong" })]
	said := raised(t, &wrong, `countinghouse_writer_clock_jump_seconds{pod="w-0"} 3600; countinghouse_writer_clock_jump_seconds{pod="w-1"} 0`)
	if len(said) != 1 {
		t.Errorf("raised %q, want one for w-0", said)
	}
}

func TestAWritersFaultyInstrumentRaisesAnAlert(t *testing.T) {
	all := chartRules(t)
	faulty := all[slices.IndexFunc(all, func(r rule) bool { return r.Alert == "CountinghouseTermsFaulty" })]
	said := raised(t, &faulty, `countinghouse_writer_faulty_instruments{pod="w-0"} 2; countinghouse_writer_faulty_instruments{pod="w-1"} 0`)
	if len(said) != 1 {
		t.Errorf("raised %q, want one for w-0", said)
	}
}

func TestOnlyDamageThatLastsRaisesAnAlert(t *testing.T) {
	all := chartRules(t)
	damaged := all[slices.IndexFunc(all, func(r rule) bool { return r.Alert == "CountinghouseMemberDamaged" })]
	for series, want := range map[string]int{"0x690 1x30": 1, "0x715 1x5": 0, "_x715 1x5": 0} {
		if said := raised(t, &damaged, "countinghouse_raft_damaged "+series); len(said) != want {
			t.Errorf("%s raised %q", series, said)
		}
	}
}

func TestAlerts(t *testing.T) {
	seen := 0
	for _, r := range chartRules(t) {
		example, ok := examples[r.Alert]
		if !ok {
			t.Errorf("%s has no example", r.Alert)
			continue
		}
		seen++
		t.Run(r.Alert, func(t *testing.T) {
			// A healthy cluster in the same namespace must not hide the fault. An operator is for whole namespaces.
			healthy := strings.NewReplacer(`pod="`, `pod="b-`, `shard="`, `shard="b-`, `exchange="`, `exchange="b-`, `namespace="`, `namespace="b-`).Replace(example.good)
			if said := raised(t, &r, labelled(example.bad, "a")+"; "+labelled(healthy, "b")); len(said) != 1 || !strings.Contains(said[0], example.says) || strings.Contains(said[0], "<no value>") {
				t.Errorf("raised %q, want one with %q", said, example.says)
			}
			if said := raised(t, &r, example.good); len(said) != 0 {
				t.Errorf("raised without a reason: %q", said)
			}
		})
	}
	if seen != len(examples) {
		t.Errorf("%d examples, %d alerts", len(examples), seen)
	}
}

// load turns "series; series" into the input format of Prometheus' own tests. Every series has a namespace.
func load(example string) string {
	steps := int(span / every)
	out := fmt.Sprintf("load %v\n", every)
	for series := range strings.SplitSeq(example, "; ") {
		name, values, _ := strings.Cut(series, " ")
		metric, own, _ := strings.Cut(strings.TrimSuffix(name, "}"), "{")
		if !strings.Contains(own, "namespace=") {
			own = strings.TrimPrefix(own+`,namespace="trading"`, ",")
		}
		if !strings.ContainsAny(values, "x") {
			values = fmt.Sprintf("%sx%d", values, steps)
		}
		out += fmt.Sprintf("  %s{%s} %s\n", metric, own, values)
	}
	return out
}

// raised returns the summaries of the alerts that fire at the end.
func raised(t *testing.T, r *rule, example string) (summaries []string) {
	t.Helper()
	storage := promqltest.LoadedStorage(t, load(example))
	engine := promql.NewEngine(promql.EngineOpts{MaxSamples: 1_000_000, Timeout: time.Minute})
	a := r.compile(t)
	for at := span - r.For - 2*every; at <= span; at += every {
		if _, err := a.Eval(t.Context(), 0, time.Unix(0, 0).Add(at), rules.EngineQueryFunc(engine, storage), nil, 0); err != nil {
			t.Fatal(err)
		}
	}
	for _, x := range a.ActiveAlerts() {
		if x.State == rules.StateFiring {
			summaries = append(summaries, x.Annotations.Get("summary"))
		}
	}
	return summaries
}
