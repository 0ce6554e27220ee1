package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"os"
	"os/exec"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

const (
	// asEngine makes the test's program run publishRounds.
	asEngine = "test-engine"

	roundCallers, roundCalls = 8, 50 // the second of each caller
	roundEnd                 = "0 true"
)

// publishRounds publishes a round of trades for each line of its input. It prints the id of each trade whose call has returned, and
// whether that is durable. In its odd lives, the engine has numbers of its own.
func publishRounds(life uint64, servers []string) {
	ctx := context.Background()
	w := given(countinghouse.OpenWriter(ctx, countinghouse.WriterOptions{Servers: servers, Engine: "spot"}))
	var calls atomic.Uint64
	first := w.Sequence()
	call := func() {
		n := calls.Add(1)
		id, o := life<<32+n, countinghouse.PublishOptions{Durable: n%20 == 0}
		if life%2 == 1 {
			o.Sequence = first + n
		}
		_, err := w.PublishWith(ctx, o, countinghouse.Trade{Instrument: "ABC", ID: id, Price: countinghouse.MustDecimal("1.25"), Volume: 1})
		switch {
		case err == nil:
			fmt.Println(id, o.Durable)
		case o.Sequence == 0 || !errors.Is(err, countinghouse.ErrConflict): // the last life's last request may take an own number
			log.Fatal(err)
		}
	}
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		var callers sync.WaitGroup
		for range roundCallers {
			callers.Go(func() {
				for range roundCalls {
					call()
				}
			})
		}
		callers.Wait()
		if err := w.WaitDurable(ctx); err != nil {
			log.Fatal(err)
		}
		fmt.Println(roundEnd)
	}
}

// testEngine is a process that runs publishRounds.
type testEngine struct {
	cmd    *exec.Cmd
	input  io.Writer
	output *bufio.Scanner
}

func (s *sidecars) startEngine(life int) *testEngine {
	command := append(given(localcluster.OwnCommand(asEngine)), strconv.Itoa(life), s.grpc[life%2], s.grpc[1-life%2])
	ctx, cancel := context.WithTimeout(s.t.Context(), 5*time.Minute)
	s.t.Cleanup(cancel)
	e := &testEngine{cmd: exec.CommandContext(ctx, command[0], command[1:]...)}
	e.cmd.Stderr, e.input, e.output = s.t.Output(), given(e.cmd.StdinPipe()), bufio.NewScanner(given(e.cmd.StdoutPipe()))
	given(0, e.cmd.Start())
	s.t.Cleanup(func() { e.cmd.Wait() })
	return e
}

// read notes up to count calls that have returned, and whether each was durable. It reports whether the round has ended.
func (e *testEngine) read(count int, returned map[uint64]bool) (hasEnded bool) {
	for ; count > 0 && e.output.Scan(); count-- {
		if e.output.Text() == roundEnd {
			return true
		}
		var id uint64
		var isDurable bool
		given(fmt.Sscan(e.output.Text(), &id, &isDurable))
		returned[id] = isDurable
	}
	return false
}

func TestEveryCallThatHasReturnedIsStoredOnce(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	s := newSidecars(t)
	s.start(0, "--engine", "spot")
	s.start(1, "--engine", "spot")
	random := rand.New(rand.NewPCG(countinghouse.TextID(os.Getenv("SWEEP_SEED")), 0))
	type victims struct{ engine, active, standby bool }
	rounds := []victims{{engine: true}, {engine: true}, {active: true}, {active: true}, {standby: true}, {engine: true, active: true}}
	random.Shuffle(len(rounds), func(i, j int) { rounds[i], rounds[j] = rounds[j], rounds[i] })

	promised, life := make(map[uint64]bool), 1
	engine := s.startEngine(life)
	for _, kill := range append(rounds, victims{}) {
		active, standby := s.roles()
		returned := make(map[uint64]bool)
		given(fmt.Fprintln(engine.input))
		hasEnded := engine.read(1+random.IntN(roundCallers*roundCalls/2), returned)
		if kill.engine {
			given(0, engine.cmd.Process.Kill())
		}
		for i, isKilled := range map[int]bool{active: kill.active, standby: kill.standby} {
			if isKilled {
				s.kill(s.programs[i])
				s.start(i, "--engine", "spot")
			}
		}
		hasEnded = hasEnded || engine.read(roundCallers*roundCalls+1, returned)
		if !hasEnded && !kill.engine {
			t.Fatalf("%+v: the engine has failed", kill)
		}
		for id, isDurable := range returned {
			if mayBeLost := kill.engine && kill.active && !isDurable; !mayBeLost {
				promised[id] = true
			}
		}
		if kill.engine {
			life++
			engine = s.startEngine(life)
		}
	}

	stored := make(map[uint64]int)
	for tx, err := range countinghouse.Follow(t.Context(), countinghouse.FollowOptions{Shards: s.MapPath, Types: []string{"trade"}, UntilNow: true}) {
		id := given(tx, err).Events[0].Trade.ID
		stored[id]++
		if stored[id] > 1 {
			t.Errorf("call %d of life %d is stored again", uint32(id), id>>32)
		}
	}
	for id := range promised {
		if stored[id] == 0 {
			t.Errorf("call %d of life %d is lost", uint32(id), id>>32)
		}
	}
	if len(promised) < 2*roundCallers*roundCalls {
		t.Errorf("only %d calls have returned", len(promised))
	}
}
