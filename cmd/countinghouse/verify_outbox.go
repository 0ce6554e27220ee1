package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/recorder/outbox"
)

// outboxState is the state of an outbox, which verify reports along with its findings.
type outboxState struct {
	Published uint64            `json:"published"`
	OpenCount uint64            `json:"open_count"`
	Cursors   map[string]uint64 `json:"cursors"` // readable cursors only
	Good      []seqRange        `json:"good"`    // intact records, ascending
}

// seqRange is an inclusive range of global sequence numbers.
type seqRange struct {
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
}

// verifyOutbox checks an exchange's outbox, also while the exchange runs.
func verifyOutbox(dir string) verdict {
	v := verdict{Target: dir, Member: "outbox", Findings: []finding{}}
	info, err := outbox.Inspect(dir)
	if errors.Is(err, outbox.ErrDamaged) || errors.Is(err, outbox.ErrNotFound) {
		v.Findings = append(v.Findings, finding{File: dir, What: err.Error() + "; without its control file nothing else in the outbox can be judged"})
		return v
	}
	if err != nil {
		v.Error = err.Error()
		return v
	}
	v.OK, v.Cluster, v.Records = true, info.Cluster, info.CheckedRecords
	v.Files = uint64(1 + info.Segments + len(info.Cursors))
	v.Bytes = uint64(info.SegmentBytes)
	for _, p := range info.Problems {
		v.Findings = append(v.Findings, finding{p.File, p.Offset, p.What, p.Harmless})
		v.OK = v.OK && p.Harmless
	}
	v.Outbox = &outboxState{Published: info.Published, OpenCount: info.OpenCount, Cursors: map[string]uint64{}, Good: []seqRange{}}
	for _, c := range info.Cursors {
		v.Outbox.Cursors[c.Name] = c.GlobalSeq
	}
	for _, run := range info.Whole {
		v.Outbox.Good = append(v.Outbox.Good, seqRange(run))
	}
	return v
}

// outboxRunsShown bounds how many runs of good records a line names.
const outboxRunsShown = 8

// line describes which records are intact.
func (o *outboxState) line() string {
	good := "no record is kept"
	if len(o.Good) > 0 {
		var runs []string
		for i, run := range o.Good {
			if i == outboxRunsShown {
				runs = append(runs, fmt.Sprintf("and %d more runs", len(o.Good)-i))
				break
			}
			runs = append(runs, fmt.Sprintf("%d to %d", run.First, run.Last))
		}
		good = "records " + strings.Join(runs, ", ") + " are good"
	}
	return fmt.Sprintf("%s; %s published", good, output.Count(o.Published))
}
