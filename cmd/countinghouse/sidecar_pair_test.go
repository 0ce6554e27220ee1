package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/countinghouse/countinghouse"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/testcluster"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// sidecars are two processes on the shards "journal" and "trades", and their engine.
type sidecars struct {
	*localcluster.Venue
	t                  *testing.T
	grpc, http, probes []string
	dirs               [2]string
	programs           [2]*localcluster.Program
	sequence           uint64 // the engine's last one; it counts in tens
}

func newSidecars(t *testing.T) *sidecars {
	var free ports.Set
	t.Cleanup(free.Release)
	return &sidecars{
		t: t, grpc: given(free.Free(2)), http: given(free.Free(2)), probes: given(free.Free(2)), dirs: [2]string{t.TempDir(), t.TempDir()},
		Venue: testcluster.Start(t,
			localcluster.Shard{Name: "journal", Instruments: []string{record.AccountStream}, Replicas: 1},
			localcluster.Shard{Name: "trades", Instruments: []string{"ABC"}, Replicas: 1}),
	}
}

func (s *sidecars) startAlone(i int, args ...string) {
	command := slices.Concat(given(localcluster.OwnCommand("sidecar")), args, []string{
		"--dir", s.dirs[i], "--shards", s.MapPath, "--backlog-bytes", "35MiB", "--instrument", "ABC=0.01", "--http-listen", s.http[i], "--metrics-listen", s.probes[i],
	})
	p := given(s.StartProgram(s.t.Context(), fmt.Sprint("sidecar-", i), s.grpc[i], command...))
	s.programs[i] = p
	s.t.Cleanup(func() {
		s.kill(p)
		if s.t.Failed() {
			s.t.Log(p.Ended())
		}
	})
}

func (s *sidecars) start(i int, args ...string) {
	s.startAlone(i, append(args, "--partner", s.grpc[1-i])...)
}

func (s *sidecars) signal(p *localcluster.Program, sig syscall.Signal) {
	if pid := p.PID(); pid > 0 && p.Ended() == nil {
		syscall.Kill(pid, sig)
	}
}

func (s *sidecars) kill(p *localcluster.Program) {
	s.signal(p, syscall.SIGKILL)
	p.Stop()
}

func (s *sidecars) call(i int, method string, request, answer any) error {
	conn := given(grpc.NewClient(s.grpc[i], grpc.WithTransportCredentials(insecure.NewCredentials())))
	defer conn.Close()
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	return conn.Invoke(ctx, method, request, answer)
}

func (s *sidecars) role(i int) *pb.RoleResponse {
	r := new(pb.RoleResponse)
	s.call(i, pb.Control_Role_FullMethodName, &pb.RoleRequest{}, r)
	return r
}

// roles waits until one is active and the other stands by.
func (s *sidecars) roles() (active, standby int) {
	s.t.Helper()
	eventually(s.t, "an active sidecar with a standby", func() error {
		for active = range 2 {
			if s.role(active).Covered && s.role(1-active).GlobalSeq > 0 {
				return nil
			}
		}
		return fmt.Errorf("%v; %v", s.role(0), s.role(1))
	})
	return active, 1 - active
}

func tradeAfter(last uint64, durable bool) *sidecarpb.PublishRequest {
	trade := &sidecarpb.Trade{TradeId: last + 10, Price: "1.25", Volume: 1, TakerSide: sidecarpb.Side_SIDE_BUY}
	return &sidecarpb.PublishRequest{Engine: "spot", After: &last, Durable: durable, Transactions: []*sidecarpb.Transaction{
		{Sequence: last + 10, Events: []*sidecarpb.Event{{Instrument: "ABC", Body: &sidecarpb.Event_Trade{Trade: trade}}}},
	}}
}

