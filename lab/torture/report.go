package torture

import (
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/countinghouse/countinghouse/lab/oracle"
	"github.com/countinghouse/countinghouse/lab/outage"
	"github.com/countinghouse/countinghouse/lab/takeover"
	"github.com/countinghouse/countinghouse/lab/workload"
)

// Report is the result of a run. Its JSON form is for machines.
type Report struct {
	OK       bool    `json:"ok"`
	Complete bool    `json:"complete"` // all checks were done
	Seed     uint64  `json:"seed"`
	Shards   int     `json:"shards"`
	Replicas int     `json:"replicas"` // of each shard
	Seconds  float64 `json:"seconds"`

	Faults      map[string]uint64 `json:"faults"`
	FaultsTotal uint64            `json:"faults_total"`
	Stored      uint64            `json:"stored"` // records in the streams at the end
	Lost        uint64            `json:"lost"`
	Duplicated  uint64            `json:"duplicated"`
	Reordered   uint64            `json:"reordered"`
	Unavailable Unavailable       `json:"unavailable_ms"`

	workload.Counts

	ReplicasChecked   int    `json:"replicas_checked"`
	RecordsCompared   uint64 `json:"records_compared"`
	ReplicasIdentical bool   `json:"replicas_identical"`
	// Exchange says what the exchanges' clients have lost; nil without exchanges.
	Exchange *takeover.Report `json:"exchange,omitempty"`
	Verified int              `json:"directories_verified"`
	Findings []string         `json:"findings"`
}

// Unavailable describes outages in milliseconds. An outage is a time of at least 100 ms
// in which a shard acknowledged nothing although a writer waited.
type Unavailable struct {
	Count int64 `json:"count"`
	P50   int64 `json:"p50"`
	P99   int64 `json:"p99"`
	Max   int64 `json:"max"`
	Total int64 `json:"total"` // sum over all shards
}

func (t *torture) report() Report {
	r := t.result
	r.Seed, r.Shards, r.Replicas = t.Seed, t.Shards, t.Replicas
	r.Seconds = time.Since(t.began).Seconds()
	r.Faults, r.FaultsTotal = t.faults.all(), t.faults.total()
	r.Lost, r.Duplicated, r.Reordered = t.found.Count(oracle.Lost), t.found.Count(oracle.Duplicated), t.found.Count(oracle.Reordered)
	if t.work != nil {
		r.Counts, r.Unavailable = t.work.Counts(), t.unavailable()
	}
	r.Findings = t.found.List()
	r.OK = r.Complete && len(r.Findings) == 0
	return r
}

func (t *torture) unavailable() Unavailable {
	h := hdrhistogram.New(1, outage.MaxMillis, outage.Digits)
	total := t.work.Outages(h)
	out := Unavailable{Count: h.TotalCount(), Total: total.Milliseconds()}
	if out.Count > 0 {
		out.P50, out.P99, out.Max = h.ValueAtQuantile(50), h.ValueAtQuantile(99), h.Max()
	}
	return out
}
