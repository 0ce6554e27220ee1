# No rule mixes the series of two clusters. The label countinghouse_io_cluster tells them apart within a namespace. The
# label cluster names the Kubernetes cluster, where one Prometheus has several.
#
# A process that dies takes its series with it, and the alert for its silence takes over. Such an alert reads its own
# series in ALERTS, so that it lasts as long as the rest of the cluster is there.
groups:
  - name: countinghouse-storage
    rules:
      - alert: CountinghouseShardWithoutLeader
        expr: >-
          max by (cluster, namespace, countinghouse_io_cluster, countinghouse_io_shard)
          (countinghouse_raft_leader or up{countinghouse_io_shard!=""} == 0) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: Shard {{ $labels.countinghouse_io_shard }} has no leader, and takes no records.
          runbook: docs/repair/README.md#a-shard-has-no-leader
      # The operator also reports shards that have no running member.
      - alert: CountinghouseShardUnavailable
        expr: >-
          countinghouse_shard_condition{condition="Available"} == 0
          unless on (cluster, namespace, shard) countinghouse_shard_condition{condition="Hibernated"} == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: Shard {{ $labels.shard }} in {{ $labels.namespace }} takes no records.
          runbook: docs/repair/README.md#a-shard-has-no-leader
      - alert: CountinghouseShardDegraded
        expr: >-
          max by (cluster, namespace, countinghouse_io_cluster, shard)
          (last_over_time(countinghouse_shard_condition{condition="Degraded"}[2m])) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A member of shard {{ $labels.shard }} in {{ $labels.namespace }} is missing or impaired.
          runbook: docs/repair/README.md#a-members-pod-or-node-is-gone
      # This one needs no operator.
      - alert: CountinghouseMemberSilent
        expr: up{countinghouse_io_shard!=""} == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Member {{ $labels.pod }} of shard {{ $labels.countinghouse_io_shard }} reports nothing.
          runbook: docs/repair/README.md#a-members-pod-or-node-is-gone
      - alert: CountinghouseShardStalled
        expr: countinghouse_shard_condition{condition="Stalled"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Shard {{ $labels.shard }} in {{ $labels.namespace }} waits for somebody to correct something.
          runbook: docs/repair/README.md#a-shard-is-stalled
      - alert: CountinghouseQuorumOnOneNode
        expr: countinghouse_shard_condition{condition="QuorumOnOneNode"} == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: One node holds a quorum of shard {{ $labels.shard }} in {{ $labels.namespace }}, which would stop with it.
          runbook: docs/repair/README.md#one-node-or-zone-holds-a-quorum
      - alert: CountinghouseQuorumInOneZone
        expr: countinghouse_shard_condition{condition="QuorumInOneZone"} == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: One zone holds a quorum of shard {{ $labels.shard }} in {{ $labels.namespace }}, which would stop with it.
          runbook: docs/repair/README.md#one-node-or-zone-holds-a-quorum
      # A namespace is silent if no operator reports it and the one that did is gone, or if a status is outdated.
      - alert: CountinghouseOperatorSilent
        expr: >-
          group by (cluster, namespace) (
          (group by (cluster, namespace, operator) (last_over_time(countinghouse_shard_condition{condition="Available"}[1d]))
          unless on (cluster, operator) countinghouse_operator_working
          unless on (cluster, namespace) countinghouse_shard_condition)
          or (last_over_time(ALERTS{alertname="CountinghouseOperatorSilent"}[1d])
          and on (cluster, namespace) (countinghouse_raft_leader or up{countinghouse_io_shard!=""})
          unless on (cluster, namespace) countinghouse_shard_condition)
          or countinghouse_shard_condition{condition="Outdated"})
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: No operator manages the shards in {{ $labels.namespace }}, and their status is outdated.
          runbook: docs/repair/README.md#the-operator-is-silent
      - alert: CountinghouseMemberDamaged
        expr: >-
          (min_over_time(countinghouse_raft_damaged[5m]) == 1 and countinghouse_raft_damaged offset 5m == 1)
          or countinghouse_store_failed == 1 or countinghouse_wal_failed == 1
        labels: {severity: critical}
        annotations:
          summary: Member {{ $labels.pod }} has not repaired its damage in 5 minutes, or its disk has failed.
          runbook: docs/repair/README.md#a-member-is-damaged
      - alert: CountinghouseMemberInDoubt
        expr: countinghouse_replica_in_doubt == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Member {{ $labels.pod }} may lack entries that it has acknowledged, and its vote is restricted.
          runbook: docs/repair/README.md#a-member-is-in-doubt
      - alert: CountinghouseRepeatedRepairs
        expr: sum without (what) (increase(countinghouse_replica_repairs_total[1d])) > 3
        labels: {severity: warning}
        annotations:
          summary: Member {{ $labels.pod }} repairs its files again and again, so its disk may be failing.
          runbook: docs/repair/README.md#a-member-is-damaged
      # Before the first pass, the time counts from the member's start.
      - alert: CountinghouseScrubOverdue
        expr: >-
          time() - (countinghouse_replica_scrub_completed_timestamp_seconds != 0
          or process_start_time_seconds and countinghouse_replica_scrub_completed_timestamp_seconds) > 2 * 86400
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Member {{ $labels.pod }} has not read all its files for two days, so damage may go unnoticed.
          runbook: docs/repair/README.md#a-member-is-damaged
      - alert: CountinghouseCorruptReads
        expr: increase(countinghouse_store_corrupt_reads_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: Member {{ $labels.pod }} found corrupt data while serving a read.
          runbook: docs/repair/README.md#a-member-is-damaged
      - alert: CountinghouseIndexFails
        expr: >-
          countinghouse_store_index_building == 1
          or increase(countinghouse_store_index_write_failures_total[15m]) > 3
          or increase(countinghouse_store_index_rebuilds_total[1d]) > 2
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: Member {{ $labels.pod }} cannot keep its index up to date, and may refuse lookups.
          runbook: docs/repair/README.md#the-index-fails
      # A member refuses records below its reserve, by default 256 MiB.
      - alert: CountinghouseDiskFillsUp
        expr: >-
          countinghouse_raft_disk_free_bytes
          and predict_linear(countinghouse_raft_disk_free_bytes[1h], 4 * 3600) < 256 * 2^20
          and deriv(countinghouse_raft_disk_free_bytes[1h]) < 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The disk of {{ $labels.pod }} has {{ $value | humanize1024 }}B left, and will be full within four hours.
          runbook: docs/repair/README.md#a-members-disk-is-full
      - alert: CountinghouseDiskFull
        expr: countinghouse_raft_disk_full == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Member {{ $labels.pod }} refuses appends, since its volume is nearly full.
          runbook: docs/repair/README.md#a-members-disk-is-full
      - alert: CountinghouseMemberLags
        expr: max by (cluster, namespace, countinghouse_io_cluster, countinghouse_io_shard, member) (countinghouse_raft_member_lag_entries) > 10000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Member {{ $labels.member }} of shard {{ $labels.countinghouse_io_shard }} lacks {{ $value | humanize }} log entries.
          runbook: docs/repair/README.md#a-member-is-slow-or-refuses-calls
      - alert: CountinghouseSlowDisk
        expr: increase(countinghouse_replica_slow_disk_writes_total[10m]) > 3
        labels: {severity: warning}
        annotations:
          summary: The disk of {{ $labels.pod }} is so slow that it causes needless elections.
          runbook: docs/repair/README.md#a-member-is-slow-or-refuses-calls
      - alert: CountinghouseMemberRestartsRaft
        expr: increase(countinghouse_replica_raft_restarts_total[1h]) > 2
        labels: {severity: warning}
        annotations:
          summary: Member {{ $labels.pod }} restarts its Raft instance again and again.
          runbook: docs/repair/README.md#a-member-is-slow-or-refuses-calls
      - alert: CountinghouseCallsRefused
        expr: >-
          increase(countinghouse_node_connections_refused_total[10m]) > 0
          or increase(countinghouse_node_append_streams_refused_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: Member {{ $labels.pod }} refuses connections or streams, since there are too many.
          runbook: docs/repair/README.md#a-member-is-slow-or-refuses-calls
  - name: countinghouse-exchange
    rules:
      # Beside a partner that runs, a deleted pod counts for a day. If the partner misses it, CountinghouseNoStandby goes on.
      - alert: CountinghouseExchangeSilent
        expr: >-
          group by (cluster, namespace, countinghouse_io_cluster, pod) (
          last_over_time(countinghouse_exchange_started[1d])
          or up{container="exchange", countinghouse_io_cluster!=""}
          or (last_over_time(ALERTS{alertname="CountinghouseExchangeSilent"}[1d])
          and on (cluster, namespace, countinghouse_io_cluster) (up or countinghouse_shard_condition)
          unless on (cluster, namespace, countinghouse_io_cluster) countinghouse_exchange_started))
          unless on (cluster, namespace, pod) countinghouse_exchange_started
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The exchange {{ $labels.pod }} reports nothing any more.
          runbook: docs/repair/README.md#the-exchange-or-writer-does-not-start
      - alert: CountinghouseExchangeNotStarted
        expr: countinghouse_exchange_started == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The exchange {{ $labels.pod }} has not finished its recovery.
          runbook: docs/repair/README.md#the-exchange-or-writer-does-not-start
      - alert: CountinghouseDeliveryLags
        expr: countinghouse_subscriber_lag_age_seconds > 10
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: Records for shard {{ $labels.shard }} have waited {{ $value | humanizeDuration }}.
          runbook: docs/repair/README.md#records-pile-up-or-orders-are-refused
      # Trims keep a healthy journal below three quarters of its limit, so only a shard that lags can fill it.
      - alert: CountinghouseJournalFillsUp
        expr: >-
          clamp_min(countinghouse_journal_limit_bytes - countinghouse_journal_bytes, 0)
          / clamp_min(deriv(countinghouse_journal_bytes[5m]), 1e-9) < 4 * 3600
          and on (cluster, namespace, countinghouse_io_cluster) countinghouse_subscriber_lag_age_seconds > 30
        labels: {severity: critical}
        annotations:
          summary: A shard lags, and the journal of {{ $labels.pod }} will be full in {{ $value | humanizeDuration }}.
          runbook: docs/repair/README.md#records-pile-up-or-orders-are-refused
      - alert: CountinghouseNoJournal
        expr: countinghouse_journal_open == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The exchange {{ $labels.pod }} has no open journal, and depends on every shard.
          runbook: docs/repair/README.md#there-is-no-journal
      - alert: CountinghouseOutboxFillsUp
        expr: >-
          countinghouse_exchange_outbox_free_records * 128
          / (countinghouse_exchange_outbox_free_records * 128 + countinghouse_exchange_outbox_used_bytes) < 0.25
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The outbox of {{ $labels.pod }} is three quarters full; orders are refused when it is full.
          runbook: docs/repair/README.md#records-pile-up-or-orders-are-refused
      - alert: CountinghouseOrdersRefused
        expr: increase(countinghouse_exchange_backlog_refused_total[5m]) > 0
        labels: {severity: critical}
        annotations:
          summary: The exchange {{ $labels.pod }} refuses requests, since its outbox or the journal has no room.
          runbook: docs/repair/README.md#records-pile-up-or-orders-are-refused
      - alert: CountinghouseRecordsDropped
        expr: countinghouse_exchange_dropped_records_total > 0
        labels: {severity: critical}
        annotations:
          summary: The exchange {{ $labels.pod }} has dropped records; it can not be restarted or rebuilt.
          runbook: docs/repair/README.md#records-pile-up-or-orders-are-refused
      - alert: CountinghouseNoStandby
        expr: countinghouse_pair_standby_ready < countinghouse_pair_active
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: No standby would take over from {{ $labels.pod }}.
          runbook: docs/repair/README.md#the-standby-is-missing-or-stale
      - alert: CountinghouseExchangesOnOneNode
        expr: >-
          group by (cluster, namespace, pair)
          (label_replace(countinghouse_operator_exchange_shares_node == 1, "pair", "$1", "exchange", "(.*)-[0-9]+"))
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The exchange {{ $labels.pair }} in {{ $labels.namespace }} runs on the same node as its standby.
          runbook: docs/repair/README.md#one-node-or-zone-holds-a-quorum
      - alert: CountinghouseReplicaBehind
        expr: max by (cluster, namespace, countinghouse_io_cluster) (countinghouse_site_lag_seconds) > 30
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The replica in {{ $labels.namespace }}/{{ $labels.countinghouse_io_cluster }} is {{ $value | humanizeDuration }} behind the other site.
          runbook: docs/repair/README.md#the-replica-is-behind
      - alert: CountinghouseOtherSiteSilent
        expr: min by (cluster, namespace, countinghouse_io_cluster) (countinghouse_site_silence_seconds) > 60
        labels: {severity: warning}
        annotations:
          summary: The exchanges in {{ $labels.namespace }}/{{ $labels.countinghouse_io_cluster }} do not reach the other site.
          runbook: docs/repair/README.md#the-replica-is-behind
      - alert: CountinghouseBothSitesTrade
        expr: max by (cluster, namespace, countinghouse_io_cluster) (countinghouse_site_both_trade) == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: The venue in {{ $labels.namespace }}/{{ $labels.countinghouse_io_cluster }} trades at the other site too.
          runbook: docs/repair/README.md#the-old-site-returns
      - alert: CountinghouseTakeoverWaits
        expr: countinghouse_pair_missing_records > 0
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: The standby {{ $labels.pod }} does not take over, since that would lose {{ $value | humanize }} records.
          runbook: docs/repair/README.md#the-standby-does-not-take-over
      - alert: CountinghouseStandbyStale
        expr: countinghouse_standby_silence_seconds > 60
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The standby {{ $labels.pod }} does not hear from storage, and cannot take over.
          runbook: docs/repair/README.md#the-standby-is-missing-or-stale
      - alert: CountinghouseCheckpointOld
        expr: countinghouse_exchange_unsaved_records > 10e6
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The next start of {{ $labels.pod }} would replay {{ $value | humanize }} records.
          runbook: docs/repair/README.md#records-pile-up-or-orders-are-refused
      - alert: CountinghouseCheckpointFalse
        expr: countinghouse_exchange_checkpoint_mismatches_total > 0
        labels: {severity: critical}
        annotations:
          summary: Books or accounts of {{ $labels.pod }} are not what its records say.
          runbook: docs/repair/README.md#the-state-differs-from-the-records
      - alert: CountinghouseClockWrong
        expr: abs(countinghouse_exchange_clock_offset_seconds) > 5 or countinghouse_writer_clock_jump_seconds > 0
        labels: {severity: critical}
        annotations:
          summary: The time of {{ $labels.pod }} may be wrong, because its machine's clock has jumped.
          runbook: docs/repair/README.md#the-clock-is-wrong
      - alert: CountinghouseDeliveryStopped
        expr: countinghouse_subscriber_state{state=~"stopped|fenced|diverged|missing|failed"} == 1
        labels: {severity: critical}
        annotations:
          summary: Delivery to shard {{ $labels.shard }} has stopped for good ({{ $labels.state }}).
          runbook: docs/repair/README.md#delivery-to-a-shard-has-stopped
      - alert: CountinghouseShardForeign
        expr: countinghouse_subscriber_state{state="foreign"} == 1
        labels: {severity: critical}
        annotations:
          summary: Shard {{ $labels.shard }} belongs to another history, and gets no records.
          runbook: docs/repair/README.md#a-volume-is-foreign
      - alert: CountinghouseInstrumentsIgnored
        expr: countinghouse_shards_ignored_instruments > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} instruments are not where the shard map of {{ $labels.pod }} says; correct the map before it restarts."
          runbook: docs/repair/README.md#the-shard-map-misplaces-instruments
      - alert: CountinghouseTermsFaulty
        expr: countinghouse_exchange_instrument_file_faulty > 0 or countinghouse_writer_faulty_instruments > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pod }} cannot use its instruments as they are given; its log says why."
          runbook: docs/repair/README.md#the-instrument-file-has-a-fault
      - alert: CountinghouseDayNotSettled
        expr: countinghouse_exchange_settlement_missed > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pod }} has begun a trading day although an earlier one is not settled."
          runbook: docs/repair/README.md#the-day-is-not-settled
  - name: countinghouse-writer
    rules:
      - alert: CountinghouseWriterDown
        expr: >-
          group by (cluster, namespace, countinghouse_io_cluster, pod) (
          last_over_time(countinghouse_writer_ready[1d])
          or up{container="writer", countinghouse_io_cluster!=""}
          or (last_over_time(ALERTS{alertname="CountinghouseWriterDown"}[1d])
          and on (cluster, namespace, countinghouse_io_cluster) (up or countinghouse_shard_condition)
          unless on (cluster, namespace, countinghouse_io_cluster) countinghouse_writer_ready))
          unless on (cluster, namespace, pod) countinghouse_writer_ready == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: The writer {{ $labels.pod }} takes no transactions.
          runbook: docs/repair/README.md#the-exchange-or-writer-does-not-start
      - alert: CountinghouseWriterRefuses
        expr: increase(countinghouse_writer_refused_total[5m]) > 0
        labels: {severity: critical}
        annotations:
          summary: The writer {{ $labels.pod }} refuses transactions, since its backlog or the journal has no room.
          runbook: docs/repair/README.md#records-pile-up-or-orders-are-refused
  - name: countinghouse-history
    rules:
      - alert: CountinghouseExporterSilent
        expr: >-
          group by (cluster, namespace, countinghouse_io_cluster) (
          last_over_time(countinghouse_exchange_published_records[3m])
          or last_over_time(countinghouse_writer_published_records[3m])
          or last_over_time(countinghouse_site_replica[3m]))
          unless on (cluster, namespace, countinghouse_io_cluster) countinghouse_exporter_exported_global_seq
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: No exporter runs in {{ $labels.namespace }}/{{ $labels.countinghouse_io_cluster }}, so new records have no backup.
          runbook: docs/repair/README.md#the-exporter-is-silent
      # Between the starts of an exporter that crashes, its last value counts.
      - alert: CountinghouseHistoryLags
        expr: >-
          (max by (cluster, namespace, countinghouse_io_cluster) (countinghouse_exporter_exported_global_seq)
          or max by (cluster, namespace, countinghouse_io_cluster) (last_over_time(countinghouse_exporter_exported_global_seq[1h])))
          < max by (cluster, namespace, countinghouse_io_cluster) (
          countinghouse_exchange_published_records offset 5m
          or countinghouse_writer_published_records offset 5m
          or countinghouse_exporter_stored_global_seq offset 5m)
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The lake in {{ $labels.namespace }}/{{ $labels.countinghouse_io_cluster }} lacks records that are more than five minutes old.
          runbook: docs/repair/README.md#the-export-lags-or-fails
      - alert: CountinghouseExportsFail
        expr: increase(countinghouse_exporter_failures_total[10m]) > 3
        labels: {severity: warning}
        annotations:
          summary: The exporter {{ $labels.pod }} fails again and again.
          runbook: docs/repair/README.md#the-export-lags-or-fails
      - alert: CountinghousePresentFails
        expr: increase(countinghouse_exporter_present_failures_total[10m]) > 3
        labels: {severity: warning}
        annotations:
          summary: The exporter {{ $labels.pod }} fails to write checkpoints of the present.
          runbook: docs/repair/README.md#the-export-lags-or-fails
      - alert: CountinghouseLakeFillsUp
        expr: countinghouse_exporter_disk_free_bytes and predict_linear(countinghouse_exporter_disk_free_bytes[1h], 4 * 3600) <= 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The lake of {{ $labels.pod }} has {{ $value | humanize1024 }}B left, and its disk will be full within four hours.
          runbook: docs/repair/README.md#the-export-lags-or-fails
      - alert: CountinghouseLakeLacksRoom
        expr: countinghouse_exporter_upkeep_waits_for_room == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: The lake of {{ $labels.pod }} has too little room to merge files or finish rows.
          runbook: docs/repair/README.md#the-export-lags-or-fails
      - alert: CountinghouseLakeDamaged
        expr: countinghouse_exporter_damaged_files > 0
        labels: {severity: critical}
        annotations:
          summary: The lake in {{ $labels.namespace }}/{{ $labels.countinghouse_io_cluster }} has {{ $value }} files that are missing or damaged.
          runbook: docs/repair/README.md#the-lake-is-damaged
      - alert: CountinghouseRecordsStay
        expr: time() - max by (cluster, namespace, countinghouse_io_cluster) (countinghouse_exporter_last_trim_timestamp_seconds) > 7200
        labels: {severity: warning}
        annotations:
          summary: Old records in {{ $labels.namespace }}/{{ $labels.countinghouse_io_cluster }} have not been trimmed from the shards for {{ $value | humanizeDuration }}, and the disks fill up.
          runbook: docs/repair/README.md#the-export-lags-or-fails
      - alert: CountinghouseRecordMissing
        expr: countinghouse_exporter_missing_seconds > 300
        labels: {severity: critical}
        annotations:
          summary: A record has been missing in the shards for {{ $value | humanizeDuration }}, though later ones are there.
          runbook: docs/repair/README.md#the-export-lags-or-fails
  - name: countinghouse-feed
    rules:
      # Here countinghouse_io_cluster is the view, and name is one of its clusters.
      - alert: CountinghouseClusterAbsent
        expr: min by (cluster, namespace, countinghouse_io_cluster, name) (countinghouse_feed_cluster_up) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: The feed of {{ $labels.namespace }}/{{ $labels.countinghouse_io_cluster }} goes on without cluster {{ $labels.name }}.
          runbook: docs/repair/README.md#the-common-feed-lacks-a-cluster
      - alert: CountinghouseFeedSilent
        expr: >-
          group by (cluster, namespace, countinghouse_io_cluster) (
          last_over_time(countinghouse_feed_cluster_up[1d])
          or up{container="feed", countinghouse_io_cluster!=""}
          or (last_over_time(ALERTS{alertname="CountinghouseFeedSilent"}[1d])
          and on (cluster, namespace) (countinghouse_writer_ready or countinghouse_exchange_started)))
          unless on (cluster, namespace, countinghouse_io_cluster) (countinghouse_feed_cluster_up or up{container="feed"} == 1)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: No feed runs for {{ $labels.namespace }}/{{ $labels.countinghouse_io_cluster }}.
          runbook: docs/repair/README.md#the-common-feed-lacks-a-cluster
  - name: countinghouse-sql
    rules:
      - alert: CountinghouseQueriesFail
        expr: countinghouse_sql_failing == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: The SQL server {{ $labels.pod }} cannot read a cluster or a lake.
          runbook: docs/repair/README.md#sql-is-down-or-fails
      - alert: CountinghouseQueriesUnserved
        expr: >-
          group by (cluster, namespace, countinghouse_io_cluster) (
          last_over_time(countinghouse_sql_files_bytes[1d])
          or up{container="sql"}
          or (last_over_time(ALERTS{alertname="CountinghouseQueriesUnserved"}[1d])
          and on (cluster, namespace) (countinghouse_writer_ready or countinghouse_exchange_started)))
          unless on (cluster, namespace, countinghouse_io_cluster) (countinghouse_sql_files_bytes or up{container="sql"} == 1)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: No SQL server runs for {{ $labels.namespace }}/{{ $labels.countinghouse_io_cluster }}.
          runbook: docs/repair/README.md#sql-is-down-or-fails
  - name: countinghouse-certificates
    rules:
      # The operator and cert-manager renew a certificate when a third of its lifetime is left, which may be less than a week.
      - alert: CountinghouseCertificateExpires
        expr: >-
          countinghouse_tls_certificate_expiry_timestamp_seconds < time() + 7 * 86400
          unless countinghouse_tls_certificate_expiry_timestamp_seconds > time() + countinghouse_tls_certificate_lifetime_seconds / 5
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: A certificate of {{ $labels.pod }} is valid only until {{ $value | humanizeTimestamp }}.
          runbook: docs/repair/README.md#a-certificate-expires
      # The operator replaces an authority while it still outlasts a new certificate.
      - alert: CountinghouseAuthorityExpires
        expr: >-
          countinghouse_tls_authority_expiry_timestamp_seconds < time() + 30 * 86400
          unless countinghouse_tls_authority_expiry_timestamp_seconds > time() + countinghouse_tls_certificate_lifetime_seconds / 2
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The authorities that {{ $labels.pod }} trusts are valid only until {{ $value | humanizeTimestamp }}.
          runbook: docs/repair/README.md#a-certificate-expires
      - alert: CountinghouseCertificateUnusable
        expr: countinghouse_tls_files_unusable == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The certificate files of {{ $labels.pod }} cannot be used; its log says why.
          runbook: docs/repair/README.md#a-certificate-expires
  - name: countinghouse-operator
    rules:
      - alert: CountinghouseExchangeUnreachable
        expr: countinghouse_operator_exchange_unreachable == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The operator cannot ask the exchange {{ $labels.exchange }} in {{ $labels.namespace }} whether it may stop, so drains and rollouts wait.
          runbook: docs/repair/README.md#a-drain-or-rollout-waits
      - alert: CountinghouseClusterLeftBehind
        expr: countinghouse_operator_cluster_left_behind == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Cluster {{ $labels.countinghouse_io_cluster }} in {{ $labels.namespace }} has lost its writer, its exporter or its place in a view.
          runbook: docs/repair/README.md#a-cluster-is-left-behind
      - alert: CountinghouseOperatorFails
        expr: increase(controller_runtime_reconcile_errors_total{controller=~"instrumentshard|view|roster"}[15m]) > 10
        labels: {severity: warning}
        annotations:
          summary: The operator can not bring shards or views to what their specs say.
          runbook: docs/repair/README.md#the-operator-is-silent
