// Package command is the command line of a restore.
package command

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/cli/shell"
	"github.com/countinghouse/countinghouse/lake/reach"
	"github.com/countinghouse/countinghouse/lake/readback"
	"github.com/countinghouse/countinghouse/lake/restore"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

const timeLayout = "2006-01-02 15:04:05.000 UTC"

type flags struct {
	shards    reach.Shards
	log       program.Log
	lake      string
	catalog   warehouse.Options
	at        point
	shard     string
	allowTorn bool
	format    output.Format
}

// New returns the command "restore".
func New() *cobra.Command {
	f := flags{format: output.Human}
	cmd := &cobra.Command{
		Use:   "restore --from DIR|URL (--shards FILE | --data-dir DIR) [--at TIME|NUMBER]",
		Short: "Restore the records of a lake into empty shards",
		Long: "Restores the records of a lake into empty shards, with the same bytes and the same chain hashes. An\n" +
			"exchange that starts on these shards with an empty outbox has the state as it was.\n\n" +
			"It can be interrupted at any time. The next run resumes it. Until it has succeeded, no\n" +
			"exchange starts on the shards. It does not touch shards that hold anything else.",
		Example: "  countinghouse restore --from /data/lake --data-dir /data/restored\n" +
			"  countinghouse restore --from s3://lakes/exchange --shards shards.yaml --at 2026-12-14T10:30:00Z",
		Args: program.FlagsOnly,
		RunE: func(cmd *cobra.Command, _ []string) error { return withEarlierPoint(f.run(cmd)) },
	}
	f.shards.Bind(cmd)
	f.log.Bind(cmd.Flags())
	fs := cmd.Flags()
	fs.Lookup("data-dir").Usage = "`directory` for a new cluster on this machine, or with one from an earlier restore"
	fs.StringVar(&f.lake, "from", "", "`directory or URL` (s3://BUCKET/PREFIX) of the lake")
	fs.Var(&f.at, "at", "restore up to the first record that is later than this `time`, such as 2026-12-14T10:30:00Z, or the state after this global sequence number (default: all)")
	fs.BoolVar(&f.allowTorn, "allow-torn", false, "restore a copy whose newest commits are incomplete, as far as it is whole")
	fs.StringVar(&f.shard, "shard", "", "restore only the shard with this `name`, which has lost the journal, or lacks records that the journal has dropped, or which the Kubernetes operator has prepared; the exchange keeps using the others")
	reach.BindCatalog(cmd, &f.catalog)
	fs.VarP(&f.format, "output", "o", `"table" for people, "json" for machines`)
	return cmd
}

