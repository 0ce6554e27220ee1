// Package backup verifies a lake or its copy, and has the commands "lake verify" and "lake adopt".
package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/exchange/checkpoint"
	"github.com/countinghouse/countinghouse/lake/history"
	"github.com/countinghouse/countinghouse/lake/readback"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

// report is the result of a verification.
type report struct {
	Lake        string         `json:"lake"`
	ID          string         `json:"id"`
	History     lineage.Name   `json:"history,omitempty"`
	GlobalSeq   uint64         `json:"global_seq"`
	Time        time.Time      `json:"time"`
	End         clusters.End   `json:"end"`
	Records     uint64         `json:"records"`
	Checkpoints int            `json:"checkpoints"`
	Cluster     string         `json:"cluster,omitempty"` // as the checkpoints name it
	Streams     []streamReport `json:"streams"`
	Copy        bool           `json:"copy"`
	Torn        string         `json:"torn,omitempty"`
	Adopted     bool           `json:"adopted"`
	Backup      bool           `json:"backup,omitempty"`   // the adoption has registered it with the shards
	Sequence    *uint64        `json:"sequence,omitempty"` // of a foreign engine's last transaction
	Unfinished  int64          `json:"unfinished_rows,omitempty"`
	// If shards were compared: their last durable record, and how many records the lake lacks.
	Stored  *uint64 `json:"stored_global_seq,omitempty"`
	Missing *uint64 `json:"missing_records,omitempty"`

	opening *record.Record // see clusters.History
}

type streamReport struct {
	Instrument string `json:"instrument"`
	Records    uint64 `json:"records"`
	Chain      string `json:"chain"`
	Compared   uint64 `json:"compared"` // the records that a shard's chain hash confirms
}

// verify reads every record and checkpoint of a lake. If c is not nil, it compares the chain hashes with those of the shards.
func verify(ctx context.Context, l *warehouse.Lake, c *client.Client, progress func(done, all uint64)) (*report, error) {
	contents, err := readback.Load(ctx, l)
	if err != nil {
		return nil, err
	}
	if err := contents.Check(ctx, contents.Through); err != nil {
		return nil, err
	}
	cut, err := contents.Cut(ctx, readback.Point{})
	if err != nil {
		return nil, err
	}
	all := make(streams)
	if c != nil {
		if err := all.ask(ctx, c, contents); err != nil {
			return nil, err
		}
	}
	r := &report{Lake: l.Root(), ID: contents.ID, History: contents.History, GlobalSeq: cut.GlobalSeq, Time: time.Unix(0, cut.Time).UTC()}
	if c != nil {
		stored, err := all.end(ctx, c)
		if err != nil {
			return nil, err
		}
		r.Stored, r.Missing = &stored, new(stored-min(stored, r.GlobalSeq))
	}
	last, latest, beforeMarks := "", int64(0), uint64(0)
	if err := contents.Read(ctx, 0, contents.Through, record.Symbol{}, func(rs []record.Record) error {
		if end := &rs[len(rs)-1]; end.GlobalSeq == contents.Through {
			last = history.NameOf(end)
		}
		if rs[0].Seq == 1 && rs[0].Instrument.String() == record.AccountStream {
			r.opening = new(rs[0])
		}
		for i := range rs {
			latest = max(latest, rs[i].Time)
			if !rs[i].IsSequenceMark() {
				beforeMarks = max(beforeMarks, rs[i].GlobalSeq)
			}
		}
		r.Records += uint64(len(rs))
		progress(r.Records, cut.Records)
		return all.of(rs[0].Instrument).add(rs)
	}); err != nil {
		return nil, err
	}
	r.End = clusters.End{GlobalSeq: contents.Through, Marks: contents.Through - beforeMarks, Time: time.Unix(0, latest).UTC()}
	if r.Records != cut.Records || last != contents.Last {
		return nil, fmt.Errorf("%w: it should have %d that end with %q, and has %d that end with %q", readback.ErrMissingRecords, cut.Records, contents.Last, r.Records, last)
	}
	for _, sym := range slices.SortedFunc(maps.Keys(all), record.Symbol.Compare) {
		s := all[sym]
		if s.Seq > 0 {
			r.Streams = append(r.Streams, streamReport{sym.String(), s.Seq, fmt.Sprintf("%08x", s.Chain), min(s.Seq, s.held.GetLastSeq())})
		}
		if err := s.finish(ctx, c, sym, contents.Through); err != nil {
			return nil, err
		}
	}
	if r.Sequence, err = contents.Sequence(ctx, cut); err != nil {
		return nil, err
	}
	return r, r.readCheckpoints(ctx, l)
}

func (r *report) readCheckpoints(ctx context.Context, l *warehouse.Lake) error {
	globalSeqs, err := l.Checkpoints(ctx)
	if err != nil {
		return err
	}
	for _, globalSeq := range globalSeqs {
		if globalSeq > r.GlobalSeq {
			continue
		}
		content, err := l.Get(ctx, l.CheckpointPath(globalSeq))
		if errors.Is(err, fs.ErrNotExist) { // an exporter has replaced it
			continue
		}
		if err != nil {
			return err
		}
		cluster, s, err := checkpoint.Parse(content, globalSeq)
		if r.Cluster = cluster; err == nil {
			err = r.History.Check("it", lineage.Name(s.History), s.GlobalSeq)
		}
		if errors.Is(err, record.ErrVersion) {
			return fmt.Errorf("%s: %w", l.CheckpointPath(globalSeq), err)
		}
		if err != nil {
			return fmt.Errorf("%s: %w: copy it again, or remove it, and the next trimming writes a new one (on Kubernetes, see \"Files in a pod\" in docs/repair/README.md)", l.CheckpointPath(globalSeq), err)
		}
		r.Checkpoints++
	}
	return nil
}
