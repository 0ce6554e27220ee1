package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	built "github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// screens lists the commands and shard states whose output is checked.
var screens = map[string]struct {
	before func(*world)
	input  string
	args   []string
	code   int
}{
	"status": {args: []string{"status"}},
	"status-scaling": {args: []string{"status", "futures"}, before: func(w *world) {
		w.change(func(s *v1.InstrumentShard) {
			s.Spec.Replicas = 5
			s.Status.Members = append(s.Status.Members, v1.MemberStatus{ID: "futures-3", Role: v1.RoleJoining})
			s.Status.RefusedInstruments = []v1.RefusedInstrument{{Name: "IO2501", Owner: "options"}}
			setCondition(s, v1.ConditionReconciling, "True", "Working", "learner futures-3 catches up: unavailable: learner futures-3 has not caught up: it lacks 51423 entries of the log")
			setCondition(s, v1.ConditionAccepted, "False", "OwnedByOthers", "1 instruments belong to other shards, such as IO2501 to options")
		})
	}},
	"status-degraded": {args: []string{"status", "futures"}, code: program.ExitFailed, before: func(w *world) {
		w.nodes["futures-0"].status.Damage = "store/IF2501/000003.sst: block at 4096: checksum differs"
		w.nodes["futures-1"].status.DiskFull = true
		delete(w.addrs, "futures-2")
	}},
	"status-healing": {args: []string{"status", "futures"}, code: program.ExitFailed, before: func(w *world) {
		w.nodes["futures-0"].status.Doubt = "the end of its log was cut"
		w.nodes["futures-2"].status.Repair = "a table of IF2501"
		st := w.nodes["futures-1"].status
		st.Repaired, st.RepairedUnixNanos, st.ScrubbedUnixNanos = "a table of IC2501", noon.Add(-5*time.Hour).UnixNano(), noon.Add(-time.Minute).UnixNano()
	}},
	"status-stalled": {args: []string{"status", "futures"}, code: program.ExitFailed, before: func(w *world) {
		w.change(func(s *v1.InstrumentShard) {
			setCondition(s, v1.ConditionStalled, "True", "NeedsAttention", "certificates: exceeded quota")
			setCondition(s, v1.ConditionReconciling, "False", "Stalled", "certificates: exceeded quota")
		})
	}},
	"status-quorum-lost": {args: []string{"status", "futures"}, code: program.ExitFailed, before: (*world).loseQuorum},
	"status-json":        {args: []string{"status", "-o", "json"}},
	"status-of-none":     {args: []string{"status", "options"}, code: program.ExitUsage},
	"status-unseen": {args: []string{"status"}, before: func(w *world) {
		w.change(func(s *v1.InstrumentShard) { s.Generation = 4 })
	}},

	"status-without-operator": {args: []string{"status"}, code: program.ExitFailed, before: func(w *world) {
		lease := new(coordinationv1.Lease)
		if err := w.kube.Get(w.t.Context(), types.NamespacedName{Namespace: "system", Name: "operator"}, lease); err != nil {
			w.t.Fatal(err)
		}
		lease.Spec.RenewTime.Time = noon.Add(-5 * time.Minute)
		if err := w.kube.Update(w.t.Context(), lease); err != nil {
			w.t.Fatal(err)
		}
	}},
	// The conditions say that all is well, and the pods have just gone.
	"status-without-pods": {args: []string{"status"}, code: program.ExitFailed, before: func(w *world) {
		if err := w.kube.DeleteAllOf(w.t.Context(), &corev1.Pod{}, kube.InNamespace("trading")); err != nil {
			w.t.Fatal(err)
		}
	}},

	"transfer":           {args: []string{"transfer-leader", "futures", "futures-2"}},
	"transfer-to-leader": {args: []string{"transfer-leader", "futures", "futures-1"}},
	"transfer-to-nobody": {args: []string{"transfer-leader", "futures", "futures-9"}, code: program.ExitUsage},
	"transfer-without-leader": {args: []string{"transfer-leader", "futures", "--timeout=1s"}, code: program.ExitUnavailable, before: func(w *world) {
		w.nodes["futures-1"].status.State = "follower"
	}},

	"transfer-busy": {args: []string{"transfer-leader", "futures", "futures-2"}, before: func(w *world) {
		w.nodes["futures-1"].busy.Store(2)
	}},

	"verify":     {args: []string{"verify", "futures"}},
	"verify-one": {args: []string{"verify", "futures", "futures-0"}},
	"verify-damaged": {args: []string{"verify", "futures"}, code: program.ExitFailed, before: func(w *world) {
		w.nodes["futures-0"].findings = []string{"checksum differs"}
		w.nodes["futures-2"].held[0].Chain = 8
	}},
	"verify-in-part": {args: []string{"verify", "futures"}, code: program.ExitUnavailable, before: func(w *world) { delete(w.addrs, "futures-2") }},

	"recover-healthy":      {args: []string{"recover", "futures", "--survivor", "futures-0"}, code: program.ExitFailed},
	"recover-unnamed":      {args: []string{"recover", "futures"}, code: program.ExitUsage, before: (*world).loseQuorum},
	"recover-lost-member":  {args: []string{"recover", "futures", "--survivor", "futures-0"}, code: program.ExitUsage, before: (*world).loseQuorum},
	"recover-not-answered": {args: []string{"recover", "futures", "--survivor", "futures-2"}, input: "yes\n", code: program.ExitUsage, before: (*world).loseQuorum},
	"recover-json-asks":    {args: []string{"recover", "futures", "--survivor", "futures-2", "-o", "json"}, code: program.ExitUsage, before: (*world).loseQuorum},
	"recover": {args: []string{"recover", "futures", "--survivor", "futures-2"}, input: "futures-2\n", before: func(w *world) {
		w.loseQuorum()
		w.operate("")
	}},
	"recover-refused": {args: []string{"recover", "futures", "--survivor", "futures-2", "--yes-i-accept-loss", "futures-2"}, code: program.ExitFailed, before: func(w *world) {
		w.loseQuorum()
		w.operate("member futures-0 leads the shard: there is a quorum, and nothing is to be recovered")
	}},
}

