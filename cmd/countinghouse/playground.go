package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lab/orderflow/recorded"
	"github.com/countinghouse/countinghouse/lab/playground"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// playgroundRate is how many requests a second the traders send.
const playgroundRate = 100.0

func newPlayground(s *settings) *cobra.Command {
	c := playground.Config{Cluster: "playground"}
	var recording recordingFlags
	var replicas int
	var keep string
	var perpetuals bool
	cmd := &cobra.Command{
		Use:   "playground [FILE…]",
		Short: "Run an exchange with a market that moves, a page to watch it and an HTTP API, until Ctrl-C",
		Long: "Starts 2 shards of storage nodes, two exchanges and a gateway as processes on loopback, and traders that keep\n" +
			"the market moving. It prints where the page and the APIs are. Kill any of the processes and watch what the\n" +
			"others do: it is started again after 5 seconds. Ctrl-C ends all.\n\n" +
			"With FILEs, the traders send the recorded orders of each, and begin again at its end. Formats:\n" + recordingFormats,
		Example: "  countinghouse playground\n" +
			"  countinghouse playground orders.csv.gz --names BTCUSD --speed 10",
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if err := recording.checkOptional(cmd.Flags(), args); err != nil {
				return program.Exit(program.ExitUsage, err)
			}
			switch {
			case !(c.Rate > 0) || c.Rate > 10_000:
				return program.Exit(program.ExitUsage, fmt.Errorf("--rate %g: use more than 0 and at most 10000", c.Rate))
			case perpetuals && (c.File != "" || recording.Format != ""):
				return program.Exit(program.ExitUsage, errors.New("--perpetuals: it has its own instruments: leave out --instruments and --format"))
			case replicas != 1 && replicas != 3 && replicas != 5:
				return program.Exit(program.ExitUsage, fmt.Errorf("--replicas %d: use 1, 3 or 5", replicas))
			}
			dir, remove, err := localcluster.EmptyDir(keep)
			if err != nil {
				return program.Exit(program.ExitUsage, err)
			}
			defer remove()
			c.Dir = dir
			if perpetuals {
				c.File = filepath.Join(dir, "instruments.yaml")
				err = os.WriteFile(c.File, []byte(playground.Perpetuals), 0o644)
			}
			if recording.Format != "" {
				err = s.readRecording(cmd, &c, &recording, args)
			}
			if err == nil {
				c.Instruments, err = order.DefaultSet()
			}
			if err == nil && c.File != "" {
				c.Instruments, err = order.LoadSet(c.File)
			}
			if err != nil {
				return program.Exit(program.ExitUsage, err)
			}
			c.Shards = localcluster.Spread(c.Instruments.Names(), 2, replicas)
			return s.play(cmd, c)
		},
	}
	cmd.Flags().StringVar(&c.Listen, "listen", "", "`host:port` of page and APIs, on loopback (default: 127.0.0.1:8080, or another port if that is in use)")
	cmd.Flags().Float64Var(&c.Rate, "rate", playgroundRate, "requests a second of the traders, on average")
	cmd.Flags().StringVar(&c.File, "instruments", "", "`file` with the terms of what is traded, such as 'countinghouse instruments VENUE' prints (default: IF2501, IC2501 and IH2501)")
	cmd.Flags().BoolVar(&perpetuals, "perpetuals", false, "trade SOLUSDT and LINKUSDT with a contract size of 1, which many trading bots assume")
	cmd.Flags().IntVar(&replicas, "replicas", 3, "storage nodes in each shard: 1, 3 or 5")
	program.BindUsers(cmd.Flags(), &c.Users)
	recording.add(cmd.Flags(), 1)
	cmd.Flags().StringVar(&keep, "data-dir", "", "keep all data in this `directory`, which must be empty (default: a temporary one that is removed)")
	return cmd
}

// readRecording reads the recorded order flow, and writes its instruments to a file in the playground's directory.
func (s *settings) readRecording(cmd *cobra.Command, c *playground.Config, f *recordingFlags, files []string) (err error) {
	p := s.printer(cmd)
	f.ReadableLots = true
	if c.Recording, err = recorded.Read(f.Options, files, func(file string) { p.Progress("reading %s", file) }); err != nil {
		return err
	}
	noteRecording(p, c.Recording)
	for _, in := range c.Recording.Instruments {
		p.Note("%s: a lot is %s", in.Terms.Name(), in.Lot())
	}
	c.Speed, c.File = f.speed, filepath.Join(c.Dir, "instruments.yaml")
	return os.WriteFile(c.File, []byte(c.Recording.File()), 0o644)
}

// play runs a playground with this program until the command is interrupted.
func (s *settings) play(cmd *cobra.Command, c playground.Config) (err error) {
	if c.Program, err = os.Executable(); err != nil {
		return err
	}
	c.NodeArgs = trialNodeArgs
	return playground.Run(cmd.Context(), s.printer(cmd), c)
}
