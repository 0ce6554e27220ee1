package e2e

import (
	"fmt"
	"hash/fnv"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// step is one part of the suite. A step can run without any other, except those that always run and the one that it needs.
type step struct {
	name string
	run  func(*suite, *testing.T)
	// always steps are in every run.
	always bool
	// needs names the earlier step that leaves the state which this one starts from.
	needs string
	// ends names the earlier step that this one finishes. Neither runs without the other.
	ends string
	// quiet steps are before or after trading, or do not touch it.
	quiet bool
	// seconds is about how long the step takes on two cores.
	seconds int
}

// These steps run the chart's writers.
const ownEngine, severalEngines, writerLost, namespaceRestored = "own-engine", "engines", "writer-lost", "namespace-restored"

// steps are in the order in which they run.
var steps = []step{
	{name: "install", run: (*suite).install, always: true, quiet: true},
	{name: "shards", run: (*suite).createShards, always: true, quiet: true},
	{name: "exchange", run: (*suite).startExchange, always: true, quiet: true},
	{name: "upgrade", run: (*suite).upgradeRelease, always: true},
	{name: "image", run: (*suite).rolloutImage, always: true}, // from here on nothing runs an earlier release
	{name: "calm", run: func(s *suite, t *testing.T) { s.trader.trades(t) }, always: true},
	{name: "rotate", run: (*suite).beginRotation, quiet: true}, // it waits for minutes, so the steps that restart no member run meanwhile
	{name: "second-release", run: (*suite).installSecond, quiet: true, seconds: 20},
	{name: "invalid", run: (*suite).invalid, seconds: 15},
	{name: "plugin", run: (*suite).looks, seconds: 15},
	{name: "cluster-wide", run: (*suite).upgrade, seconds: 30},
	{name: "outage-status", run: (*suite).outageStatus, needs: "cluster-wide", seconds: 80},
	{name: ownEngine, run: (*suite).publish, needs: "cluster-wide", quiet: true, seconds: 140},
	{name: severalEngines, run: (*suite).addEngine, needs: "cluster-wide", quiet: true, seconds: 80},
	{name: namespaceRestored, run: (*suite).restoreNamespace, needs: "cluster-wide", quiet: true, seconds: 90},
	{name: "container", run: (*suite).runContainer, quiet: true, seconds: 15},
	{name: "grow", run: (*suite).grow, needs: "cluster-wide", quiet: true, seconds: 90},
	{name: "history", run: (*suite).exportHistory, seconds: 70}, // with namespaced roles again
	{name: "shard-added", run: (*suite).addShard, quiet: true, seconds: 20},
	{name: "operator-stopped", run: (*suite).stopOperator, seconds: 30},
	{name: "exchange-restarted", run: (*suite).restartExchange, seconds: 30},
	{name: "reshaped", run: (*suite).reshape, needs: "cluster-wide", seconds: 90}, // which installs the admission policies
	{name: "rotated", run: (*suite).endRotation, ends: "rotate", seconds: 300},
	{name: "shard-restored", run: (*suite).restoreShard, ends: "history", seconds: 90},
	{name: "leader-killed", run: (*suite).killLeaders, always: true},
	{name: "without-dns", run: (*suite).withoutDNS, seconds: 45},
	{name: "replicated", run: func(s *suite, t *testing.T) { s.scale(t, 3) }, seconds: 40}, // from here on every shard survives the loss of a node
	{name: "scale", run: func(s *suite, t *testing.T) { s.scale(t, 5, 3) }, needs: "replicated", seconds: 60},
	{name: "standby", run: (*suite).takeOver, needs: "replicated", seconds: 240},
	{name: "operator-killed", run: (*suite).killOperator, needs: "replicated", seconds: 90},
	{name: "claim-deleted", run: (*suite).deleteClaim, seconds: 45},
	{name: "quorum-lost", run: (*suite).loseQuorum, needs: "replicated", seconds: 70},
	{name: "node-drained", run: (*suite).drainNode, needs: "replicated", seconds: 45},
	{name: "node-paused", run: (*suite).pauseNode, needs: "replicated", seconds: 45},
	{name: "node-stopped", run: (*suite).stopNode, needs: "replicated", seconds: 60},
	{name: writerLost, run: (*suite).loseWriters, needs: "replicated", seconds: 150},
	{name: "shards-deleted", run: (*suite).deleteShards, needs: "cluster-wide", quiet: true, seconds: 30},
	{name: "uninstall", run: (*suite).uninstall, needs: "shards-deleted", quiet: true, seconds: 40},
	{name: "namespace-deleted", run: (*suite).deleteNamespace, needs: "uninstall", quiet: true, seconds: 30},
	{name: "first-trade", run: (*suite).firstTrade, needs: "namespace-deleted", quiet: true, seconds: 50}, // in a new namespace of the same name
	{name: "end-of-day", run: (*suite).endDay, needs: "first-trade", quiet: true, seconds: 10},
	{name: "second-site", run: (*suite).switchSites, needs: "first-trade", quiet: true, seconds: 70},
	{name: "unsafe-to-stop", run: (*suite).holdExchanges, needs: "first-trade", quiet: true, seconds: 20},
}

// sampleSeconds is the time for the steps of a sample. The first one that is drawn may take longer.
const sampleSeconds = 120

// choice holds the names of the steps that run.
type choice map[string]bool

// choose returns the steps that always run, the named ones, and a sample for the seed. Without names and seed it returns all.
func choose(names []string, seed string) (choice, error) {
	c := choice{}
	for _, s := range steps {
		if s.always || len(names) == 0 && seed == "" {
			c.add(s.name)
		}
	}
	for _, name := range names {
		if !slices.ContainsFunc(steps, func(s step) bool { return s.name == name }) {
			return nil, fmt.Errorf("no step %q: use %s", name, strings.Join(c.leftOut(), ", "))
		}
		c.add(name)
	}
	if seed != "" {
		c.sample(seed)
	}
	return c, nil
}

// add adds a step, and those that it cannot run without.
func (c choice) add(name string) {
	if name == "" || c[name] {
		return
	}
	c[name] = true
	for _, s := range steps {
		if s.name == name {
			c.add(s.needs)
			c.add(s.ends)
		}
		if s.ends == name {
			c.add(s.name)
		}
	}
}

func hashOf(seed string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(seed))
	return h.Sum64()
}

