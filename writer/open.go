//go:build linux

package writer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/identity/connlimit"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/internal/system/wallclock"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/catalog"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/recorder/lakehead"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/client/mapfile"
	"github.com/countinghouse/countinghouse/writer/engine"
)

// Options has the fields of countinghouse.WriterOptions, which explains them.
type Options struct {
	Dir      string
	Shards   string
	TLSDir   string
	Exporter string
	// LakeServer, which only a sidecar has, is asked for trimmed records in place of the Exporter.
	LakeServer string
	Displace   bool

	Engine, FormerEngine  string
	SkipFaultyInstruments bool

	Currency  string
	MinorUnit Decimal
	Pairs     []Pair // begins with the Instruments

	// The defaults, which only a sidecar has, count for a new cluster. One that has records keeps its own.
	DefaultCurrency  string
	DefaultMinorUnit Decimal

	BacklogBytes int64
	JournalKeep  time.Duration
	JournalBytes int64
	Log          *slog.Logger

	// IsOfUp is set by the command up, which alone may write to its directory while it runs.
	IsOfUp bool
	// IsInEngine is set for an engine's own writer, which must have the cluster's name. A sidecar asks each request for that.
	IsInEngine bool

	turn *turn // nil for a lone writer
}

// Open becomes the cluster's only writer. ctx bounds only the opening.
func Open(ctx context.Context, o Options) (*Writer, error) {
	w := &Writer{shards: o.Shards, cache: engine.Cache{Path: filepath.Join(o.Dir, engine.CacheName)}, now: wallclock.Trusting(), stopped: make(chan struct{})}
	w.Encoder = Encoder{streams: make(map[string]*stream), accounts: &stream{symbol: engine.Accounts}}
	w.owners.of, w.longNames = make(map[uint64]record.Symbol), make(map[record.Symbol]string)
	if err := w.open(ctx, &o); err != nil {
		return nil, errors.Join(fmt.Errorf("open a writer: %w", err), w.release())
	}
	if end := w.outbox.Published(); !w.coverage.IsComplete {
		w.keeping.Go(func() { w.learnLabels(end, cmp.Or(o.LakeServer, o.Exporter)) })
	}
	w.startGate(ctx, &o)
	w.keeping.Go(w.keep)
	w.keeping.Go(w.relist)
	return w, nil
}

func (w *Writer) open(ctx context.Context, o *Options) (err error) {
	if err := o.check(); err != nil {
		return err
	}
	if w.money, err = o.money(); err != nil {
		return err
	}
	if err := o.checkBesideUp(); err != nil {
		return err
	}
	if err := os.MkdirAll(o.Dir, 0o750); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if o.Shards == "" {
		if w.embedded, err = engine.StartEmbedded(o.Dir); err != nil {
			return err
		}
		w.shards = w.embedded.MapPath
		defer context.AfterFunc(w.embedded.Running, cancel)()
	}
	lake, err := w.openRecorder(ctx, o)
	isLone := o.turn == nil // in a pair, the driver decides what becomes of the outbox
	if isLone && errors.Is(err, journal.ErrAnotherHasWritten) {
		if err := o.retireOutbox(ctx, w.shards, err); err != nil {
			return err
		}
		lake, err = w.openRecorder(ctx, o)
	}
	if err != nil {
		return err
	}
	w.outbox = w.recorder.Outbox()
	if hasDiverged(ctx, w.recorder.Client(), lake) {
		reason := fmt.Errorf("%w: the lake and the store beside it differ in record %d", recorder.ErrDiverged, lake.End)
		return o.refuseLake(reason, w.outbox.Published())
	}
	if err := w.resume(ctx, o); err != nil {
		return err
	}
	w.endings.durable = w.sequence
	if err := w.takeEngineName(o); err != nil {
		return err
	}
	w.mark()
	ctx, cancel = context.WithTimeout(ctx, storageWait)
	defer cancel()
	if err := w.listAtStart(ctx, o); err != nil {
		return err
	}
	w.note()
	w.checkpoint()
	return nil
}

// openRecorder returns the lake's head, if that is known.
func (w *Writer) openRecorder(ctx context.Context, o *Options) (lakehead.Head, error) {
	config, lake, err := o.prepare(ctx, w.shards)
	if err != nil {
		return lake, err
	}
	config.MayRecord = func(ctx context.Context, c *client.Client) error { return w.askEngineName(ctx, c, o) }
	w.lease, w.tls = config.Lease, config.Client.TLS
	w.recorder, err = recorder.OpenForeign(ctx, config, func(first *record.AccountOpened) error { return w.adoptMoney(o, first) })
	return lake, err
}

func (o *Options) money() (money, error) {
	return moneyOf(cmp.Or(o.Currency, o.DefaultCurrency, record.NoCurrency), cmp.Or(o.MinorUnit, o.DefaultMinorUnit, Decimal{Units: 1, Scale: 2}))
}

