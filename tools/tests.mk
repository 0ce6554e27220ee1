# The targets that run Go's tests. docs/reference/testing.md describes them.

TEST_ARGS ?=
SHARDS    ?= 1000
COUNT     ?= 20
PKG       ?= ./...

GOTEST := tools/gotest
# Many tests of the main module wait for timeouts, so it runs two packages for each processor.
MAIN    = $(GOTEST) . -p $(shell expr 2 \* $$(getconf _NPROCESSORS_ONLN))
LAKE   := $(GOTEST) lake
# It compiles tests without running them, so that later the compiler starves no test. -v names each package.
COMPILE := list -v -export -test -f '{{/**/}}'
# Runs its targets side by side, and all of them even after a failure.
BOTH    = $(MAKE) --no-print-directory --jobs 2 --keep-going
# Many tests start a storage node. This one starts sooner than a test with the lake's libraries.
NODE   := $(abspath $(BIN))/tests/storagenode

# These measure, or hold elections in real time, so nothing runs beside them.
MANY_SHARDS := TestAPIServerManyShards
UPGRADE     := TestUpgradeUnderLoad
UNDER_FIRE  := TestClusterUnderFire

# The tests of these packages compute in one goroutine. The race detector would find nothing, and take ten times as long.
SINGLE := ./controllers ./exchange/account ./exchange/core ./exchange/matching ./exchange/order ./exchange/rebuild ./record/frame \
          ./lab/checks/layout ./lab/testkit/sim ./lab/testkit/sim/simulate
# These tests inject every fault at every point. The race detector sees the same code in other tests.
EXHAUSTIVE := EveryFlip|AtEvery|PowerFailure|EveryRequest|AtAnyMessage
RACED = $(filter-out $(SINGLE),$(shell $(GO) list -find -f '{{.Dir}}' ./... | sed 's|^$(CURDIR)|.|'))
# CI races the product's packages that have tests, and a lock or an atomic variable. For the plugin, it would compile all of Kubernetes again.
WITH_TESTS    = $(sort $(dir $(wildcard $(RACED:=/*_test.go))))
SHARES_MEMORY = $(shell grep -lE '\bsync\.(RW)?Mutex\b|\batomic\.[A-Z]' $(filter-out %_test.go,$(wildcard $(WITH_TESTS:=*.go))))
RACED_IN_CI   = $(filter-out ./lab/% ./cmd/kubectl-countinghouse,$(sort $(patsubst %/,%,$(dir $(SHARES_MEMORY)))))
SWEEPS_OF_DAMAGE := TestDamageOfEveryFileHeals|TestDamageInWhatIsReadAhead
WITH_API_SERVER = $(sort $(dir $(shell grep -rl --include='*_test.go' '^func TestAPIServer' .)))

.PHONY: test test-compile test-main test-lake test-ci test-ci-more test-ci-compile test-race-sample test-api-server test-charts test-many-shards
.PHONY: test-all test-whole test-race test-hard

test: test-compile ## the quick tests of the packages that have changed since they passed, with fault sweeps as samples (TEST_ARGS=-count=1: all; TEST_LONG=1: long scenarios too; SWEEP_SEED=TEXT: other samples)
	@$(if $(TEST_LONG),,echo "This skips the long scenarios, and tests that need other programs. make test-all runs them.")
	@TEST_STORAGENODE=$(NODE) HIDE_SUMMARY=$(if $(TEST_LONG),none,skipped) $(BOTH) test-main test-lake

test-compile:
	@echo "Compiling. The first time on a machine this takes minutes, and names each package."
	@$(BUILD) -ldflags=-s -o $(NODE) ./cmd/storagenode
	@# go build touches the program even if nothing has changed, and Go's cache would then repeat every test that starts it.
	@touch -t 200001010000 $(NODE)
	@GOGC=400 $(GO) $(COMPILE) -e ./...
	@GOGC=400 $(GO) -C lake $(COMPILE) -e ./...

test-main:
	@$(MAIN) -short $(TEST_ARGS) ./...
# go test begins with the packages that are named first. The slowest would otherwise run alone at the end.
test-lake:
	@$(LAKE) -short $(TEST_ARGS) ./query ./cmd/exporter ./...

test-ci: ## test with the long scenarios, then the race detector on the concurrent packages, a real API server with SHARDS shards, chart and alerts
	@$(MAKE) --no-print-directory test TEST_LONG=1 TEST_ARGS=-count=1
	@$(MAKE) --no-print-directory test-ci-more

test-ci-more: test-ci-compile
	@$(BOTH) test-race-sample test-api-server test-charts
	@$(MAKE) --no-print-directory test-many-shards

test-ci-compile: helm3 kube
	@GOGC=400 $(GO) $(COMPILE) -race $(RACED_IN_CI)
	@GOGC=400 $(GO) -C charts/alerts $(COMPILE) ./...

test-race-sample:
	@TEST_LONG=third HIDE_SUMMARY=skipped $(MAIN) -count=1 -race -short -skip '$(EXHAUSTIVE)|$(SWEEPS_OF_DAMAGE)' $(RACED_IN_CI)
test-api-server:
	@$(MAIN) -count=1 -run '^TestAPIServer' -skip '^$(MANY_SHARDS)$$' $(filter-out ./charts/,$(WITH_API_SERVER))
test-charts:
	@$(GOTEST) . -count=1 ./charts
	@$(GOTEST) charts/alerts -count=1 ./...
test-many-shards:
	@$(GOTEST) . -count=1 -run '^$(MANY_SHARDS)$$' ./controllers -shards=$(SHARDS)

test-all: ## every test: full sweeps, upgrades of running releases, an S3 server, the benchmarks' tests, and the race detector
	@$(MAKE) --no-print-directory --keep-going test-whole test-many-shards test-race

test-whole: helm3 kube
	@$(GO) tool -modfile=tools/versitygw/go.mod -n versitygw >/dev/null
	@$(MAIN) -count=1 -skip '^($(MANY_SHARDS)|$(UPGRADE))$$' ./...
	@$(LAKE) -count=1 ./...
	@$(GOTEST) bench -count=1 ./...
	@$(GOTEST) charts/alerts -count=1 ./...
	@$(GOTEST) . -count=1 -run '^$(UPGRADE)$$' ./lab/testkit/samples

test-race: export TEST_LONG = 1
test-race:
	@$(MAIN) -count=1 -race -short -skip '$(EXHAUSTIVE)|^$(UNDER_FIRE)$$' $(RACED)
	@$(GOTEST) . -count=1 -race -short -run '^$(UNDER_FIRE)$$' ./lab/fire
	@$(LAKE) -count=1 -race -short -skip '$(EXHAUSTIVE)' ./...

IN_MAIN = $(filter-out ./lake/%,$(PKG))
IN_LAKE = $(patsubst ./lake/%,./%,$(filter ./lake/%,$(PKG)))
HARD    = -race -short -shuffle=on -failfast -count=$(COUNT) -timeout=0 $(if $(STALL),-exec=$(CURDIR)/tools/stall) $(TEST_ARGS)

test-hard: export TEST_LONG = 1
test-hard: ## repeat tests COUNT times with the race detector: run it after changing concurrent code (PKG="./storagenode/wal ./lake/export"; STALL=1 pauses them at random)
	@$(if $(IN_MAIN),$(MAIN) $(HARD) $(IN_MAIN))
	@$(if $(IN_LAKE),$(LAKE) $(HARD) $(IN_LAKE))
