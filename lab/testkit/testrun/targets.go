package main

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/sweep"
)

var everything = []string{"./..."}

// withLong is the environment in which long scenarios run under -short.
var withLong = []string{long.Variable + "=1"}

// quickSteps is `make test`: go test -short ./... in both modules of the product.
func quickSteps(cached bool) []step {
	return shortSteps(step{what: "quick tests", cached: cached})
}

// shortSteps returns s for each module of the product, with sweeps as samples, after the program that many tests start.
func shortSteps(s step) []step {
	node, _ := filepath.Abs("bin/tests/storagenode") // without a working directory, the build says so
	s.flags, s.savings, s.packages = []string{"-short"}, keepLinks(filepath.Join(filepath.Dir(node), "linked")), everything
	s.env = slices.Concat(s.env, lessGarbageCollection(), filesInMemory(), []string{"TEST_STORAGENODE=" + node})
	lake := s
	lake.dir = "lake"
	return []step{{what: "a storage node", needs: []string{"build", "-v", "-ldflags=-s", "-o", node, "./cmd/storagenode"}, started: node}, s, lake}
}

var race = []string{"-race", "-short"}

// ciSteps is `make test-ci`: the part of `make test-all` that every change must pass.
func ciSteps(shards int) []step {
	scenarios := step{what: "long scenarios", picks: func(t test) bool { return t.isLong }, env: withLong}
	return append(shortSteps(scenarios), []step{
		{what: "a Kubernetes API server and etcd", needs: []string{"run", "./lab/testkit/apiserver/build"}},
		{what: "race detector", flags: race, packages: everything, picks: test.racesInCI, env: append(lessGarbageCollection(), withLong...)},
		{what: "API server, Helm", packages: everything, picks: func(t test) bool { return t.needsTool() && t.name != manyShards && !t.buildsRelease() }},
		{what: "Prometheus", dir: "charts/alerts", packages: everything},
		{
			what: fmt.Sprint(shards, " shards"), packages: []string{"./controllers"}, picks: named(manyShards),
			args: []string{fmt.Sprint("-shards=", shards)}, alone: true,
		},
	}...)
}

// restSteps is `make test-rest`: the other part of `make test-all`.
func restSteps() []step {
	sweeps := func(t test) bool { return t.sweeps && !t.needsTool() }
	return []step{
		{what: "versitygw, an S3 server", needs: []string{"tool", "-modfile=tools/versitygw/go.mod", "-n", "versitygw"}},
		{what: "full sweeps", packages: everything, picks: sweeps},
		{what: "full sweeps", dir: "lake", packages: everything, picks: sweeps},
		{what: "race detector", flags: race, packages: everything, picks: func(t test) bool { return t.mayRace() && !t.racesInCI() && t.name != underFire }, env: withLong},
		{what: "race detector, alone", flags: race, packages: []string{"./lab/fire"}, picks: named(underFire), env: withLong, alone: true},
		{what: "race detector", dir: "lake", flags: race, packages: everything, picks: test.mayRace, env: withLong},
		{what: "programs, S3 server, PostgreSQL, npm", dir: "lake", packages: everything, picks: test.needsTool},
		{what: "benchmarks", dir: "bench", packages: everything},
		{what: "earlier releases", packages: []string{"./lab/testkit/samples"}, picks: test.buildsRelease, alone: true},
	}
}

// allSteps is `make test-all`.
func allSteps(shards int) []step { return append(ciSteps(shards), restSteps()...) }

// target returns the command that runs a test which needs a tool.
func (t test) target() string {
	runsIt := func(s step) bool {
		isOfItsModule := (s.dir == "lake") == strings.HasPrefix(t.pkg, "lake/")
		return isOfItsModule && s.picks != nil && s.picks(t) && !slices.Contains(s.flags, "-short")
	}
	if slices.ContainsFunc(ciSteps(0), runsIt) {
		return "make test-ci"
	}
	return "make test-rest"
}

func named(name string) func(test) bool { return func(t test) bool { return t.name == name } }

// buildsRelease reports whether the test builds an earlier release from the git history.
func (t test) buildsRelease() bool {
	return t.name == "TestUpgradeUnderLoad"
}

// underFire has elections in real time. Under the race detector and beside other tests, hardly one succeeds.
const underFire = "TestClusterUnderFire"

const manyShards = "TestAPIServerManyShards"

// needsTool reports whether the test needs a program that is slow to build, or comes from npm. Five tests of the exporter
// build all of our own, and those of test-hard build with the race detector.
func (t test) needsTool() bool {
	return t.pkg == "charts" || t.pkg == "lake/readers" || strings.HasPrefix(t.name, "TestAPIServer") || strings.HasSuffix(t.name, "Versitygw") ||
		strings.HasSuffix(t.name, "AnswersAreThoseOfPostgreSQL") ||
		t.buildsRelease() || t.pkg == "lake/cmd/exporter" && (t.name == "TestDemo" || strings.HasPrefix(t.name, "TestUp") || t.name == "TestYear") ||
		t.pkg == "lab/testkit/testrun" && strings.HasPrefix(t.name, "TestHard")
}

// single are packages whose tests compute in one goroutine. The race detector would find nothing, and take ten times as
// long.
var single = []string{"controllers", "exchange/account", "exchange/core", "exchange/matching", "exchange/order", "exchange/rebuild", "record/frame", "lab/checks/layout", "lab/testkit/sim", "lab/testkit/sim/simulate"}

// exhaustive matches the tests that inject every fault at every point. The race detector sees the same code in other tests.
var exhaustive = regexp.MustCompile("EveryFlip|AtEvery|PowerFailure|EveryRequest|AtAnyMessage")

func (t test) mayRace() bool {
	return !t.needsTool() && !slices.Contains(single, t.pkg) && !exhaustive.MatchString(t.name) && t.name != "TestEachTestBelongsToATarget"
}

// racesInCI picks the tests of the product's packages that share memory. To stay quick, it takes only a sample of their long
// scenarios, another one for each SWEEP_SEED. All others meet the race detector in `make test-rest`.
func (t test) racesInCI() bool {
	isOfProduct := !slices.ContainsFunc(forTesting, func(prefix string) bool { return strings.HasPrefix(t.pkg, prefix) })
	isInSample := !t.isLong || sweep.Chooses(t.pkg+" "+t.name, racedScenariosOneIn)
	return t.sharesMemory && isOfProduct && t.mayRace() && !t.sweeps && isInSample
}

const racedScenariosOneIn = 3

var forTesting = []string{"lab/", "lab/testkit/", "lab/checks/"}