// prepare returns the recorder's configuration, and the lake's head if that is known.
func (o *Options) prepare(ctx context.Context, shards string) (config recorder.Config, lake lakehead.Head, err error) {
	if o.turn != nil {
		return o.turn.config, o.turn.lake, nil
	}
	if config, err = o.exchangeConfig(shards); err == nil {
		lake = o.heedLake(ctx, &config)
	}
	return config, lake, err
}

// backlogBytesMin is four of the outbox's files.
const backlogBytesMin = 35 << 20

func (o *Options) check() error {
	switch {
	case o.Dir == "":
		return fmt.Errorf("%w: Dir is empty: name a directory", ErrInvalid)
	case o.BacklogBytes != 0 && o.BacklogBytes < backlogBytesMin:
		return fmt.Errorf("%w: BacklogBytes %d: use at least %d", ErrInvalid, o.BacklogBytes, backlogBytesMin)
	case o.Shards == "" && o.TLSDir != "":
		return fmt.Errorf("%w: TLSDir needs Shards: the embedded node takes no certificates", ErrInvalid)
	}
	if err := o.engineName().check(); err != nil {
		return err
	}
	if o.SkipFaultyInstruments {
		return nil
	}
	return o.checkPairs()
}

// certificates returns nil without TLSDir.
func (o *Options) certificates(cluster string, log *slog.Logger) (*identity.Source, error) {
	if o.TLSDir == "" {
		return nil, nil
	}
	s, err := identity.Open(o.TLSDir, identity.Options{Accept: identity.Expect(identity.Identity{Cluster: cluster, Role: identity.Exchange}), Logger: log})
	if err != nil {
		return nil, fmt.Errorf("%w: TLSDir: %w", ErrInvalid, err)
	}
	return s, nil
}

func (o *Options) exchangeConfig(shards string) (recorder.Config, error) {
	file := &mapfile.File{Path: shards, Log: cmp.Or(o.Log, slog.New(slog.DiscardHandler))}
	m, err := file.Read()
	if err != nil {
		return recorder.Config{}, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if file.Cluster = m.Cluster; m.ShardOf(record.AccountStream) == nil {
		return recorder.Config{}, fmt.Errorf("%w: %s: no shard owns %s: add it to one shard's instruments", ErrInvalid, shards, record.AccountStream)
	}
	tls, err := o.certificates(m.Cluster, file.Log)
	return recorder.Config{
		Shards: m, OutboxDir: filepath.Join(o.Dir, engine.OutboxName), QuotaBytes: o.backlogBytes(file.Log), JournalKeep: o.JournalKeep, JournalBytes: o.JournalBytes,
		Client: client.Options{TLS: tls, Dial: []grpc.DialOption{connlimit.Reserved()}}, Log: o.Log,
		MayDisplace: func(uint64) bool { return o.Displace },
		Follow: func(ctx context.Context, c *client.Client) {
			var renewing sync.WaitGroup
			defer renewing.Wait()
			if tls != nil {
				renewing.Go(func() { tls.Run(ctx) })
			}
			file.Follow(ctx, c)
		},
	}, err
}

// adoptMoney takes the cluster's currency, unless the options name another.
func (w *Writer) adoptMoney(o *Options, first *record.AccountOpened) error {
	stored := money{first.Currency, first.Decimals}
	if stored.is(record.NoCurrency) && !w.money.is(record.NoCurrency) && o.Currency != "" {
		return fmt.Errorf("%w: the cluster was begun without a currency, which cannot change: leave it out, and name the asset in each event", ErrConflict)
	}
	if o.Currency != "" && stored.currency != w.money.currency || o.MinorUnit != (Decimal{}) && stored.decimals != w.money.decimals {
		return fmt.Errorf("%w: the cluster counts money in %s, which cannot change", ErrConflict, stored)
	}
	w.money = stored
	return nil
}

// resume reads the instruments and the engine's sequence number back. In a new cluster it writes the first mark.
func (w *Writer) resume(ctx context.Context, o *Options) error {
	end := w.outbox.Published()
	if w.latest = w.now(); end == 0 {
		if err := o.checkPairs(); err != nil {
			return err
		}
		w.coverage.IsComplete = true
		w.begin(nil, 0)
		return w.commit(0, w.latest, true)
	}
	state, err := w.readState(ctx, o)
	if err != nil {
		return err
	}
	var read atomic.Uint64
	if err := sleep.UnlessStuck(ctx, storageWait, read.Load, func(ctx context.Context) (err error) {
		w.sequence, err = state.Advance(ctx, history.Source{Shards: w.recorder.Client()}, end, func() { read.Add(1) })
		return err
	}); err != nil {
		return err
	}
	for symbol, stored := range state.Streams {
		s, err := storedStream(symbol, stored, state.Terms[symbol])
		if err != nil {
			return err
		}
		w.adopt(s, s.terms)
	}
	w.adoptEngineName(state.Terms[engine.Accounts])
	w.restated, w.formers, w.coverage = state.Restated, state.Formers, state.Coverage
	for _, owner := range state.Owners {
		w.owners.add(owner)
	}
	w.lastMark, w.accounts.seq, w.unmarked = state.Mark, state.Mark.Seq, int(end-state.Mark.GlobalSeq)
	return w.adoptMoney(o, state.Mark.AccountOpened())
}

// readState takes the state from the standby, or from its file if that is of use, and otherwise from all shards.
func (w *Writer) readState(ctx context.Context, o *Options) (*engine.State, error) {
	if o.turn != nil && o.turn.state != nil {
		return o.turn.state, nil
	}
	loading, cancel := context.WithTimeout(ctx, storageWait)
	defer cancel()
	state, unusable := w.cache.Load(loading, w.recorder.Client())
	if unusable == nil || errors.Is(unusable, record.ErrVersion) {
		return state, unusable
	}
	ends, err := w.recorder.Drain(ctx)
	if err != nil {
		return nil, errors.Join(err, unusable)
	}
	var read atomic.Uint64
	err = sleep.UnlessStuck(ctx, storageWait, read.Load, func(ctx context.Context) (err error) {
		state, err = engine.ReadState(ctx, w.recorder.Client(), ends, func() { read.Add(1) })
		return err
	})
	return state, err
}

// keepEvery is how often a writer marks its sequence number and lets the journal be trimmed.
const keepEvery = time.Second

// keep does the writer's periodic work until it stops.
func (w *Writer) keep() {
	var nodeEnded <-chan struct{}
	if w.embedded != nil {
		nodeEnded = w.embedded.Running.Done()
	}
	tick := time.NewTicker(keepEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			w.checkpoint()
			w.note()
		case <-w.recorder.Failed():
			w.stop(w.recorder.Err())
		case <-nodeEnded:
			w.stop(fmt.Errorf("countinghouse: embedded node: %w", context.Cause(w.embedded.Running)))
		case <-w.stopped:
			return
		}
	}
}

