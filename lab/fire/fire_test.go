package fire

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

var (
	flagSeed     = flag.Uint64("fire.seed", 0, "first seed of a longer run (0: the fixed seeds)")
	flagSeconds  = flag.Int("fire.seconds", 0, "how long to go on with the seeds that follow")
	flagLength   = flag.Duration("fire.length", 4*time.Second, "how long the faults of one seed last")
	flagReplicas = flag.Int("fire.replicas", 0, "replicas (0: 5 for every third seed, else 3)")
	flagKeep     = flag.String("fire.keep", "", "directory for what is left of a run with a finding (default: a temporary one)")
)

// Plain "go test" runs the seeds up to fixedSeeds. A busy machine gets little done in one, so more follow, up to seedsMax,
// until everything has occurred.
const (
	fixedSeeds = 6
	seedsMax   = 40
)

// The shard keeps its promises under faults, for every seed. A seed determines the plan:
// the faults and their times, the actions of clients, and what a crash leaves on a disk.
// It does not determine the timing of goroutines. So it may take several runs of a seed
// to see a finding again.
func TestClusterUnderFire(t *testing.T) {
	long.Scenario(t)
	if *flagSeed == 0 && *flagSeconds == 0 {
		occurred := map[string]int{}
		lacking := func() bool { return !t.Failed() && slices.Contains(slices.Collect(maps.Values(occurred)), 0) }
		for seed := uint64(1); seed <= fixedSeeds || seed <= seedsMax && lacking(); seed++ {
			for what, n := range runSeed(t, seed) {
				occurred[what] += n
			}
		}
		for what, n := range occurred {
			if n == 0 {
				t.Errorf("no %s in any run", what)
			}
		}
		return
	}
	until := time.Now().Add(time.Duration(*flagSeconds) * time.Second)
	for seed := max(*flagSeed, 1); ; seed++ {
		runSeed(t, seed)
		if time.Now().After(until) || t.Failed() {
			return
		}
	}
}

func replicasOf(seed uint64) int {
	switch {
	case *flagReplicas > 0:
		return *flagReplicas
	case seed%3 == 0:
		return 5
	}
	return 3
}

// runSeed runs one seed and counts what must occur in some run: faults of messages, and the kinds of operations.
func runSeed(t *testing.T, seed uint64) (occurred map[string]int) {
	occurred = map[string]int{}
	t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
		c, err := newCluster(seed, replicasOf(seed))
		defer c.close()
		if err != nil {
			t.Fatal(err)
		}
		err = c.burn(*flagLength)
		summary := c.summary()
		if err != nil {
			t.Errorf("seed %d: %v\n%s\n%s", seed, err, summary, c.keep())
		}
		t.Log(summary)
		for _, what := range messageFaultNames {
			occurred[what] = c.occurred(what)
		}
		n := c.work.Counts()
		occurred["acknowledged batch"], occurred["refused batch"], occurred["fenced writer"] = int(n.Batches), int(n.Provoked), int(n.Fenced)
		occurred["scan"], occurred["lookup"], occurred["stale read"] = int(n.Reads.Scans), int(n.Reads.Gets), int(n.Reads.Stale)
		occurred["tailed record"], occurred["trim"] = int(n.Reads.Tailed), int(n.Trims)
	})
	return occurred
}

// burn runs clients and faults for a while and then checks everything.
func (c *cluster) burn(length time.Duration) error {
	c.clients.Go(func() { c.work.Run(c.ctx, nil) })
	c.clients.Go(c.client("operator").changeMembers)
	n := &nemesis{c: c, rng: c.random()}
	c.clients.Go(n.run)
	c.sleep(length)
	c.stop()
	c.clients.Wait()
	c.note("clients stopped")
	for _, m := range c.all() { // cancel planned faults
		m.spare()
	}
	return c.checkAll()
}

// checkAll waits until the shard is at rest and reads everything. Then it cuts the power
// of all members, reads everything again, and verifies the disks.
func (c *cluster) checkAll() error {
	if err := c.settle(); err != nil {
		return err
	}
	c.note("settled")
	if _, err := c.work.Seal(context.Background()); err != nil {
		return err
	}
	if err := c.readBack(); err != nil {
		return err
	}
	c.note("read back")
	c.powerOff()
	if err := c.readBack(); err != nil {
		return fmt.Errorf("after a power failure of all: %w", err)
	}
	c.note("power off checked")
	return errors.Join(c.checkDisks(), c.found())
}

// note records the time at which a part of the run ended.
func (c *cluster) note(what string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.notes = append(c.notes, fmt.Sprintf("%s at %.1fs", what, time.Since(c.began).Seconds()))
}

func (c *cluster) close() {
	c.stop()
	c.clients.Wait()
	for _, m := range c.all() {
		_ = m.stop()
	}
	c.post.close()
	c.background.Wait()
}

// summary returns the number of operations and faults.
func (c *cluster) summary() string {
	return fmt.Sprintf("operations: %+v\nfaults: %s\n%s", c.work.Counts(), c.counted(), strings.Join(c.notes, ", "))
}

// keep saves disks and logs, and returns where.
func (c *cluster) keep() string {
	if *flagKeep != "" {
		_ = os.MkdirAll(*flagKeep, 0o755) // MkdirTemp reports the consequence
	}
	dir, err := os.MkdirTemp(*flagKeep, fmt.Sprintf("fire-seed-%d-", c.seed))
	if err != nil {
		return err.Error()
	}
	errs := []error{os.WriteFile(filepath.Join(dir, "log.txt"), []byte(c.log.String()), 0o644)}
	for _, m := range c.all() {
		errs = append(errs, m.present().save(filepath.Join(dir, m.id)))
	}
	return fmt.Sprintf("kept in %s (%v)", dir, errors.Join(errs...))
}
