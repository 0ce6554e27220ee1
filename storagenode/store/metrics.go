package store

import (
	"errors"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// metrics are a shard's counters. None has an instrument label, because there may be
// many thousands of instruments.
type metrics struct {
	records, batches, replayed                       atomic.Uint64
	errorsByCode                                     [32]atomic.Uint64 // by code
	stalls, stallNanos                               atomic.Uint64
	flushes, flushNanos, flushBytes                  atomic.Uint64
	compactions, compactionBytes, compactionFailures atomic.Uint64
	gets, indexRebuilds, indexFailures               atomic.Uint64
	scans, corruptReads                              atomic.Uint64
	snapshots                                        atomic.Uint64
	trimmedTables, trimmedBytes                      atomic.Uint64
}

func (m *metrics) refused(code storagepb.Code) {
	if int(code) < len(m.errorsByCode) {
		m.errorsByCode[code].Add(1)
	}
}

func (m *metrics) refusedErr(err error) {
	var e *rpcerr.Error
	if errors.As(err, &e) {
		m.refused(e.Code)
	}
}

func desc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("countinghouse_store_"+name, help, labels, nil)
}

var errorsDesc = desc("errors_total", "Refused writes and reads, by code.", "code")

var samples = []struct {
	desc  *prometheus.Desc
	kind  prometheus.ValueType
	value func(*Shard) float64
}{
	{desc("records_total", "Records appended."), prometheus.CounterValue, counter(func(m *metrics) *atomic.Uint64 { return &m.records })},
	{desc("batches_total", "Batches appended."), prometheus.CounterValue, counter(func(m *metrics) *atomic.Uint64 { return &m.batches })},
	{desc("replayed_batches_total", "Batches skipped because they were stored before."), prometheus.CounterValue, counter(func(m *metrics) *atomic.Uint64 { return &m.replayed })},
	{desc("append_stalls_total", "Appends that waited for a flush."), prometheus.CounterValue, counter(func(m *metrics) *atomic.Uint64 { return &m.stalls })},
	{desc("append_stall_seconds_total", "Time that appends waited for flushes."), prometheus.CounterValue, seconds(func(m *metrics) *atomic.Uint64 { return &m.stallNanos })},
	{desc("flushes_total", "Tables written from memtables."), prometheus.CounterValue, counter(func(m *metrics) *atomic.Uint64 { return &m.flushes })},
	{desc("flush_seconds_total", "Time spent in flushes."), prometheus.CounterValue, seconds(func(m *metrics) *atomic.Uint64 { return &m.flushNanos })},
	{desc("flush_bytes_total", "Bytes of tables written from memtables."), prometheus.CounterValue, counter(func(m *metrics) *atomic.Uint64 { return &m.flushBytes })},
	{desc("compactions_total", "Tables written by compactions."), prometheus.CounterValue, counter(func(m *metrics) *atomic.Uint64 { return &m.compactions })},
	{desc("compaction_bytes_total", "Bytes of tables written by compactions."), prometheus.CounterValue, counter(func(m *metrics) *atomic.Uint64 { return &m.compactionBytes })},
	{desc("compaction_failures_total", "Compactions abandoned because a table is damaged or the disk is full."), prometheus.CounterValue, counter(func(m *metrics) *atomic.Uint64 { return &m.compactionFailures })},
	{desc("gets_total", "Searches by id."), prometheus.CounterValue, counter(func(m *metrics) *atomic.Uint64 { return &m.gets })},
	{desc("index_rebuilds_total", "Times that the index was found damaged, and built again."), prometheus.CounterValue, counter(func(m *metrics) *atomic.Uint64 { return &m.indexRebuilds })},
	{desc("index_write_failures_total", "Files of the index that could not be written."), prometheus.CounterValue, counter(func(m *metrics) *atomic.Uint64 { return &m.indexFailures })},
	{desc("index_building", "1 while the index is being built, and lookups are refused."), prometheus.GaugeValue, func(s *Shard) float64 {
		if s.indexer.isBuilding.Load() {
			return 1
		}
		return 0
	}},
	{desc("index_file_bytes", "Bytes of the index's files."), prometheus.GaugeValue, func(s *Shard) float64 { return float64(s.indexer.runs.FileBytes()) }},
	{desc("scans_total", "Scans started."), prometheus.CounterValue, counter(func(m *metrics) *atomic.Uint64 { return &m.scans })},
	{desc("corrupt_reads_total", "Reads that hit a damaged table."), prometheus.CounterValue, counter(func(m *metrics) *atomic.Uint64 { return &m.corruptReads })},
	{desc("snapshots_total", "Snapshots persisted."), prometheus.CounterValue, counter(func(m *metrics) *atomic.Uint64 { return &m.snapshots })},
	{desc("trimmed_tables_total", "Tables deleted because their records were trimmed."), prometheus.CounterValue, counter(func(m *metrics) *atomic.Uint64 { return &m.trimmedTables })},
	{desc("trimmed_bytes_total", "Bytes of tables deleted by trimming."), prometheus.CounterValue, counter(func(m *metrics) *atomic.Uint64 { return &m.trimmedBytes })},
	{desc("memtable_bytes", "Bytes of all memtables."), prometheus.GaugeValue, func(s *Shard) float64 { return float64(s.memBytes.Load()) }},
	{desc("open_tables", "Tables mapped into memory."), prometheus.GaugeValue, func(s *Shard) float64 { return float64(s.cache.len()) }},
	{desc("tables", "Tables of the instruments owned."), prometheus.GaugeValue, func(s *Shard) float64 { n, _ := s.tables(); return float64(n) }},
	{desc("table_bytes", "Bytes of all tables."), prometheus.GaugeValue, func(s *Shard) float64 { _, n := s.tables(); return float64(n) }},
	{desc("table_remove_errors_total", "Tables that could not be removed."), prometheus.CounterValue, func(s *Shard) float64 { return float64(s.cache.removeErrors.Load()) }},
	{desc("instruments", "Instruments owned."), prometheus.GaugeValue, func(s *Shard) float64 { return float64(len(s.owned.Load().listed)) }},
	{desc("applied_index", "Raft index applied last."), prometheus.GaugeValue, func(s *Shard) float64 { return float64(s.AppliedIndex()) }},
	{desc("durable_index", "Raft index up to which the log is not needed."), prometheus.GaugeValue, func(s *Shard) float64 { return float64(s.DurableIndex()) }},
	{desc("failed", "1 after a fatal error, when the store accepts no more writes."), prometheus.GaugeValue, func(s *Shard) float64 {
		if s.poison.Load() != nil {
			return 1
		}
		return 0
	}},
}

