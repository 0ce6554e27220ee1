package alerts

import (
	"slices"
	"strings"
	"testing"
)

// rises is the value of a counter that keeps growing.
const rises = " 0+100x2"

// processes has, for each kind of process, the series by which it reports each of its faults.
var processes = map[string]struct {
	alive, dead string // the cluster's other series
	silence     string // the alerts for its death
	faults      map[string]string
}{
	"member": {leader, `up{countinghouse_io_shard="s1",pod="s1-0"} 0`, "MemberSilent ShardWithoutLeader", map[string]string{
		"MemberDamaged":       `countinghouse_raft_damaged 1`,
		"MemberInDoubt":       `countinghouse_replica_in_doubt 1`,
		"RepeatedRepairs":     `countinghouse_replica_repairs_total` + rises,
		"ScrubOverdue":        `countinghouse_replica_scrub_completed_timestamp_seconds -1e6`,
		"CorruptReads":        `countinghouse_store_corrupt_reads_total` + rises,
		"IndexFails":          `countinghouse_store_index_write_failures_total` + rises,
		"DiskFillsUp":         `countinghouse_raft_disk_free_bytes 900-100x2`,
		"DiskFull":            `countinghouse_raft_disk_full 1`,
		"MemberLags":          `countinghouse_raft_member_lag_entries 1e6`,
		"SlowDisk":            `countinghouse_replica_slow_disk_writes_total` + rises,
		"MemberRestartsRaft":  `countinghouse_replica_raft_restarts_total` + rises,
		"CallsRefused":        `countinghouse_node_connections_refused_total` + rises,
		"CertificateExpires":  `countinghouse_tls_certificate_expiry_timestamp_seconds 1`,
		"AuthorityExpires":    `countinghouse_tls_authority_expiry_timestamp_seconds 1`,
		"CertificateUnusable": `countinghouse_tls_files_unusable 1`,
	}},
	"exchange": {operator + exporter + exchange, operator + exporter, "ExchangeSilent", map[string]string{
		"ExchangeNotStarted": `countinghouse_exchange_started{pod="x-0",instance="restarted"} 0`,
		"DeliveryLags":       `countinghouse_subscriber_lag_age_seconds 90`,
		"JournalFillsUp":     `countinghouse_journal_limit_bytes 9; countinghouse_journal_bytes 9`,
		"NoJournal":          `countinghouse_journal_open 0`,
		"OutboxFillsUp":      `countinghouse_exchange_outbox_free_records 0; countinghouse_exchange_outbox_used_bytes 9`,
		"OrdersRefused":      `countinghouse_exchange_backlog_refused_total` + rises,
		"RecordsDropped":     `countinghouse_exchange_dropped_records_total 1`,
		"NoStandby":          `countinghouse_pair_standby_ready 0; countinghouse_pair_active 1`,
		"ReplicaBehind":      `countinghouse_site_lag_seconds 90`,
		"OtherSiteSilent":    `countinghouse_site_silence_seconds 90`,
		"BothSitesTrade":     `countinghouse_site_both_trade 1`,
		"TakeoverWaits":      `countinghouse_pair_missing_records 1`,
		"StandbyStale":       `countinghouse_standby_silence_seconds 90`,
		"CheckpointOld":      `countinghouse_exchange_unsaved_records 2e7`,
		"CheckpointFalse":    `countinghouse_exchange_checkpoint_mismatches_total 1`,
		"ClockWrong":         `countinghouse_exchange_clock_offset_seconds 90`,
		"DeliveryStopped":    `countinghouse_subscriber_state{state="fenced"} 1`,
		"ShardForeign":       `countinghouse_subscriber_state{state="foreign"} 1`,
		"InstrumentsIgnored": `countinghouse_shards_ignored_instruments 1`,
		"TermsFaulty":        `countinghouse_exchange_instrument_file_faulty 1`,
		"DayNotSettled":      `countinghouse_exchange_settlement_missed 1`,
	}},
	"writer": {operator + exporter + writer, operator + exporter, "WriterDown", map[string]string{
		"WriterRefuses": `countinghouse_writer_refused_total` + rises,
	}},
	"exporter": {writer + exporter, writer, "ExporterSilent", map[string]string{
		"HistoryLags":   `countinghouse_exporter_stored_global_seq 6`,
		"ExportsFail":   `countinghouse_exporter_failures_total` + rises,
		"PresentFails":  `countinghouse_exporter_present_failures_total` + rises,
		"LakeFillsUp":   `countinghouse_exporter_disk_free_bytes 900-100x2`,
		"LakeLacksRoom": `countinghouse_exporter_upkeep_waits_for_room 1`,
		"LakeDamaged":   `countinghouse_exporter_damaged_files 1`,
		"RecordsStay":   `countinghouse_exporter_last_trim_timestamp_seconds 1`,
		"RecordMissing": `countinghouse_exporter_missing_seconds 900`,
	}},
	"feed": {writer + exporter + `countinghouse_feed_cluster_up{name="futures"} 1; `, writer + exporter, "FeedSilent", map[string]string{
		"ClusterAbsent": `countinghouse_feed_cluster_up{name="spot"} 0`,
	}},
	"sql": {writer + exporter + `countinghouse_sql_files_bytes 1; `, writer + exporter, "QueriesUnserved", map[string]string{
		"QueriesFail": `countinghouse_sql_failing 1`,
	}},
	"operator": {leader + operator, leader, "OperatorSilent", map[string]string{
		"ShardUnavailable":    `countinghouse_shard_condition{operator="o",shard="s2",condition="Available"} 0`,
		"ShardDegraded":       `countinghouse_shard_condition{condition="Degraded"} 1`,
		"ShardStalled":        `countinghouse_shard_condition{condition="Stalled"} 1`,
		"QuorumOnOneNode":     `countinghouse_shard_condition{condition="QuorumOnOneNode"} 1`,
		"QuorumInOneZone":     `countinghouse_shard_condition{condition="QuorumInOneZone"} 1`,
		"ExchangesOnOneNode":  `countinghouse_operator_exchange_shares_node{exchange="x-0"} 1`,
		"ExchangeUnreachable": `countinghouse_operator_exchange_unreachable 1`,
		"ClusterLeftBehind":   `countinghouse_operator_cluster_left_behind 1`,
		"OperatorFails":       `controller_runtime_reconcile_errors_total{controller="instrumentshard"}` + rises,
	}},
}

// A process has all its faults for two days. Then it dies, which ends its series, and two days later it returns healthy.
func TestSilenceTakesOverWhenASeriesEnds(t *testing.T) {
	var tested []string
	for name, p := range processes {
		var alerts []string
		faulty := p.alive
		for alert, series := range p.faults {
			alerts = append(alerts, alert)
			faulty += series + "; "
		}
		slices.Sort(alerts)
		tested = slices.Concat(tested, alerts, strings.Fields(p.silence))
		t.Run(name, func(t *testing.T) {
			after := watch(t)
			for i, phase := range []struct{ series, want string }{{faulty, strings.Join(alerts, " ")}, {p.dead, p.silence}, {p.alive, ""}} {
				if got := after(5, neighbour+phase.series); got != phase.want {
					t.Errorf("phase %d: %q, want %q", i, got, phase.want)
				}
			}
		})
	}
	for _, r := range chartRules(t) {
		if !slices.Contains(tested, strings.TrimPrefix(r.Alert, "Countinghouse")) {
			t.Errorf("%s has no series that ends", r.Alert)
		}
	}
}