// send repeats a request while it gets UNAVAILABLE.
func (s *sidecars) send(i int, request *sidecarpb.PublishRequest, want codes.Code) {
	s.t.Helper()
	eventually(s.t, "an answer", func() error {
		err := s.call(i, sidecarpb.Sidecar_Publish_FullMethodName, request, new(sidecarpb.Status))
		if status.Code(err) == want {
			return nil
		}
		if status.Code(err) != codes.Unavailable {
			s.t.Fatalf("after sequence %d: %v, want %v", request.GetAfter(), err, want)
		}
		return err
	})
}

func (s *sidecars) publish(i int) {
	s.t.Helper()
	s.send(i, tradeAfter(s.sequence, true), codes.OK)
	s.sequence += 10
}

func (s *sidecars) expect(method, url, body string, code int, text string) {
	s.t.Helper()
	eventually(s.t, url, func() error {
		request := given(http.NewRequestWithContext(s.t.Context(), method, "http://"+url, strings.NewReader(body)))
		request.Header.Set("Content-Type", "application/json")
		answer, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		defer answer.Body.Close()
		if got := string(given(io.ReadAll(answer.Body))); answer.StatusCode != code || !strings.Contains(got, text) {
			return fmt.Errorf("%s: %.300s", answer.Status, got)
		}
		return nil
	})
}

// expire publishes the last trade of ABC.
func (s *sidecars) expire(i int) {
	s.t.Helper()
	const request = `{"engine":"spot","after":%d,"durable":true,"transactions":[{"sequence":%d,"events":[
		{"instrument":"ABC","trade":{"tradeId":%[2]d,"price":"1.253","quantity":0.5},"fields":{"last":true}},
		{"instrument":"ABC","settlement":{"day":20261218,"price":1.253}},
		{"instrument":"ABC","adjustment":{"accountText":"alice","amount":"-1E-8","reason":"funding"}},
		{"instrument":"ABC","delisting":{},"fields":{"why":"expiry"}}]}]}`
	s.expect("POST", s.http[i]+"/v1/publish", fmt.Sprintf(request, s.sequence, s.sequence+10), http.StatusOK, "")
	s.sequence += 10
}

// listAgain expects that ABC is still delisted.
func (s *sidecars) listAgain(i int) {
	s.t.Helper()
	s.send(i, tradeAfter(s.sequence, true), codes.InvalidArgument)
	s.expect("POST", s.http[i]+"/v1/list", `{"engine":"spot","listings":[{"instrument":"ABC","tick":"0.01"}]}`, http.StatusOK, "")
}

func (s *sidecars) expectEachTradeOnce() {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	last := uint64(0)
	for tx, err := range countinghouse.Follow(ctx, countinghouse.FollowOptions{Shards: s.MapPath, Types: []string{"trade"}}) {
		for _, e := range given(tx, err).Events {
			last += 10
			if e.Trade.ID != last {
				s.t.Fatalf("trade %d, want %d", e.Trade.ID, last)
			}
		}
		if last == s.sequence {
			return
		}
	}
	s.t.Fatalf("the feed ends with trade %d of %d", last, s.sequence)
}

