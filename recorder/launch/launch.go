// Package launch holds the delivery and TLS flags shared by the exchange and the subscriber.
package launch

import (
	"fmt"
	"log/slog"
	"time"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/recorder/subscriber"
)

// Delivery holds the flags that tune delivery from the outbox to the shards.
type Delivery struct {
	preset            string
	batchSize, window int
	linger            time.Duration
	cmd               *cobra.Command
}

// Bind adds the flags to a command.
func (d *Delivery) Bind(cmd *cobra.Command) {
	fs := cmd.Flags()
	fs.StringVar(&d.preset, "preset", "default", "delivery settings: default (100 records, 10ms) or production (1000 records, 5ms)")
	fs.IntVar(&d.batchSize, "batch-size", 0, "records in a batch (default: the preset's)")
	fs.DurationVar(&d.linger, "linger", 0, "how long a batch waits to be filled (default: the preset's)")
	fs.IntVar(&d.window, "window", 0, "batches in flight to a shard (default: the preset's)")
	d.cmd = cmd
}

// Settings returns the preset, overridden by explicit flags. Its errors wrap program.ErrUsage
// and name the flag.
func (d *Delivery) Settings() (subscriber.Options, error) {
	s, err := subscriber.Preset(d.preset)
	if err != nil {
		return s, fmt.Errorf("%w: --preset: %w", program.ErrUsage, err)
	}
	given := d.cmd.Flags().Changed
	for flag, v := range map[string]int{"batch-size": d.batchSize, "window": d.window} {
		if given(flag) && v < 1 {
			return s, fmt.Errorf("%w: --%s: %d: use at least 1", program.ErrUsage, flag, v)
		}
	}
	if given("linger") && d.linger <= 0 {
		return s, fmt.Errorf("%w: --linger: %v: use more than 0, such as 1us", program.ErrUsage, d.linger)
	}
	if given("batch-size") {
		s.BatchRecords = d.batchSize
	}
	if given("linger") {
		s.Linger = d.linger
	}
	if given("window") {
		s.Window = d.window
	}
	if err := s.Check(); err != nil {
		return s, program.FlagError(err, "BatchRecords", "--batch-size", "Linger", "--linger", "Window", "--window")
	}
	return s, nil
}

// Certificates opens the exchange's certificates in dir; nil if dir is empty. Its errors wrap program.ErrUsage and name
// the flag --tls-dir.
func Certificates(dir, cluster string, log *slog.Logger) (*identity.Source, error) {
	if dir == "" {
		return nil, nil
	}
	s, err := identity.Open(dir, identity.Options{
		Accept: identity.Expect(identity.Identity{Cluster: cluster, Role: identity.Exchange}), Logger: log,
	})
	if err != nil {
		return nil, fmt.Errorf("%w: --tls-dir: %w", program.ErrUsage, err)
	}
	return s, nil
}