// note restates the catalog and marks the sequence number, if they are due. It then copies the state for checkpoint,
// unless an earlier copy still waits.
func (w *Writer) note() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stateEngineName()
	w.restate()
	w.ticksSinceNoted++
	if w.mark(); w.noted != nil || w.unmarked > 0 || w.notedAt == w.lastMark.GlobalSeq || !w.isWorthNoting() {
		return
	}
	w.ticksSinceNoted = 0
	w.notedAt, w.noted = w.lastMark.GlobalSeq, &engine.State{
		History: w.recorder.Client().History(), Mark: w.lastMark, Owners: w.owners.list, Restated: w.restated, Formers: w.formers.Copy(),
		Streams: make(map[record.Symbol]engine.Stream, len(w.streams)), Terms: make(map[record.Symbol]catalog.Terms, len(w.described)),
	}
	for _, s := range w.streams {
		w.noted.Streams[s.symbol] = s.stored()
	}
	for _, s := range w.described {
		if !s.isPlain() {
			w.noted.Terms[s.symbol] = s.stated
		}
	}
}

// streamsPerTick is how many streams a writer copies for each keepEvery, while it gets fewer records than it has streams.
const streamsPerTick = 1024

// isWorthNoting keeps many streams from being copied for few records. Until the next copy, the journal keeps those.
func (w *Writer) isWorthNoting() bool {
	hasManyRecords := w.lastMark.GlobalSeq-w.notedAt >= uint64(len(w.streams))
	return w.notedAt == 0 || hasManyRecords || w.ticksSinceNoted*streamsPerTick >= len(w.streams)
}

// checkpoint saves the noted state once it is durable, and lets the journal be trimmed up to there.
func (w *Writer) checkpoint() {
	if w.noted != nil && w.recorder.Durable() >= w.notedAt {
		_ = w.cache.Save(w.noted) // without the file, a start asks all shards
		w.recorder.Checkpoint(w.notedAt, w.noted.LastSeqs())
		w.noted = nil
	}
}

// untilStopped returns a context that also ends when the writer stops.
func (w *Writer) untilStopped() (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		sleep.Until(ctx, w.stopped)
		cancel()
	}()
	return ctx, cancel
}

// stop makes all later calls fail. The first reason counts.
func (w *Writer) stop(reason error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.err == nil {
		w.err = reason
		close(w.stopped)
	}
}

// Close waits until all that was published is durable, and stops. If storage makes no progress for 5 seconds, Close
// returns an error, and the next writer on the same Dir delivers the rest.
func (w *Writer) Close() error {
	w.closing.Do(func() {
		w.mu.Lock()
		w.mark()
		w.mu.Unlock()
		w.stop(ErrClosed)
		w.keeping.Wait()
		w.noted, w.notedAt = nil, 0
		w.note()
		w.closeErr = w.release()
		w.checkpoint()
	})
	return w.closeErr
}

func (w *Writer) release() (err error) {
	if w.recorder != nil {
		err = w.recorder.Close()
	}
	if w.embedded != nil {
		err = errors.Join(err, w.embedded.Close())
	}
	return err
}
