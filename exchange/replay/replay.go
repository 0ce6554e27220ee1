// Package replay reconstructs an exchange from its records.
package replay

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/countinghouse/countinghouse/exchange/rebuild"
	"github.com/countinghouse/countinghouse/exchange/statefile"
)

// Replay drives a rebuild.
type Replay struct {
	After    *rebuild.Rebuilder       // the state to start from; nil for an empty exchange
	Total    uint64                   // records expected, for progress
	Progress func(done, total uint64) // nil for none
	Known    *statefile.State         // checked when the replay passes it; nil for none
}

// chunkRecords is how many records are applied between context checks and progress reports.
const chunkRecords = 1 << 14

// Run replays src to its end. If records are missing, the error wraps rebuild.ErrGap or
// rebuild.ErrTorn, and the rebuilder stays at the last complete transaction.
func (p *Replay) Run(ctx context.Context, src rebuild.Source) (*rebuild.Rebuilder, error) {
	b, err := p.begin()
	if err != nil {
		return nil, err
	}
	for n := uint64(0); ; n++ {
		if n%chunkRecords == 0 {
			if err := p.pause(ctx, n); err != nil {
				return nil, err
			}
		}
		r, err := src.Next()
		if errors.Is(err, io.EOF) {
			return b, b.End()
		}
		if err != nil {
			return nil, fmt.Errorf("replay after record %d: %w", b.GlobalSeq(), err)
		}
		if err := b.Add(r); err != nil {
			return nil, err
		}
		if p.Known != nil && r.GlobalSeq == p.Known.GlobalSeq {
			if err := p.Known.Compare(b); err != nil {
				return nil, err
			}
		}
	}
}

func (p *Replay) begin() (*rebuild.Rebuilder, error) {
	if p.After == nil {
		return rebuild.New(), nil
	}
	if p.Known != nil && p.Known.GlobalSeq > 0 && p.Known.GlobalSeq == p.After.GlobalSeq() {
		return p.After, p.Known.Compare(p.After)
	}
	return p.After, nil
}

func (p *Replay) pause(ctx context.Context, done uint64) error {
	if p.Progress != nil {
		p.Progress(done, p.Total)
	}
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("replay: %w", err)
	}
	return nil
}