func (f *flags) run(cmd *cobra.Command) (err error) {
	if _, err := warehouse.Location(f.lake); err != nil {
		return fmt.Errorf("%w: --from: %w", program.ErrUsage, err)
	}
	if !f.shards.Given() {
		return fmt.Errorf("%w: --data-dir: name a new directory, or the shard map of empty shards with --shards", program.ErrUsage)
	}
	if f.shard != "" && f.shards.File == "" {
		return fmt.Errorf("%w: --shard: name the shard map of the whole cluster with --shards", program.ErrUsage)
	}
	log, err := f.log.Logger(cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	ctx := cmd.Context()
	f.catalog.Log = log
	lake, err := warehouse.Open(ctx, f.lake, f.catalog)
	if errors.Is(err, warehouse.ErrCatalog) {
		return fmt.Errorf("%w: --catalog-url: %w", program.ErrUsage, err)
	}
	if err != nil {
		return fmt.Errorf("%w: --from: %w", program.ErrUsage, err)
	}
	p := output.New(f.format, cmd.OutOrStdout(), cmd.ErrOrStderr())
	defer p.Done()
	began := time.Now()
	p.Progress("looking for the end of the last transaction")
	contents, err := readback.Load(ctx, lake)
	if errors.Is(err, readback.ErrEmpty) {
		return fmt.Errorf("%w: --from: %w", program.ErrUsage, err)
	}
	if err != nil {
		return err
	}
	cut, err := contents.Cut(ctx, f.at.Point)
	if errors.Is(err, readback.ErrOutside) {
		return fmt.Errorf("%w: --at: %w", program.ErrUsage, err)
	}
	if err != nil {
		return err
	}
	var stop readback.Stop
	if f.at.Time != 0 {
		if stop, err = contents.StopAt(ctx, f.at.Time); err != nil {
			return err
		}
	}
	torn, err := f.checkTorn(ctx, lake, contents, stop)
	if err != nil {
		return err
	}
	if err := f.describeCluster(ctx, contents, cut); err != nil {
		return err
	}
	return f.shards.Run(ctx, log, func(ctx context.Context, c *client.Client) error {
		if f.shard != "" && c.Map().Shard(f.shard) == nil {
			return f.awaitMap(ctx)
		}
		restored, err := restore.Run(ctx, restore.Config{
			Client: c, Lake: lake, Cut: cut, Shard: f.shard, Fence: f.at.Point != readback.Point{},
			Progress: func(done uint64) {
				p.Progress("%s of %s records are restored", output.Count(done), output.Count(cut.Records))
			},
		})
		switch {
		case errors.Is(err, restore.ErrNotEmpty), errors.Is(err, restore.ErrOwner), errors.Is(err, restore.ErrInUse):
			return fmt.Errorf("%w: %s: %w", program.ErrUsage, f.target(), err)
		case err != nil:
			return err
		}
		sequence, err := contents.Sequence(ctx, cut)
		if err != nil {
			log.Warn("all is restored, but the engine's last sequence number was not read: its writer reports it", "error", err)
		}
		return f.print(p, cut, sequence, stop, restored, torn, time.Since(began))
	})
}

// withEarlierPoint adds to the error of a damaged data file how to restore the records before it.
func withEarlierPoint(err error) error {
	if d, is := errors.AsType[*readback.DamagedError](err); is && d.Before > 0 {
		return fmt.Errorf("%w, or restore what is whole, with --at %d", err, d.Before)
	}
	return err
}

// checkTorn refuses a torn copy, unless the user accepts the loss or asks for a point before it. It returns what the summary
// says of the tear. No loss is accepted that a repair would avoid.
func (f *flags) checkTorn(ctx context.Context, lake *warehouse.Lake, contents *readback.Contents, stop readback.Stop) (string, error) {
	s := lake.TornCopy()
	if s == nil {
		return "", nil
	}
	end, err := contents.Cut(ctx, readback.Point{})
	if err != nil {
		return "", err
	}
	torn := fmt.Sprintf("the lake is torn: %v: the records after number %d are left out", s.Torn, end.GlobalSeq)
	if s.Claimed > end.GlobalSeq {
		torn += fmt.Sprintf(", at least %d", s.Claimed-end.GlobalSeq)
	}
	// Cut has refused a number beyond the end.
	if f.at.GlobalSeq != 0 || stop.GlobalSeq != 0 {
		return torn, nil
	}
	canMend, err := lake.CanMend(ctx)
	if err != nil {
		return "", err
	}
	if canMend && s.Through < s.Claimed {
		return "", fmt.Errorf("%s: it can mend itself: %s", torn, lake.Command("exporter --scrub --lake"))
	}
	if f.allowTorn {
		return torn, nil
	}
	return "", fmt.Errorf("%s: copy it again, or accept that with --allow-torn or --at %d (on Kubernetes, spec.restore.at)", torn, end.GlobalSeq)
}

// describeCluster tells the shards what a new cluster in --data-dir must be like.
func (f *flags) describeCluster(ctx context.Context, contents *readback.Contents, cut readback.Cut) error {
	streams, err := contents.Streams(ctx, cut.GlobalSeq)
	if err != nil {
		return err
	}
	for _, sym := range streams {
		f.shards.New = append(f.shards.New, sym.String())
	}
	f.shards.Foreign, err = contents.Foreign(ctx)
	return err
}

// mapWait is how long a new shard may take to get into the shard map.
const mapWait = 2 * time.Minute

// awaitMap waits for a new shard map, which cancels ctx.
func (f *flags) awaitMap(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(mapWait):
		return fmt.Errorf("%w: --shard: the shard map has no shard %s", program.ErrUsage, f.shard)
	}
}

// target returns the flag that names the shards.
func (f *flags) target() string {
	if f.shards.File != "" {
		return "--shards"
	}
	return "--data-dir"
}