// operate simulates the operator during a requested recovery. It advances one phase each time the plugin polls.
func (w *world) operate(refuses string) {
	phases := []v1.RecoveryPhase{v1.RecoveryIsolating, v1.RecoveryRestarting, v1.RecoveryRefilling, v1.RecoveryDone}
	w.seen = func(s *v1.InstrumentShard) {
		if s.Annotations[v1.AnnotationRecoverFrom] == "" && s.Status.Recovery == nil {
			return
		}
		seen := w.seen
		w.seen = nil
		defer func() { w.seen = seen }()
		w.change(func(s *v1.InstrumentShard) {
			if refuses != "" {
				setCondition(s, v1.ConditionRecovery, "False", "Refused", refuses)
				return
			}
			if len(phases) == 0 {
				return
			}
			rec := &v1.RecoveryStatus{Survivor: s.Annotations[v1.AnnotationRecoverFrom], Token: "t1", Abandoned: []string{"futures-0", "futures-1"}, StartedAt: metav1.NewTime(noon), Phase: phases[0]}
			if s.Status.Recovery != nil {
				rec.Survivor = s.Status.Recovery.Survivor
			}
			if phases = phases[1:]; rec.Phase == v1.RecoveryRefilling {
				delete(s.Annotations, v1.AnnotationRecoverFrom)
			}
			s.Status.Recovery = rec
			setCondition(s, v1.ConditionRecovery, "False", string(rec.Phase), "the shard went on from member futures-2; no volume of an abandoned member is left")
		})
	}
}

