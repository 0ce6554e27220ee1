package results

import (
	"strings"

	"github.com/countinghouse/countinghouse/bench/measure"
)

// AloneSuite measures the sidecar beside the Go Writer, with no reader.
const AloneSuite = "alone"

// Its case and systems.
const (
	TopRecords = "top rate of durable records, 8192 in flight"

	OwnWriter  = "countinghouse, Writer"
	OwnSidecar = "countinghouse, sidecar"
)

func writeAlone(b *strings.Builder, r *measure.Report) {
	writeGrid(b, r, []string{OwnWriter, OwnSidecar}, []column{
		{"Durable records/s", TopRecords, against(r, OwnWriter, rate)}, {"p99", TopRecords, p99}, {"Processor time per record", TopRecords, processorTime},
	})
}