func (f *flags) print(p *output.Printer, cut readback.Cut, sequence *uint64, stop readback.Stop, streams []restore.Stream, torn string, took time.Duration) error {
	at := time.Unix(0, cut.Time).UTC()
	if f.format == output.JSON {
		summary := map[string]any{"global_seq": cut.GlobalSeq, "time": at, "records": cut.Records, "seconds": took.Seconds(), "streams": streams}
		if sequence != nil {
			summary["sequence"] = *sequence
		}
		if stop.GlobalSeq != 0 {
			summary["stopped_before"] = map[string]any{"global_seq": stop.GlobalSeq, "time": time.Unix(0, stop.Time).UTC(), "late_records": stop.Late}
		}
		if torn != "" {
			summary["torn"] = torn
		}
		return p.JSON(summary)
	}
	var rows [][]string
	var held uint64
	for _, s := range streams {
		held += s.Records
		rows = append(rows, []string{s.Instrument, s.Shard, output.Count(s.Records), s.Chain})
	}
	p.Table([]string{"stream", "shard", "records", "chain hash"}, rows)
	p.Line("\nrestored in %.1f s: %s records, up to number %d of %s", took.Seconds(), output.Count(cut.Records), cut.GlobalSeq, at.Format(timeLayout))
	if sequence != nil {
		p.Line("it reaches up to your engine's transaction %d: publish later ones again", *sequence)
	}
	if stop.GlobalSeq != 0 {
		p.Line("stopped before record %d of %s, the first that is later than --at", stop.GlobalSeq, time.Unix(0, stop.Time).UTC().Format(timeLayout))
	}
	if stop.Late > 0 {
		p.Line("records that were published after it with a time up to --at are left out: %s, the last being number %d", output.Count(stop.Late), stop.LastLate)
	}
	if torn != "" {
		p.Line("%s", torn)
	}
	if f.shard == "" && held < cut.Records {
		p.Line("%s of them are of expired contracts and stay in the lake: an exchange needs an exporter's checkpoint, see --checkpoints-from", output.Count(cut.Records-held))
	}
	switch dir := f.shards.DataDir(); {
	case f.shards.Foreign && f.shards.Embedded():
		p.Line("\nopen your engine's writer with the directory %s and no shard map, or run: countinghouse sidecar --dir %[1]s", shell.Quote(dir))
		p.Line("or, with a lake and SQL: countinghouse up --dir %s", shell.Quote(dir))
		p.Line("then publish from the sequence number that it reports")
	case f.shards.Foreign && f.shard == "":
		p.Line("\nstart your engine's writer or sidecar on these shards with a new directory, and publish from the sequence number that it reports")
	case dir != "":
		p.Line("\nrun the shards:      countinghouse cluster up --data-dir %s", shell.Quote(dir))
		p.Line("and an exchange:     exchange --shards %s --outbox NEWDIR", shell.Quote(filepath.Join(dir, localcluster.MapFile)))
	}
	return nil
}

// point is the value of --at.
type point struct{ readback.Point }

// String returns the flag's value, "" for the end.
func (p *point) String() string {
	switch {
	case p.GlobalSeq != 0:
		return strconv.FormatUint(p.GlobalSeq, 10)
	case p.Time != 0:
		return time.Unix(0, p.Time).UTC().Format(time.RFC3339Nano)
	}
	return ""
}

// Type names the flag's type in help texts.
func (p *point) Type() string { return "point" }

// Set parses the flag's value.
func (p *point) Set(s string) error {
	if day, err := time.Parse("20060102", s); err == nil && day.Year()/100 == 20 {
		return fmt.Errorf("%s could be a day or the number of a record: write a time such as %s, or record:%[1]s", s, day.Format(time.RFC3339))
	}
	if globalSeq, err := strconv.ParseUint(strings.TrimPrefix(s, "record:"), 10, 64); err == nil && globalSeq > 0 {
		p.Point = readback.Point{GlobalSeq: globalSeq}
		return nil
	}
	t, err := time.Parse(time.RFC3339Nano, s)
	if err != nil {
		return fmt.Errorf("%q is neither a time such as 2026-12-14T10:30:00Z nor the number of a record", s)
	}
	// Sub saturates where UnixNano overflows, and 0 would mean the end.
	p.Point = readback.Point{Time: max(int64(t.Sub(time.Unix(0, 0))), 1)}
	return nil
}
