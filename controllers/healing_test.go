package controllers

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/client-go/tools/events"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/podstate"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// ailing is a shard whose members report on their data. Their pods stay ready, as they do until the probes notice.
type ailing struct {
	*world
	says     map[string]*storagepb.StatusResponse
	recorder *events.FakeRecorder
}

func (a *ailing) survey(context.Context) map[string]*storagepb.StatusResponse { return a.says }

func newAiling(t *testing.T) *ailing {
	a := &ailing{newWorld(t), map[string]*storagepb.StatusResponse{}, events.NewFakeRecorder(1000)}
	a.runs(3)
	a.admin, a.events, a.trace = a, a.recorder, nil
	return a
}

func (a *ailing) reports(id string, st *storagepb.StatusResponse) {
	a.says[id] = st
	a.converge()
}

func (a *ailing) expectEvents(want ...string) {
	a.t.Helper()
	var got []string
	for len(a.recorder.Events) > 0 {
		got = append(got, strings.Fields(<-a.recorder.Events)[1])
	}
	if !slices.Equal(got, want) {
		a.t.Errorf("events %v, want %v", got, want)
	}
}

func (a *ailing) expectTrue(kind, text string) {
	a.t.Helper()
	if c := meta.FindStatusCondition(a.shard().Status.Conditions, kind); c == nil || c.Status != "True" || !strings.Contains(c.Message, text) {
		a.t.Errorf("want %s with %q: %+v", kind, text, c)
	}
}

func TestAnUnsoundMemberIsShownAndCountsAsMissing(t *testing.T) {
	long.Scenario(t)
	for kind, st := range map[string]*storagepb.StatusResponse{
		v1.ConditionDamaged: {Damage: "a file"}, v1.ConditionInDoubt: {Doubt: "a file"}, v1.ConditionRepairing: {Repair: "a file"},
	} {
		t.Run(kind, func(t *testing.T) {
			a := newAiling(t)
			a.reports("futures-2", st)
			a.reports("futures-2", nil) // silence clears nothing
			a.expectEvents("Member" + kind)
			a.expectTrue(kind, "member futures-2: a file")
			a.expectTrue(v1.ConditionDegraded, "futures-2")
			budget := new(policyv1.PodDisruptionBudget)
			if err := a.client.Get(t.Context(), a.name, budget); err != nil || budget.Spec.MinAvailable.IntValue() != 3 {
				t.Errorf("a drain must leave %v pods: %v", budget.Spec.MinAvailable, err)
			}
			a.spec(func(s *v1.InstrumentShardSpec) { s.Image = fixedImage })
			if a.converge(); len(a.trace) > 0 {
				t.Errorf("the operator did %v", a.trace)
			}
			a.reports("futures-2", &storagepb.StatusResponse{})
			a.expectEvents("MemberSound")
			a.expectSpec()
			a.expect()
		})
	}
}

func TestARepairBetweenReconciliationsIsToldOnce(t *testing.T) {
	a := newAiling(t)
	for _, at := range []time.Duration{time.Hour + 1, 2*time.Hour + 1} {
		a.reports("futures-1", &storagepb.StatusResponse{Repaired: "a table", RepairedUnixNanos: int64(at)})
		a.reports("futures-1", &storagepb.StatusResponse{}) // it has restarted
		a.expectEvents("MemberRepaired")
	}
}

func TestOnlyAMemberThatDoesNotHealGetsTheNewSpec(t *testing.T) {
	a := newAiling(t)
	a.spec(func(s *v1.InstrumentShardSpec) { s.Image = fixedImage })
	a.reports("futures-2", &storagepb.StatusResponse{Repair: "all files", Receiving: new(storagepb.SnapshotTransfer)})
	a.pass(healsWithin)
	if a.converge(); len(a.trace) > 0 {
		t.Errorf("while a snapshot arrives, the operator did %v", a.trace)
	}
	a.reports("futures-2", &storagepb.StatusResponse{Damage: "a table"})
	if !slices.Equal(a.trace, []string{"restart futures-2"}) {
		t.Errorf("the operator did %v", a.trace)
	}
}

func TestScalingInWaitsForASoundQuorum(t *testing.T) {
	a := newAiling(t)
	a.spec(func(s *v1.InstrumentShardSpec) { s.Replicas = 1 })
	a.says["futures-0"] = &storagepb.StatusResponse{Damage: "a table"}
	if a.reports("futures-1", &storagepb.StatusResponse{Damage: "another table"}); len(a.members) != 3 {
		t.Fatalf("the operator did %v", a.trace)
	}
	if a.reports("futures-1", &storagepb.StatusResponse{}); len(a.members) != 1 || a.members["futures-0"] != nil {
		t.Errorf("the operator did %v", a.trace)
	}
	a.expect()
}

func TestADeadMemberAndOneInDoubtCanBeRecovered(t *testing.T) {
	long.Scenario(t)
	for name, st := range map[string]*storagepb.StatusResponse{"doubt": {Doubt: "its log was cut"}, "stopped": {State: "stopped", Damage: "the log"}} {
		t.Run(name, func(t *testing.T) {
			a := newAiling(t)
			a.ill = func(p *corev1.Pod) bool { return p.Name == "futures-0" || p.Name == "futures-1" }
			a.reports("futures-1", st)
			a.expectTrue(v1.ConditionReconciling, "kubectl countinghouse recover futures")
			a.pass(podstate.StalledAfter)
			a.converge()
			a.expectTrue(v1.ConditionStalled, "kubectl countinghouse recover futures")
			a.lose("futures-0")
			a.converge()
			a.expectTrue(v1.ConditionQuorumLost, "in doubt")
			if name == "stopped" {
				a.recoverFrom("futures-1")
				if a.converge(); a.shard().Status.Recovery != nil {
					t.Fatal("the survivor cannot open its files")
				}
			}
			a.recoverFrom("futures-2")
			a.converge()
			a.expectTrue(v1.ConditionReady, "")
			if len(a.broken) > 0 {
				t.Error(a.broken)
			}
		})
	}
}
