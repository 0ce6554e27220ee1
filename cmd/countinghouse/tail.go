package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/exchange/inquiry"
	"github.com/countinghouse/countinghouse/feed"
	"github.com/countinghouse/countinghouse/feed/bookmark"
	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/identity/keys"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
)

// feedTail is the command tail without an instrument.
type feedTail struct {
	servers, instruments []string
	accounts             []uint
	after                string
	positionFile         string
	clusters             string
	onlyClusters         []string
}

func (f *feedTail) bind(cmd *cobra.Command) {
	cmd.Flags().StringSliceVar(&f.servers, "server", nil, "read from one of these `addresses`, which serve the same feed, instead of --shards; a key is taken from $"+keys.Variable)
	cmd.Flags().StringVar(&f.clusters, "clusters", "", "read the common feed of the clusters that this `file` lists, instead of --shards")
	cmd.Flags().StringSliceVar(&f.onlyClusters, "cluster", nil, "print only the common feed's events of the clusters with these `names`")
	cmd.Flags().StringSliceVar(&f.instruments, "instrument", nil, "print only the feed's events of these `instruments`")
	cmd.Flags().UintSliceVar(&f.accounts, "account", nil, "print only the feed's events of these `accounts`")
	cmd.Flags().StringVar(&f.after, "after", "", "start the feed after this `position` or global sequence number, or at a time in RFC 3339, \"oldest\" or \"now\"")
	cmd.Flags().StringVar(&f.positionFile, "position-file", "", "keep the feed's position in this `file`, and go on from there; --after then counts only for the first run")
	cmd.MarkFlagsMutuallyExclusive("position-file", "last")
	cmd.MarkFlagsOneRequired("shards", "server", "clusters")
	cmd.MarkFlagsMutuallyExclusive("shards", "server", "clusters")
	cmd.MarkFlagsMutuallyExclusive("clusters", "tls-dir")
	cmd.MarkFlagsMutuallyExclusive("after", "from")
	cmd.MarkFlagsMutuallyExclusive("after", "last")
}

// checkUnused refuses the feed's flags for the tail of one stream.
func (f *feedTail) checkUnused(cmd *cobra.Command) error {
	for _, name := range []string{"server", "clusters", "cluster", "instrument", "account", "after", "position-file"} {
		if cmd.Flags().Changed(name) {
			return program.Exit(program.ExitUsage, fmt.Errorf("--%s is for the feed: name the instrument with --instrument instead of as an argument", name))
		}
	}
	return nil
}

func (f *feedTail) request(cmd *cobra.Command, types []string, from uint64, follow bool) *feedpb.FollowRequest {
	req := &feedpb.FollowRequest{After: f.after, Clusters: f.onlyClusters, Instruments: f.instruments, Types: types, UntilNow: !follow, Corrections: true}
	for _, account := range f.accounts {
		req.Accounts = append(req.Accounts, uint64(account))
	}
	if from > 0 || cmd.Flags().Changed("after") && f.after == "" { // a script's first position is empty
		req.After = strconv.FormatUint(max(from, 1)-1, 10)
	}
	return req
}

func (f *feedTail) open(cmd *cobra.Command, t *target) (*feed.Client, error) {
	source, err := certificate(t.tlsDir)
	switch log := slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), nil)); {
	case err != nil:
		return nil, err
	case t.replica != "":
		return nil, errors.New("--replica: the feed comes from the leaders: name an instrument, or leave the flag out")
	case f.clusters != "":
		return feed.OfClusters(f.clusters, "", inquiry.Dial, log)
	case len(f.servers) > 0 && source == nil && keys.FromEnvironment() != "":
		return feed.OfServersWithKey(f.servers, keys.FromEnvironment(), log)
	case len(f.servers) > 0:
		return feed.OfServers(f.servers, source, log)
	default:
		return feed.OfShards(t.shards, "", source, log)
	}
}

// run prints the feed, and keeps the position's file if there is one.
func (f *feedTail) run(cmd *cobra.Command, t *target, req *feedpb.FollowRequest, last uint64, format output.Format) error {
	if f.positionFile == "" {
		return f.print(cmd, t, req, last, format, func(string) error { return nil })
	}
	file, saved, err := bookmark.Open(f.positionFile, cmd.OutOrStdout())
	if err != nil {
		return program.Exit(program.ExitUsage, fmt.Errorf("--position-file: %w", err))
	}
	req.After = cmp.Or(saved, req.After, "0")
	cmd.SetOut(file)
	err = f.print(cmd, t, req, last, format, file.Mark)
	if err != nil {
		err = fmt.Errorf("%w (to go on from another position, write it into %s)", err, f.positionFile)
	}
	return errors.Join(err, file.Close(cmd.Context()))
}

