package host

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/recorder/presence"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// The files of a directory with abandoned records.
const (
	recordsFile = "records"
	// EventsFile has the feed's transactions as JSON, one a line.
	EventsFile = "events.jsonl"
)

// keeping is sites.Program.
type keeping struct {
	Program
	site *Site
}

// Keep writes a directory beside the outbox. A repeated call writes the same files again.
func (k keeping) Keep(ctx context.Context, a *storagepb.Abandonment) error {
	dir := fmt.Sprintf("%s.abandoned-%s-%d", k.site.outboxDir, lineage.Name(a.History).ID(), a.Fork)
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return err
	}
	if err := writeSynced(filepath.Join(dir, recordsFile), func(w io.Writer) error { return k.copyRecords(ctx, a, w) }); err != nil {
		return err
	}
	if err := writeSynced(filepath.Join(dir, EventsFile), func(w io.Writer) error { return k.site.options.WriteEvents(ctx, k.site.client, a.Fork, w) }); err != nil {
		return err
	}
	a.Kept = presence.Name(dir)
	return errors.Join(syncPath(dir), syncPath(filepath.Dir(dir)))
}

// copyRecords also counts them. It fails unless it reaches the last one.
func (k keeping) copyRecords(ctx context.Context, a *storagepb.Abandonment, to io.Writer) error {
	from := history.Of(k.site.client).Follow(a.Fork).Until(ctx, a.Last)
	defer from.Close()
	for {
		r, err := from.Next()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		switch r.Type {
		case record.TypeOrderInsert, record.TypeDecimalOrder, record.TypeEngineOrder:
			a.Orders++
		case record.TypeTradeExecuted, record.TypeDecimalTrade, record.TypeEngineTrade:
			a.Trades++
		case record.TypeDeposit, record.TypeWithdraw, record.TypeCashAdjusted, record.TypeTradeBusted, record.TypeDecimalBust,
			record.TypeEngineBust:
			a.Transfers++
		}
		if _, err := to.Write(r.Bytes()); err != nil {
			return err
		}
	}
}

func writeSynced(path string, write func(io.Writer) error) error {
	f, err := os.OpenFile(path+".tmp", os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o640)
	if err != nil {
		return err
	}
	w := bufio.NewWriterSize(f, 1<<20)
	if err := errors.Join(write(w), w.Flush(), f.Sync(), f.Close()); err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return os.Rename(f.Name(), path)
}

func syncPath(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
