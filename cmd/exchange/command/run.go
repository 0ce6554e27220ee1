package command

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/exchange/pair"
	"github.com/countinghouse/countinghouse/exchange/server"
	"github.com/countinghouse/countinghouse/feed"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/system/wallclock"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/lakehead"
	"github.com/countinghouse/countinghouse/recorder/launch"
	"github.com/countinghouse/countinghouse/recorder/sites/host"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/client/mapfile"
)

const progressLogEvery = time.Second

// logProgress returns a Progress that logs about once a second.
func logProgress(log *slog.Logger) func(recorder.Progress) {
	last := time.Now()
	return func(p recorder.Progress) {
		if time.Since(last) < progressLogEvery {
			return
		}
		last = time.Now()
		log.Info(string(p.Phase), "records", p.Done, "of", p.Total)
	}
}

// run runs an exchange until ctx ends or it cannot continue.
func (f *flags) run(ctx context.Context, cmd *cobra.Command) (err error) {
	log, err := f.log.Logger(cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	go wallclock.Watch(ctx, log)
	config, err := f.config(log)
	if err != nil {
		return err
	}
	if config.Client.TLS, err = launch.Certificates(f.tlsDir, config.Shards.Cluster, log); err != nil {
		return err
	}
	config.Archives = f.archives(&config)
	// Bind the ports first, so that a second exchange on the same ports exits before it changes anything.
	l, err := program.Listen("listen", f.listen)
	if err != nil {
		return err
	}
	defer l.Close()
	var readers, metrics net.Listener
	for _, port := range []struct {
		l             *net.Listener
		flag, address string
	}{{&readers, "readers-listen", f.readersListen}, {&metrics, "metrics-listen", f.metricsListen}} {
		if port.address == "" {
			continue
		}
		if *port.l, err = program.Listen(port.flag, port.address); err != nil {
			return err
		}
		defer (*port.l).Close()
	}
	if readers != nil {
		readers = f.insecure.Guard(readers, f.tlsDir, f.users, log)
	}
	return f.serve(ctx, cmd, config, f.insecure.Guard(l, f.tlsDir, f.users, log), readers, metrics)
}

// serve serves l, and readers and metrics unless they are nil, until ctx ends or the exchange fails. During the
// recovery, calls are answered with Unavailable.
func (f *flags) serve(ctx context.Context, cmd *cobra.Command, config exchange.Config, l, readers, metrics net.Listener) error {
	shards := f.mapFile(config.Log)
	config.Follow = shards.Follow
	v := &venue{flags: f, cmd: cmd, l: l}
	v.rulebook.open(config.InstrumentFile, config.Instruments)
	site, err := host.New(host.Options{Flags: f.site, Exporter: f.exporter, Init: f.init, Client: config.Client, Log: config.Log, Program: v, Rulebook: v.sums, WriteEvents: feed.WriteLines})
	if err != nil {
		return err
	}
	defer site.Close()
	config.MayBegin = site.MayBegin
	if f.exporter != "" {
		exporter := &lakehead.Exporter{Address: f.exporter, Options: config.Client}
		config.AskLake, config.MayContinue = exporter.Ask, exporter.MayContinue
		if err := exporter.Ask(ctx); err != nil {
			config.Log.Info("the lake's end is not known yet", "error", err)
		}
	}
	options := server.Options{
		ConnectionsMax: f.connectionsMax, TLS: config.Client.TLS, Metrics: []prometheus.Collector{shards, site}, Sites: site, Refusal: site.Refusal,
	}
	var s *server.Server
	both, err := f.pair(cmd, &config, l, func() uint64 { return s.Answered() })
	if err != nil {
		return err
	}
	if both != nil {
		defer both.Close()
		f.stoppable.pair = both
		options.Pair, options.Partner, options.Describe = both, both.Partner(), both.DescribeRole
		options.Metrics = append(options.Metrics, both)
	}
	s, err = server.New(options)
	if err != nil {
		return err
	}
	if config.Client.TLS != nil {
		following, unfollow := context.WithCancel(context.Background()) // outlives ctx, for the shutdown
		defer unfollow()
		go config.Client.TLS.Run(following)
	}
	if metrics != nil {
		h := program.Probes{Metrics: s.Metrics(), Alive: s.Alive(), Ready: s.Ready(), Stoppable: &f.stoppable}.Serve(metrics, config.Log)
		defer h.Close()
	}
	running, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		if err := s.Serve(l); err != nil {
			cancel(err)
		}
	}()
	if readers != nil {
		go func() {
			if err := s.ServeReaders(readers); err != nil {
				cancel(err)
			}
		}()
	}
	config.Log.Info("recovering", "address", l.Addr().String())
	config.Shards, err = f.awaitShards(running, config, shards)
	if err == nil {
		err = site.Connect(config.Config, f.shards)
	}
	switch {
	case err != nil:
	case f.standby:
		err = f.follow(running, cmd, config, s, l)
	default:
		v.process, v.config, v.server, v.pair = running, config, s, both
		err = errors.Join(site.Run(running), v.close())
	}
	site.Stop()
	if ctx.Err() == nil {
		err = errors.Join(err, context.Cause(running)) // the server failed
	}
	s.Stop(f.stopGrace)
	return err
}

