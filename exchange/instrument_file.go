package exchange

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"

	"github.com/countinghouse/countinghouse/exchange/listing"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/router"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/outbox"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/placement"
)

// instrumentCopy returns where the last instrument file without a fault is kept. The records have all terms but the
// trading hours, and a start needs the instruments' names before it reads any record.
func (c *Config) instrumentCopy() string { return filepath.Clean(c.OutboxDir) + ".instruments" }

// hasAcceptedFile reports whether an exchange has run here with an instrument file. A later fault in it stops no start.
func (c *Config) hasAcceptedFile() bool {
	_, err := os.Stat(c.instrumentCopy())
	return c.InstrumentFile != "" && err == nil
}

// LoadInstruments sets Instruments from InstrumentFile. If the file has a fault, it takes the last one that had none, so
// that the exchange starts with its recorded terms, and reports the fault. Set Shards, OutboxDir and SegmentRecords first.
func (c *Config) LoadInstruments() error {
	c.parsed = new(listing.Cache)
	set, err := c.parsed.Load(c.InstrumentFile)
	if err == nil {
		if c.Instruments = *set; c.Shards == nil || c.fits(set, ownedIn(c.Shards)) == nil {
			return nil
		}
	}
	accepted, noCopy := order.LoadSet(c.instrumentCopy())
	if noCopy != nil {
		return err
	}
	if set != nil { // an instrument that has left the file may have left the shard map too
		named := make(map[record.Symbol]bool, len(set.Instruments))
		for i := range set.Instruments {
			named[set.Instruments[i].Symbol] = true
		}
		if both := slices.DeleteFunc(slices.Clone(accepted.Instruments), func(t order.Instrument) bool { return !named[t.Symbol] }); len(both) > 0 {
			accepted.Instruments = both
		}
	}
	c.Instruments = accepted
	return nil
}

// readInstruments reloads the instrument file, because a takeover may come long after Instruments were read. If the file
// has a fault, Instruments stay and must be usable.
func (c *Config) readInstruments() error {
	owned := ownedIn(c.Shards)
	if c.InstrumentFile != "" {
		c.parsed = cmp.Or(c.parsed, new(listing.Cache))
		set, err := c.parsed.Load(c.InstrumentFile)
		if c.outdated = err != nil || c.fits(set, owned) != nil; !c.outdated {
			c.Instruments, c.hours = *set, nil
			return nil
		}
		c.hours = set
	}
	return cmp.Or(c.fits(&c.Instruments, owned), c.Instruments.Check())
}

// ownedIn returns a function that reports whether a shard map gives a stream a shard.
func ownedIn(m *client.Map) func(stream string) bool {
	var rules placement.Rules[struct{}]
	for i := range m.Shards {
		rules.Add(struct{}{}, m.Shards[i].Instruments, m.Shards[i].Patterns)
	}
	return func(stream string) bool {
		_, owned := rules.Owner(stream)
		return owned
	}
}

// fits returns an error if the outbox or the shards cannot take the records of a set.
func (c *Config) fits(set *order.Set, owned func(stream string) bool) error {
	const unowned = "Shards: no shard owns %s: add it to one shard's instruments"
	switch n := len(set.Instruments); {
	case n == 0:
		return errors.New("Instruments: none: list at least one")
	case n > c.readyRecords():
		return fmt.Errorf("SegmentRecords: %d: a settlement writes a record for each of %d instruments at once, which must fit into %d files: use at least %d",
			c.NewSegmentRecords(), n, outbox.AheadMin, (n+outbox.AheadMin-1)/outbox.AheadMin)
	case !owned(record.AccountStream):
		return fmt.Errorf(unowned, record.AccountStream)
	}
	for i := range set.Instruments {
		if t := &set.Instruments[i]; !owned(t.Symbol.String()) {
			return cmp.Or(c.Shards.CheckPlacement(t.Name()), c.Shards.Explain(t.Name(), fmt.Errorf(unowned, t.Name())))
		}
	}
	return nil
}

// fileWatch reloads the instrument file of a running exchange or standby. It reports whatever would stop a first start,
// and keeps a copy of each file that has no such fault.
type fileWatch struct {
	config *Config
	client *client.Client
	router *router.Router
	faulty *atomic.Bool
	file   listing.File

	judged judgement
	unfit  error // the result of that judgement
	logged string
}

// judgement is what decides whether a valid file can be used.
type judgement struct {
	set    *order.Set
	shards *client.Map
	day    uint32
}

func newFileWatch(config *Config, c *client.Client, r *router.Router, faulty *atomic.Bool) *fileWatch {
	file := listing.File{Path: config.InstrumentFile, Money: config.Instruments.Money(), Cache: config.parsed}
	return &fileWatch{config: config, client: c, router: r, faulty: faulty, file: file}
}

// next returns the file's content if that has changed and is valid, and otherwise nil.
func (w *fileWatch) next() (changed *order.Set) {
	if set, is, _ := w.file.Next(); is { // Fault has the error
		changed = &set
	}
	if now := (judgement{cmp.Or(changed, w.judged.set), w.client.Map(), w.router.Day()}); now.set != nil && now != w.judged {
		w.judge(now)
	}
	fault := cmp.Or(w.file.Fault(), w.unfit)
	if fault != nil && fault.Error() != w.logged {
		w.config.Log.Error("the instrument file has a fault; trading goes on with the recorded terms", "fault", fault)
	}
	w.logged = fmt.Sprint(fault)
	w.faulty.Store(fault != nil)
	return changed
}

func (w *fileWatch) judge(j judgement) {
	_, err := listing.Difference(w.router, j.set.Instruments, false)
	if w.judged, w.unfit = j, cmp.Or(err, w.config.fits(j.set, ownedIn(j.shards))); w.unfit != nil {
		return
	}
	if err := w.file.CopyTo(w.config.instrumentCopy()); err != nil {
		w.config.Log.Warn("saving a copy of the instrument file failed", "error", err)
	}
}

// watchFile keeps the instrument file parsed for a takeover.
func (s *Standby) watchFile(ctx context.Context) {
	w := newFileWatch(&s.config, s.client, s.router, &s.faultyFile)
	for w.next(); sleep.Together(ctx, instrumentsEvery); {
		w.next()
	}
}