// print calls printed with each position that it has reached. If the request has no position, it begins with the last events that pass its filters, in each cluster.
func (f *feedTail) print(cmd *cobra.Command, t *target, req *feedpb.FollowRequest, last uint64, format output.Format, printed func(string) error) error {
	c, err := f.open(cmd, t)
	if err != nil {
		return program.Exit(program.ExitUsage, err)
	}
	defer c.Close()
	ctx, started := untilFirst(cmd.Context(), t.timeout.orDefault())
	c.StuckMax = t.timeout.orDefault()
	ends := map[string]uint64{} // by cluster
	if req.After == "" {
		req.After, err = c.Rewind(ctx, req.Clusters, func(cluster string, own *feed.Client, end uint64) (string, error) {
			ends[cluster] = end
			return beforeEnd(ctx, own, req, end, last, cmd.ErrOrStderr(), started)
		})
	}
	// A common position would include what is left out of another cluster, so only one cluster's feed is cut at its end.
	end, isCut := ends[""]
	at, past := "", false
	if err == nil {
		err = c.Follow(ctx, req, func(tx *feedpb.Transaction) error {
			started()
			if isCut && req.UntilNow && len(tx.Events) > 0 {
				past = tx.Events[0].GlobalSeq > end
			}
			if past {
				return nil
			}
			at = tx.Position
			if err := printTransaction(cmd.OutOrStdout(), tx, format); err != nil {
				return err
			}
			return printed(at)
		})
	}
	switch st := status.Convert(err); {
	case feed.IsIncomplete(err):
		return program.Exit(program.ExitUnavailable, fmt.Errorf("%s; go on with --after %s", st.Message(), at))
	case errors.Is(context.Cause(ctx), errNoAnswer):
		return reached(fmt.Errorf("%w: %s", errNoAnswer, st.Message()))
	case st.Code() == codes.InvalidArgument:
		return program.Exit(program.ExitUsage, errors.New(st.Message()))
	case err != nil && (req.UntilNow || !errors.Is(err, context.Canceled)):
		return program.Exit(program.ExitFailed, errors.New(st.Message()))
	case format != output.JSON && at != "" && f.positionFile == "":
		fmt.Fprintf(cmd.ErrOrStderr(), "go on with --after %s\n", at)
	}
	return nil
}

// actLookBack is more than the number of records in which a transaction states its act.
const actLookBack = 32

// beforeEnd returns the position before the last n events that pass the filters of req.
func beforeEnd(ctx context.Context, c *feed.Client, req *feedpb.FollowRequest, end, n uint64, notes io.Writer, answered func()) (string, error) {
	before, err := beforeLastMatches(end, n, notes, func(after uint64, match func(uint64)) (uint64, error) {
		search := &feedpb.FollowRequest{After: strconv.FormatUint(after-min(after, actLookBack), 10), Instruments: req.Instruments, Accounts: req.Accounts, Types: req.Types, UntilNow: true, Corrections: true}
		take := func(tx *feedpb.Transaction) error {
			answered()
			for i, e := range tx.Events {
				switch {
				case e.GlobalSeq <= after:
				case i == 0 && tx.Act != nil: // begin before the records that name the author
					match(tx.Act.GlobalSeq)
				default:
					match(e.GlobalSeq)
				}
			}
			return nil
		}
		err := c.Follow(ctx, search, take)
		if gone, is := errors.AsType[*feed.PositionError](err); is && gone.Resume != "" {
			search.After = gone.Resume
			number, _, _ := strings.Cut(gone.Resume, "-")
			after, err = strconv.ParseUint(number, 10, 64)
			if err == nil {
				err = c.Follow(ctx, search, take)
			}
		}
		return after, err
	})
	return strconv.FormatUint(before, 10), err
}

// printTransaction prints a line for each event, or one JSON object for all.
func printTransaction(out io.Writer, tx *feedpb.Transaction, format output.Format) error {
	if len(tx.Events) == 0 {
		return nil
	}
	if format == output.JSON {
		_, err := fmt.Fprintln(out, output.Visible(string(feed.JSON(tx))))
		return err
	}
	const line = "%s%10d  %-30s  %-10s %-14s%s\n"
	cluster := ""
	if tx.Cluster != nil {
		cluster = fmt.Sprintf("%-10s ", *tx.Cluster)
	}
	var b strings.Builder
	if tx.Act != nil && tx.Events[0].GetAct() == nil {
		fmt.Fprintf(&b, line, cluster, tx.Act.GlobalSeq, clock(tx.Events[0].Time), "", "act", feed.ActFields(tx.Act))
	}
	for _, e := range tx.Events {
		fmt.Fprintf(&b, line, cluster, e.GlobalSeq, clock(e.Time), e.Instrument, e.Type, feed.Fields(e))
	}
	_, err := io.WriteString(out, output.Visible(b.String()))
	return err
}