func (s *Shard) tables() (n int, bytes int64) {
	for _, in := range s.owned.Load().sorted {
		v := in.view.Load()
		n += len(v.tables)
		for _, t := range v.tables {
			bytes += t.meta.Size
		}
	}
	return n, bytes
}

func counter(field func(*metrics) *atomic.Uint64) func(*Shard) float64 {
	return func(s *Shard) float64 { return float64(field(&s.metrics).Load()) }
}

func seconds(field func(*metrics) *atomic.Uint64) func(*Shard) float64 {
	return func(s *Shard) float64 { return float64(field(&s.metrics).Load()) / 1e9 }
}

// Describe implements prometheus.Collector.
func (s *Shard) Describe(ch chan<- *prometheus.Desc) {
	ch <- errorsDesc
	for i := range samples {
		ch <- samples[i].desc
	}
}

// Collect implements prometheus.Collector.
func (s *Shard) Collect(ch chan<- prometheus.Metric) {
	for i := range samples {
		ch <- prometheus.MustNewConstMetric(samples[i].desc, samples[i].kind, samples[i].value(s))
	}
	for code, name := range storagepb.Code_name {
		if int(code) >= len(s.metrics.errorsByCode) {
			continue
		}
		if n := s.metrics.errorsByCode[code].Load(); n > 0 {
			ch <- prometheus.MustNewConstMetric(errorsDesc, prometheus.CounterValue, float64(n), name)
		}
	}
}
