package queries

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/bench/child"
	"github.com/countinghouse/countinghouse/bench/measure"
	"github.com/countinghouse/countinghouse/bench/results"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

const (
	// The exporter's time without trades is taken for idleFor, from settleFor after the first query on.
	settleFor = time.Minute
	idleFor   = time.Minute
	// closedDayTrades is how many trades the closed day has.
	closedDayTrades = 10_000_000
	// The day's files are counted once they have stayed the same for so many rounds of the exporter's upkeep.
	upkeepRound = 30 * time.Second
	quietRounds = 2
)

// AgeSuite returns the suite "age".
func AgeSuite() measure.Suite {
	return measure.Suite{
		Name:  results.AgeSuite,
		About: "what the number of a lake's files costs the exporter and the SQL server, and how many files a closed day leaves",
		Run:   runAge,
	}
}

var ageCases = []measure.Case{
	{Name: "the exporter's peak memory", Unit: "MiB", LowerIsBetter: true},
	{Name: "the exporter's processor time without trades", Unit: "%", LowerIsBetter: true},
	{Name: "the SQL server's peak memory", Unit: "MiB", LowerIsBetter: true},
	{Name: "from the start of both to the first answer", Unit: "s", LowerIsBetter: true},
	{Name: "the newest 100", Unit: "ms", LowerIsBetter: true},
	{Name: "a day's fees", Unit: "ms", LowerIsBetter: true},
}

func runAge(ctx context.Context, b *measure.Bench) error {
	sizes := []int{100, 100_000, 1_000_000}
	if b.Quick {
		sizes = []int{100, 3000}
	}
	contestant := func(files int) measure.Contestant {
		return measure.Contestant{System: measure.Number(float64(files)) + " files", Ours: files == sizes[0]}
	}
	samples := make(map[int][][]measure.Sample) // by size and case
	for run := range max(b.Runs, 1) {
		for _, files := range sizes {
			if !b.Wants(ageCases[0], contestant(files)) {
				continue
			}
			b.Announce(measure.Case{Name: "an old lake"}, contestant(files), run)
			values, err := measureAged(ctx, b, files)
			if err != nil {
				return fmt.Errorf("%d files: %w", files, err)
			}
			if samples[files] == nil {
				samples[files] = make([][]measure.Sample, len(ageCases))
			}
			for i, value := range values {
				samples[files][i] = append(samples[files][i], measure.Sample{Value: value})
			}
		}
	}
	for i, c := range ageCases {
		for _, files := range sizes {
			if samples[files] != nil {
				b.Add(c, contestant(files), samples[files][i])
			}
		}
	}
	return b.Compare(ctx, measure.Case{Name: results.ClosedDay, Unit: "files", LowerIsBetter: true}, measure.Contestant{
		System: "all tables", Ours: true, Run: func(ctx context.Context) (measure.Sample, error) { return measureClosedDay(ctx, b) },
	})
}

// openVenue returns a venue in a new directory, with its writer.
func openVenue(ctx context.Context, b *measure.Bench, perDay int) (v *venue, w *countinghouse.Writer, remove func(), err error) {
	dir, removeDir, err := b.Dir()
	if err != nil {
		return nil, nil, nil, err
	}
	v = &venue{dir: dir, perDay: perDay}
	if w, err = v.open(ctx); err != nil {
		removeDir()
		return nil, nil, nil, err
	}
	return v, w, func() { _ = w.Close(); removeDir() }, nil
}

func (v *venue) startExporter(w *countinghouse.Writer) (*child.Process, error) {
	command, err := child.Exporter("--shards", w.Shards(), "--lake", v.lake())
	if err != nil {
		return nil, err
	}
	return child.StartProcess(filepath.Join(v.dir, "exporter.log"), command...)
}

// measureAged returns a value for each of ageCases.
func measureAged(ctx context.Context, b *measure.Bench, files int) ([]float64, error) {
	v, w, remove, err := openVenue(ctx, b, tradesPerDay)
	if err != nil {
		return nil, err
	}
	defer remove()
	if err := v.publishDay(ctx, w, newRandom(), 0); err != nil {
		return nil, err
	}
	if err := runToEnd(ctx, child.Exporter, "--shards", w.Shards(), "--lake", v.lake(), "--once"); err != nil {
		return nil, err
	}
	if err := runToEnd(ctx, child.Age, "-lake", v.lake(), "-files", strconv.Itoa(files)); err != nil {
		return nil, err
	}
	if _, err := child.SQL(); err != nil { // it is built before the clock starts
		return nil, err
	}
	began := time.Now()
	exporter, err := v.startExporter(w)
	if err != nil {
		return nil, err
	}
	defer exporter.Stop(os.Interrupt)
	sql, err := startServer(ctx, v.lake())
	if err != nil {
		return nil, err
	}
	defer sql.stop(ctx)
	if _, err := sql.ask(ctx, textOf("the newest 100")); err != nil {
		return nil, err
	}
	firstAnswer := time.Since(began)
	idle, err := idleShare(ctx, exporter, b.Quick)
	if err != nil {
		return nil, err
	}
	newest, newestErr := sql.timer(textOf("the newest 100"))(ctx)
	fees, feesErr := sql.timer(textOf("a day's fees"))(ctx)
	exporterPeak, exporterErr := measure.PeakMiB(exporter.Pid)
	sqlPeak, sqlErr := measure.PeakMiB(sql.process.Pid)
	values := []float64{exporterPeak, 100 * idle, sqlPeak, firstAnswer.Seconds(), newest.Value, fees.Value}
	return values, errors.Join(newestErr, feesErr, exporterErr, sqlErr)
}

