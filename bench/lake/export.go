package lake

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress/zstd"

	"github.com/countinghouse/countinghouse/bench/measure"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

func compareExport(ctx context.Context, b *measure.Bench, shards *laketest.Shards, day []record.Record) error {
	c := measure.Case{Name: fmt.Sprintf("export of %s records", measure.Number(float64(len(day)))), Unit: "records/cpu-s"}
	return b.Compare(ctx, c,
		measure.Contestant{
			System: "exporter", Ours: true, Durable: "files are synced",
			Note: "reads the day of a synthetic flow from two shards of one replica; the processor time is that of the exporter, without the shards'",
			Run: exportTo(b, len(day), func(ctx context.Context, dir string) error {
				through, err := exportOnce(ctx, shards.Client, dir)
				if last := day[len(day)-1].GlobalSeq; err == nil && through != last {
					err = fmt.Errorf("exported up to record %d, not %d", through, last)
				}
				return err
			}),
		},
		measure.Contestant{
			System: "one Parquet file (floor)", Durable: "files are synced",
			Note: "the same records from memory: a column for each field of the header, and the body as bytes",
			Run: exportTo(b, len(day), func(_ context.Context, dir string) error {
				return writePlain(filepath.Join(dir, "records.parquet"), day)
			}),
		},
	)
}

// exportTo measures writing n records to an empty directory.
func exportTo(b *measure.Bench, n int, write func(ctx context.Context, dir string) error) func(context.Context) (measure.Sample, error) {
	return func(ctx context.Context) (measure.Sample, error) {
		dir, remove, err := b.Dir()
		if err != nil {
			return measure.Sample{}, err
		}
		defer remove()
		processor, elapsed, err := spend(func() error { return write(ctx, dir) })
		if err != nil {
			return measure.Sample{}, err
		}
		bytes, err := bytesIn(dir)
		return measure.Sample{Value: float64(n) / processor, More: map[string]float64{
			"bytes/record": float64(bytes) / float64(n), "records/s elapsed": float64(n) / elapsed,
		}}, err
	}
}

// exportOnce exports the shards' records to a lake in dir.
func exportOnce(ctx context.Context, shards *client.Client, dir string) (through uint64, err error) {
	to, err := warehouse.Open(ctx, dir, warehouse.Options{})
	if err != nil {
		return 0, err
	}
	return export.New(export.Config{Client: shards, Lake: to, Log: slog.New(slog.DiscardHandler)}).Once(ctx)
}

// bytesIn returns the size of all files below dir.
func bytesIn(dir string) (total int64, err error) {
	err = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		info, err := entry.Info()
		if err == nil {
			total += info.Size()
		}
		return err
	})
	return total, err
}

// plainRow is a record without conversion.
type plainRow struct {
	Type       uint8                 `parquet:"type"`
	Flags      uint16                `parquet:"flags"`
	Seq        uint64                `parquet:"seq"`
	GlobalSeq  uint64                `parquet:"global"`
	Time       int64                 `parquet:"time"`
	Instrument string                `parquet:"instrument,dict"`
	Body       [record.BodySize]byte `parquet:"body"`
}

// writePlain writes records to one Parquet file, compressed like those of the lake.
func writePlain(path string, records []record.Record) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	defer f.Close()
	out := parquet.NewGenericWriter[plainRow](f, parquet.Compression(&zstd.Codec{Level: zstd.SpeedFastest}))
	names := make(map[record.Symbol]string)
	rows := make([]plainRow, 1<<12)
	for len(records) > 0 {
		n := min(len(rows), len(records))
		for i := range rows[:n] {
			r := &records[i]
			name, ok := names[r.Instrument]
			if !ok {
				name = r.Instrument.String()
				names[r.Instrument] = name
			}
			rows[i] = plainRow{uint8(r.Type), uint16(r.Flags), r.Seq, r.GlobalSeq, r.Time, name, r.Body}
		}
		if _, err := out.Write(rows[:n]); err != nil {
			return err
		}
		records = records[n:]
	}
	return errors.Join(out.Close(), f.Sync())
}
