package exchange

import (
	"context"

	"github.com/countinghouse/countinghouse/exchange/rebuild"
	"github.com/countinghouse/countinghouse/exchange/statefile"
	"github.com/countinghouse/countinghouse/record"
)

// replayRun is one rebuild, with progress reports and a check against the known state.
type replayRun struct {
	After    *rebuild.Rebuilder       // the state to start from; nil for an empty exchange
	Total    uint64                   // records expected, for progress
	Progress func(done, total uint64) // nil for none
	Known    *statefile.State         // checked when the replay passes it; nil for none
}

// progressRecords is how many records are applied between two progress reports.
const progressRecords = 1 << 10

// Run replays src to its end. If records are missing, the error wraps rebuild.ErrGap or
// rebuild.ErrTorn, and the rebuilder stays at the last complete transaction.
func (p *replayRun) Run(ctx context.Context, src rebuild.Source) (*rebuild.Rebuilder, error) {
	b, err := p.begin()
	if err != nil {
		return nil, err
	}
	done := uint64(0)
	p.report(done)
	err = b.AddAll(ctx, src, func(r *record.Record) error {
		if done++; done%progressRecords == 0 {
			p.report(done)
		}
		if p.Known != nil && r.GlobalSeq == p.Known.GlobalSeq {
			return p.Known.Compare(b)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return b, b.End()
}

func (p *replayRun) begin() (*rebuild.Rebuilder, error) {
	if p.After == nil {
		return rebuild.New(), nil
	}
	if p.Known != nil && p.Known.GlobalSeq > 0 && p.Known.GlobalSeq == p.After.GlobalSeq() {
		return p.After, p.Known.Compare(p.After)
	}
	return p.After, nil
}

func (p *replayRun) report(done uint64) {
	if p.Progress != nil {
		p.Progress(done, p.Total)
	}
}
