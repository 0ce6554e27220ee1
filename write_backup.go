//go:build linux

package countinghouse

import (
	"context"
	"errors"
)

// Backup says how far the lake is.
type Backup struct {
	Exported   uint64 // position up to which it is complete; 0 if no exporter has said so
	LagRecords uint64 // durable records that it lacks
	Problem    string // why it is stuck or not whole; empty if no reason is known
}

// Backup asks storage how far the lake is. It waits for the journal's shard until ctx ends.
func (w *Writer) Backup(ctx context.Context) (Backup, error) {
	state, err := w.recorder.Client().Journal(ctx)
	if err != nil {
		return Backup{}, err
	}
	b := state.Backup()
	if b == nil {
		return Backup{}, errors.New("the journal is not open")
	}
	return Backup{Exported: b.Exported, LagRecords: b.LagRecords, Problem: b.Problem}, nil
}