func TestASidecarsStandbyTakesOver(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	s := newSidecars(t)
	s.startAlone(0, "--engine", "spot")
	s.publish(0)
	for _, wrong := range []string{"--engine=perps", "--currency=EUR"} {
		_, _, err := execute(t, "sidecar", wrong, "--dir", t.TempDir(), "--shards", s.MapPath, "--listen", "127.0.0.1:0", "--partner", s.grpc[0])
		if program.ExitCode(err) != program.ExitUsage {
			t.Errorf("a standby with %s: %v", wrong, err)
		}
	}

	t.Log("it joins a sidecar that knows no pair")
	s.start(1)
	s.expect("GET", s.probes[1]+"/readyz", "", http.StatusOK, "")
	s.expect("POST", s.http[1]+"/v1/publish", protojson.Format(tradeAfter(s.sequence, true)), http.StatusOK, `"20"`)
	s.publish(1)
	s.send(1, tradeAfter(s.sequence+10, true), codes.FailedPrecondition)
	s.programs[0].Stop()
	s.publish(1)
	s.start(0)

	t.Log("the active one is stopped")
	active, standby := s.roles()
	s.expect("GET", s.http[standby]+"/v1/status", "", http.StatusOK, `"standby"`)
	s.expect("GET", s.probes[active]+"/stoppable", "", http.StatusOK, "")
	s.expire(standby)
	s.programs[active].Stop()
	s.listAgain(standby)
	s.publish(standby)
	s.expect("GET", s.probes[standby]+"/metrics", "", http.StatusOK, "countinghouse_pair_active 1")
	s.expect("GET", s.probes[standby]+"/stoppable", "", http.StatusConflict, "the other writer does not answer")
	s.expect("GET", s.probes[standby]+"/stoppable?alone", "", http.StatusOK, "")
	s.start(active)

	t.Log("it dies with its directory, while a shard is down")
	active, standby = s.roles()
	s.KillShard("trades")
	s.kill(s.programs[active])
	s.publish(standby)
	s.dirs[active] = t.TempDir()
	s.start(active)

	t.Log("it freezes, and then takes no other transaction for a number that is used")
	active, standby = s.roles()
	s.publish(standby)
	s.signal(s.programs[active], syscall.SIGSTOP)
	other := tradeAfter(s.sequence, true)
	other.Transactions[0].Events[0].GetTrade().Volume++
	s.publish(standby)
	s.signal(s.programs[active], syscall.SIGCONT)
	s.send(active, other, codes.AlreadyExists)
	s.roles()
	s.publish(active)
	s.expectEachTradeOnce()
}

func TestASidecarsBacklogHoldsUpATakeover(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	s := newSidecars(t)
	s.start(0)
	s.start(1)
	s.publish(0)
	active, standby := s.roles()
	s.KillShard("journal")
	s.send(standby, tradeAfter(s.sequence, false), codes.OK)
	eventually(t, "the standby hears of the backlog", func() error {
		_, err := os.Stat(filepath.Join(s.dirs[standby], "engine-outbox.owed"))
		return err
	})
	s.kill(s.programs[active])
	if err := s.StartShard(t.Context(), "journal"); err != nil {
		t.Fatal(err)
	}
	s.expect("GET", s.probes[standby]+"/stoppable", "", http.StatusConflict, "it waits for")
	for i, want := range map[int]string{standby: "--accept-loss", active: "no exchange or sidecar answers"} {
		_, _, err := execute(t, "status", "--shards", s.MapPath, "--exchange", s.grpc[i])
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("status: %v, want %q", err, want)
		}
	}
	if _, _, err := execute(t, "takeover", s.grpc[standby], "--accept-loss", "--timeout", "1m"); err != nil {
		t.Fatal(err)
	}
	s.send(standby, tradeAfter(s.sequence+10, true), codes.FailedPrecondition)
	s.publish(standby)

	s.start(active)
	s.roles()
	if kept := given(filepath.Glob(filepath.Join(s.dirs[active], "engine-outbox.lost-*"))); len(kept) != 1 || s.role(active).LostRecords == 0 {
		t.Errorf("the old writer keeps %v, and says %v", kept, s.role(active))
	}
	s.publish(active)
	s.expectEachTradeOnce()
}

func TestPairsOfSidecarsSwitchSites(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	here, there := newSidecars(t), newSidecars(t)
	for i := range 2 {
		here.start(i, "--other-site", there.grpc[i])
		there.start(i, "--other-site", here.grpc[i], "--replica")
	}
	for range 2 {
		_, standby := here.roles()
		here.expire(standby)
		there.expect("GET", there.http[0]+"/v1/status", "", http.StatusServiceUnavailable, "replica")
		eventually(t, "switch", func() error {
			_, _, err := execute(t, "site", "switch", "--exchange", here.grpc[standby], "--timeout", "1m")
			return err
		})
		there.sequence = here.sequence
		here, there = there, here
		here.listAgain(0)
	}
	here.publish(0)
	here.expectEachTradeOnce()
}