func textOf(name string) string {
	for _, q := range everyday {
		if q.name == name {
			return q.text
		}
	}
	return ""
}

// idleShare returns the share of a processor that a process takes once it has settled.
func idleShare(ctx context.Context, p *child.Process, quick bool) (float64, error) {
	settle, idle := settleFor, idleFor
	if quick {
		settle, idle = time.Second, time.Second
	}
	sleep.For(ctx, settle)
	before, beforeErr := measure.ProcessorTime(p.Pid)
	sleep.For(ctx, idle)
	after, afterErr := measure.ProcessorTime(p.Pid)
	return (after - before).Seconds() / idle.Seconds(), errors.Join(beforeErr, afterErr, p.Check(), ctx.Err())
}

// measureClosedDay publishes a day that has passed, beside an exporter, and counts the files that it leaves.
func measureClosedDay(ctx context.Context, b *measure.Bench) (measure.Sample, error) {
	trades, round := closedDayTrades, upkeepRound
	if b.Quick {
		trades, round = tradesPerDay, 2*time.Second
	}
	v, w, remove, err := openVenue(ctx, b, trades)
	if err != nil {
		return measure.Sample{}, err
	}
	defer remove()
	exporter, err := v.startExporter(w)
	if err != nil {
		return measure.Sample{}, err
	}
	defer exporter.Stop(os.Interrupt)
	if err := v.publishDay(ctx, w, newRandom(), 0); err != nil {
		return measure.Sample{}, err
	}
	var now lakeSize
	for quiet := 0; quiet < quietRounds; {
		sleep.For(ctx, round)
		before := now
		if now, err = sizeOf(v.lake()); err != nil || ctx.Err() != nil {
			return measure.Sample{}, errors.Join(err, ctx.Err(), exporter.Check())
		}
		quiet++
		if now != before || now.trades < int64(trades) {
			quiet = 0
		}
	}
	peak, err := measure.PeakMiB(exporter.Pid)
	more := map[string]float64{results.LakeBytes: float64(now.bytes) / float64(trades), results.ExporterPeak: peak}
	return measure.Sample{Value: float64(now.files), More: more}, errors.Join(err, exporter.Check())
}

type lakeSize struct{ files, bytes, trades int64 }

// sizeOf adds up what the current snapshots of a lake's tables say.
func sizeOf(lake string) (size lakeSize, err error) {
	hints, err := filepath.Glob(filepath.Join(lake, "exchange", "*", "metadata", "version-hint.text"))
	for _, hint := range hints {
		summary, err := currentSummary(hint)
		if err != nil {
			return size, err
		}
		total := func(key string) int64 {
			n, _ := strconv.ParseInt(summary["total-"+key], 10, 64) // 0 without a snapshot
			return n
		}
		size.files, size.bytes = size.files+total("data-files"), size.bytes+total("files-size")
		if filepath.Base(filepath.Dir(filepath.Dir(hint))) == "trades" {
			size.trades = total("records")
		}
	}
	return size, err
}

func currentSummary(hint string) (map[string]string, error) {
	version, err := os.ReadFile(hint)
	if len(version) == 0 || err != nil { // the exporter is writing it
		return nil, err
	}
	text, err := os.ReadFile(filepath.Join(filepath.Dir(hint), fmt.Sprintf("v%s.metadata.json", version)))
	if err != nil {
		return nil, err
	}
	var metadata struct {
		Current   int64 `json:"current-snapshot-id"`
		Snapshots []struct {
			ID      int64             `json:"snapshot-id"`
			Summary map[string]string `json:"summary"`
		} `json:"snapshots"`
	}
	err = json.Unmarshal(text, &metadata)
	for _, s := range metadata.Snapshots {
		if s.ID == metadata.Current {
			return s.Summary, err
		}
	}
	return nil, err
}