// pair returns this exchange's node of the pair, or nil if it has no partner.
func (f *flags) pair(cmd *cobra.Command, config *exchange.Config, l net.Listener, answered func() uint64) (*pair.Node, error) {
	if f.partner == "" {
		return nil, nil
	}
	return pair.New(pair.Config{
		Cluster: config.Shards.Cluster, Partner: f.partner, TLS: config.Client.TLS, TakeoverAfter: f.takeoverAfter, Log: config.Log, Dial: config.Client.Dial,
		Displace:  f.displace,
		Answered:  answered,
		OnActive:  func(x *exchange.Exchange) { opened(cmd, x, l) },
		OnStandby: func(s *exchange.Standby) { standing(cmd, s, l) },
	})
}

// opened announces that the exchange accepts orders.
func opened(cmd *cobra.Command, x *exchange.Exchange, l net.Listener) {
	r := x.Recovery()
	x.Config().Log.Info("recovered", "records", r.Records, "checkpoint", r.Checkpoint, "from_outbox", r.FromOutbox, "drained", r.Drained,
		"state_checked", r.StateChecked, "listed", r.Listed, "replay_took", r.ReplayTook)
	fmt.Fprintf(cmd.OutOrStdout(), "exchange %s takes orders on %s; %d records so far\n", x.Config().Shards.Cluster, l.Addr(), r.GlobalSeq)
}

// follow answers queries until ctx ends or the records cannot be followed.
func (f *flags) follow(ctx context.Context, cmd *cobra.Command, config exchange.Config, s *server.Server, l net.Listener) error {
	if len(config.Archives) > 0 { // otherwise it would replay the whole history
		config.FetchCheckpoint = config.Archives[0]
	}
	x, err := exchange.Follow(ctx, config)
	if err != nil {
		return err
	}
	if err = s.StandBy(x); err == nil {
		standing(cmd, x, l)
		select {
		case <-ctx.Done():
		case <-x.Failed():
			err = x.Err()
		}
	}
	return errors.Join(err, x.Close())
}

// standing announces that this process is a standby.
func standing(cmd *cobra.Command, s *exchange.Standby, l net.Listener) {
	fmt.Fprintf(cmd.OutOrStdout(), "exchange %s stands by on %s; %d records so far\n", s.Config().Shards.Cluster, l.Addr(), s.Stats().Outbox.Published)
}

// awaitShards returns the shard map. On Kubernetes shards are often created at the same time
// as the exchange, so it waits until each instrument has one.
func (f *flags) awaitShards(ctx context.Context, config exchange.Config, shards *mapfile.File) (*client.Map, error) {
	instruments := []string{record.AccountStream}
	for i := range config.Instruments.Instruments {
		instruments = append(instruments, config.Instruments.Instruments[i].Name())
	}
	waiting, cancel := context.WithTimeout(ctx, f.storageWait)
	defer cancel()
	m, err := shards.Await(waiting, instruments)
	if err != nil || m != nil {
		return m, err
	}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	return nil, fmt.Errorf("there is no file %s after %v (--storage-wait)", f.shards, f.storageWait)
}