func TestScreens(t *testing.T) {
	long.Scenario(t)
	for name, c := range screens {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			if c.before != nil {
				c.before(w)
			}
			got, err := w.execute(c.input, c.args...)
			if code := program.ExitCode(err); code != c.code {
				t.Errorf("exit code %d, want %d", code, c.code)
			}
			golden(t, name, got)
		})
	}
}

func TestADeposedLeaderIsNotSuggested(t *testing.T) {
	held := []holding{{Member: "deposed", LastIndex: 900, LastTerm: 4}, {Member: "best", LastIndex: 120, LastTerm: 5}, {Member: "behind", LastIndex: 110, LastTerm: 5}}
	for i := range held {
		held[i].Answered = true
	}
	if got := furthest(held).Member; got != "best" {
		t.Errorf("%s is suggested", got)
	}
}

// The status still refuses an earlier request when the command first looks. The recovery goes ahead, so the command must
// not say that it was refused.
func TestAnEarlierRefusalIsNotTheAnswer(t *testing.T) {
	w := newWorld(t)
	w.loseQuorum()
	w.change(func(s *v1.InstrumentShard) {
		s.Annotations = map[string]string{v1.AnnotationRecoverFrom: "futures-9"}
		setCondition(s, v1.ConditionRecovery, "False", "Refused", `the shard has no member "futures-9"`)
	})
	w.operate("")
	operate, looks := w.seen, 0
	w.seen = func(s *v1.InstrumentShard) {
		if s.Annotations[v1.AnnotationRecoverFrom] == "futures-9" {
			return
		}
		if looks++; looks > 1 {
			operate(s)
		}
	}
	if out, err := w.execute("futures-2\n", "recover", "futures", "--survivor", "futures-2"); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// The command writes nothing until the user has typed the survivor's name, and then only the annotation.
func TestRecoverWritesOnlyTheDecision(t *testing.T) {
	w := newWorld(t)
	w.loseQuorum()
	annotation := func() string {
		s := new(v1.InstrumentShard)
		if err := w.kube.Get(t.Context(), types.NamespacedName{Namespace: "trading", Name: "futures"}, s); err != nil {
			t.Fatal(err)
		}
		return s.Annotations[v1.AnnotationRecoverFrom]
	}
	for _, input := range []string{"", "\n", "futures-0\n", "y\n"} {
		if out, err := w.execute(input, "recover", "futures", "--survivor", "futures-2"); err == nil || annotation() != "" {
			t.Errorf("%q: %v, %s\n%s", input, err, annotation(), out)
		}
	}
	if out, err := w.execute("futures-2\n", "recover", "futures", "--survivor", "futures-2", "--wait", "0"); err != nil || annotation() != "futures-2" {
		t.Errorf("%v, %s\n%s", err, annotation(), out)
	}
}

func TestStatusAsJSON(t *testing.T) {
	w := newWorld(t)
	w.loseQuorum()
	out, err := w.execute("", "status", "-o", "json")
	var got struct {
		Healthy bool
		Shards  []report
	}
	line, _, _ := strings.Cut(out, "\n")
	if e := json.Unmarshal([]byte(line), &got); e != nil || err == nil || got.Healthy || len(got.Shards) != 1 || !got.Shards[0].Members[2].Answered || got.Shards[0].Members[0].Volume != "-" {
		t.Errorf("%v, %v\n%s", e, err, out)
	}
}

const manifest = `apiVersion: v1
kind: ConfigMap
metadata: {name: other}
---
apiVersion: countinghouse.io/v1
kind: InstrumentShard
metadata: {name: futures}
spec:
  cluster: cffex
  instruments: [IF2501, IC2501]
  replicas: REPLICAS
  image: IMAGE
  storage: {size: 10Gi, retention: {whenScaled: Delete, whenDeleted: Retain}}
  tls: {mode: "Off"}
`

func TestPlans(t *testing.T) {
	for name, c := range map[string]struct{ replicas, image string }{
		"plan-nothing": {"3", "countinghouse:v1"}, "plan-scale-out": {"5", "countinghouse:v1"}, "plan-one": {"1", "countinghouse:v1"}, "plan-image": {"3", "countinghouse:v2"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			file := filepath.Join(t.TempDir(), "shard.yaml")
			text := strings.NewReplacer("REPLICAS", c.replicas, "IMAGE", c.image).Replace(manifest)
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			got, err := w.execute("", "plan", "-f", file)
			if err != nil {
				t.Fatal(err)
			}
			golden(t, name, got)
			piped, err := w.execute(text, "plan", "-f", "-")
			if err != nil || piped != got {
				t.Errorf("%v\n%s", err, piped)
			}
			s := new(v1.InstrumentShard)
			if err := w.kube.Get(t.Context(), types.NamespacedName{Namespace: "trading", Name: "futures"}, s); err != nil || s.Spec.Replicas != 3 || s.Spec.Image != "countinghouse:v1" {
				t.Errorf("the plan has changed the shard: %+v, %v", s.Spec, err)
			}
			var pods corev1.PodList
			if err := w.kube.List(t.Context(), &pods, kube.MatchingLabels(built.ShardLabels("futures"))); err != nil || len(pods.Items) != 3 {
				t.Errorf("%d pods, %v", len(pods.Items), err)
			}
		})
	}
}