func (c choice) sample(seed string) {
	drawn, limit := c.leftOut(), c.seconds()+sampleSeconds
	rand.New(rand.NewPCG(hashOf(seed), 0)).Shuffle(len(drawn), func(i, j int) { drawn[i], drawn[j] = drawn[j], drawn[i] })
	for i, name := range drawn {
		with := maps.Clone(c)
		if with.add(name); i == 0 || with.seconds() <= limit {
			c.add(name)
		}
	}
}

func (c choice) seconds() (sum int) {
	for _, s := range steps {
		if c[s.name] {
			sum += s.seconds
		}
	}
	return sum
}

func (c choice) leftOut() (names []string) {
	for _, s := range steps {
		if !c[s.name] {
			names = append(names, s.name)
		}
	}
	return names
}

func TestSamplesReachEveryStep(t *testing.T) {
	reached := choice{}
	for seed := range 200 {
		c, _ := choose(nil, fmt.Sprint(seed))
		if again, _ := choose(nil, fmt.Sprint(seed)); !maps.Equal(c, again) {
			t.Fatalf("seed %d gives %v, and then %v", seed, c, again)
		}
		before := choice{"": true}
		for _, s := range steps {
			switch {
			case s.always && !c[s.name]:
				t.Fatalf("seed %d leaves out %s", seed, s.name)
			case c[s.name] && !before[s.needs]:
				t.Fatalf("seed %d runs %s without %s before it", seed, s.name, s.needs)
			case s.ends != "" && c[s.name] != before[s.ends]:
				t.Fatalf("seed %d runs only one of %s and %s", seed, s.ends, s.name)
			}
			before[s.name] = c[s.name]
		}
		maps.Copy(reached, c)
	}
	if never := reached.leftOut(); len(never) > 0 {
		t.Errorf("no sample has %v", never)
	}
	if all, _ := choose(nil, ""); len(all) != len(steps) {
		t.Errorf("a whole run leaves out %v", all.leftOut())
	}
	if _, err := choose([]string{"typo"}, ""); err == nil {
		t.Error("an unknown step is accepted")
	}
}