// If the API server rejects a file, the error names the field. A shard that does not exist yet gets a plan too.
func TestPlansOfOtherFiles(t *testing.T) {
	w := newWorld(t)
	file := strings.NewReplacer("REPLICAS", "4", "IMAGE", "x").Replace(manifest)
	out, err := w.execute(file, "plan", "-f", "-")
	if program.ExitCode(err) != program.ExitUsage || !strings.Contains(out, "spec.replicas") {
		t.Errorf("%v\n%s", err, out)
	}
	file = strings.NewReplacer("REPLICAS", "3", "IMAGE", "x", "name: futures", "name: options", "IF2501, IC2501", "IF2501, IO2501").Replace(manifest)
	got, err := w.execute(file, "plan", "-f", "-")
	if err != nil {
		t.Fatal(err)
	}
	golden(t, "plan-create", got)
	out, err = w.execute(file, "plan", "-f", "-", "-o", "json")
	var plans struct{ Plans []shardPlan }
	if e := json.Unmarshal([]byte(out), &plans); e != nil || err != nil || len(plans.Plans) != 1 || !plans.Plans[0].New || len(plans.Plans[0].Steps) != 4 {
		t.Errorf("%v, %v\n%s", e, err, out)
	}
}

func TestBadWords(t *testing.T) {
	w := newWorld(t)
	for _, args := range [][]string{
		{"nonsense"}, {"--nonsense"}, {"status", "a", "b"}, {"plan"}, {"plan", "-f", "/nonexistent"}, {"plan", "-f", "-"}, {"recover"},
		{"recover", "futures", "--wait", "soon"}, {"transfer-leader"}, {"verify", "a", "b", "c"}, {"status", "-o", "xml"},
	} {
		if out, err := w.execute("kind: Pod\n", args...); program.ExitCode(err) != program.ExitUsage {
			t.Errorf("%v: exit code %d\n%s", args, program.ExitCode(err), out)
		}
	}
}

// An instrument that the shard was refused is in its spec, and rightly on none of its members.
func TestVerifyWithARefusedInstrument(t *testing.T) {
	w := newWorld(t)
	w.healthy()
	w.change(func(s *v1.InstrumentShard) { s.Spec.Instruments = append(s.Spec.Instruments, "OTHERS") })
	if out, err := w.execute("", "verify", "futures"); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestVerifyOfALostMemberIsNoSuccess(t *testing.T) {
	w := newWorld(t)
	w.healthy()
	w.loseQuorum()
	if out, err := w.execute("", "verify", "futures", "futures-0"); program.ExitCode(err) != program.ExitUnavailable {
		t.Errorf("%v\n%s", err, out)
	}
}
