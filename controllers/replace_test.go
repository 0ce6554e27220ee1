package controllers

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/podstate"
	built "github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

const fixedImage = "countinghouse:fixed"

func isOld(pod *corev1.Pod) bool { return pod.Spec.Containers[0].Image != fixedImage }

// expectSpec checks that all pods are built from the current spec.
func (w *world) expectSpec() {
	w.t.Helper()
	want, err := built.SpecHash(w.shard())
	if err != nil {
		w.t.Fatal(err)
	}
	for _, m := range w.shard().Status.Members {
		if pod := w.pod(m.ID); pod == nil || pod.Annotations[built.AnnotationSpecHash] != want {
			w.t.Errorf("%s was not replaced: %+v", m.ID, w.shard().Status.Conditions)
		}
	}
}

// A change of the certificate authority takes minutes, or longer while a member is down.
// A change of the spec does not wait for it.
func TestPodsAreReplacedWhileTheAuthorityChanges(t *testing.T) {
	long.Scenario(t)
	w := newWorld(t)
	w.runs(3)
	w.annotate(built.AnnotationRotate, "now")
	w.converge()
	if c := meta.FindStatusCondition(w.shard().Status.Conditions, v1.ConditionCertificatesReady); c.Reason != "Introducing" {
		t.Fatalf("the authority does not change: %+v", c)
	}
	w.spec(func(s *v1.InstrumentShardSpec) { s.Image = fixedImage })
	w.converge()
	w.expectSpec()
	w.waits(3)
	w.expect()
}

// A member runs, but its image can not make it ready, for example because it does not
// understand the leader's snapshot. Another image does.
func TestAMemberThatCanNotGetReadyIsReplacedFirst(t *testing.T) {
	w := newWorld(t)
	w.runs(3)
	w.ill = func(pod *corev1.Pod) bool { return pod.Name == "futures-2" && isOld(pod) }
	if err := w.client.Delete(t.Context(), w.pod("futures-2")); err != nil {
		t.Fatal(err)
	}
	w.converge()
	if podstate.Ready(w.pod("futures-2")) {
		t.Fatal("it is ready")
	}
	w.trace = nil
	w.spec(func(s *v1.InstrumentShardSpec) { s.Image = fixedImage })
	w.converge()
	w.expectSpec()
	w.expect()
	if w.trace[0] != "restart futures-2" {
		t.Errorf("%v", w.trace)
	}
}

// While one of five members is down for good, the others follow a change of the spec.
func TestFourOfFiveAreReplaced(t *testing.T) {
	long.Scenario(t)
	w := newWorld(t)
	w.runs(5)
	w.cluster = func() {
		pod := w.pod("futures-3")
		if w.dead["futures-3"] = true; pod != nil && pod.Status.Phase == "" {
			pod.Status.Phase = corev1.PodPending
			pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionFalse}}
			if err := w.client.Status().Update(t.Context(), pod); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := w.client.Delete(t.Context(), w.pod("futures-3")); err != nil {
		t.Fatal(err)
	}
	w.converge()
	w.spec(func(s *v1.InstrumentShardSpec) { s.Image = fixedImage })
	w.converge()
	w.expectSpec()
	w.cluster, w.dead = nil, map[string]bool{}
	w.converge()
	w.expect()
}

// A member may run but be broken for months, for example because of its disk. Once the new spec works on another member, the
// rollout does not wait for the broken one.
func TestARolloutPassesABrokenMember(t *testing.T) {
	long.Scenario(t)
	w := newWorld(t)
	w.runs(5)
	w.ill = func(pod *corev1.Pod) bool { return pod.Name == "futures-3" }
	if err := w.client.Delete(t.Context(), w.pod("futures-3")); err != nil {
		t.Fatal(err)
	}
	w.converge()
	w.spec(func(s *v1.InstrumentShardSpec) { s.Image = fixedImage })
	w.converge()
	w.pass(startsWithin)
	w.expectSpec()
	w.ill = nil
	if err := w.client.Delete(t.Context(), w.pod("futures-3")); err != nil {
		t.Fatal(err)
	}
	w.converge()
	w.expect()
}

// If the first pod with a new spec does not get ready, the others keep the old one, even
// if the quorum would allow to replace another. Only one more is tried, much later.
func TestABadSpecStops(t *testing.T) {
	long.Scenario(t)
	w := newWorld(t)
	w.runs(5)
	w.ill = func(pod *corev1.Pod) bool { return pod.Spec.Containers[0].Image == badImage }
	w.spec(func(s *v1.InstrumentShardSpec) { s.Image = badImage })
	w.converge()
	bad := 0
	for _, m := range w.shard().Status.Members {
		if w.ill(w.pod(m.ID)) {
			bad++
		}
	}
	if bad != 1 {
		t.Errorf("%d pods have the bad image", bad)
	}
	w.pass(startsWithin)
	w.pass(startsWithin) // another member is tried, and no more
	if len(w.running()) != 3 {
		t.Errorf("%v run", w.running())
	}
	w.spec(func(s *v1.InstrumentShardSpec) { s.Image = fixedImage })
	w.converge()
	w.expectSpec()
	w.expect()
}

// The API server refuses the first pod with a new spec, which a dry run did not show. No other pod is deleted, although the
// quorum would allow it.
func TestARefusedSpecStops(t *testing.T) {
	long.Scenario(t)
	w := newWorld(t)
	w.runs(5)
	w.operator = interceptor.NewClient(w.operator, interceptor.Funcs{
		Create: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.CreateOption) error {
			if pod, ok := o.(*corev1.Pod); ok && pod.Spec.Containers[0].Image == badImage && !isDryRun(opts) {
				return apierrors.NewForbidden(corev1.Resource("pods"), o.GetName(), errors.New("denied by a policy"))
			}
			return c.Create(ctx, o, opts...)
		},
	})
	w.spec(func(s *v1.InstrumentShardSpec) { s.Image = badImage })
	w.converge()
	if len(w.running()) != 4 {
		t.Errorf("%v run", w.running())
	}
	w.spec(func(s *v1.InstrumentShardSpec) { s.Image = fixedImage })
	w.converge()
	w.expectSpec()
	w.expect()
}

// neverCatchesUp is a shard whose learner lags. Like the real client, it retries a promotion until the time is up.
type neverCatchesUp struct{ Admin }

func (neverCatchesUp) Promote(ctx context.Context, _ string, _ uint64) error { return hang(ctx) }

func (a neverCatchesUp) SafeToRestart(ctx context.Context, id string) (bool, string, error) {
	if err := ctx.Err(); err != nil {
		return false, "", err
	}
	return a.Admin.SafeToRestart(ctx, id)
}

func (a neverCatchesUp) TransferLeadership(ctx context.Context, id string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return a.Admin.TransferLeadership(ctx, id)
}

// A learner may lag because its build is too old, so a rollout must not wait for it.
func TestALaggingLearnerStopsNoRollout(t *testing.T) {
	long.Scenario(t)
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.runs(3)
		w.admin = neverCatchesUp{w}
		w.spec(func(s *v1.InstrumentShardSpec) { s.Replicas = 5 })
		w.converge()
		if m := w.members["futures-3"]; m == nil || m.Voter {
			t.Fatalf("no learner:\n%s", w.place())
		}
		w.spec(func(s *v1.InstrumentShardSpec) { s.Image = fixedImage })
		w.converge()
		w.expectSpec()
	})
}

// No member gets ready, because of the spec. There is no leader to ask, and the corrected
// spec is applied anyway.
func TestASpecWithWhichNoneGetsReadyIsCorrected(t *testing.T) {
	long.Scenario(t)
	for name, begin := range map[string]func(*world){
		"from the beginning": func(w *world) { w.createShard(3) },
		"after a failure": func(w *world) {
			w.runs(3)
			for _, id := range []string{"futures-0", "futures-1", "futures-2"} {
				if err := w.client.Delete(w.t.Context(), w.pod(id)); err != nil {
					w.t.Fatal(err)
				}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			begin(w)
			w.ill = func(*corev1.Pod) bool { // a member gets ready only if two of them can
				var pods corev1.PodList
				if err := w.list(&pods); err != nil {
					t.Fatal(err)
				}
				pods.Items = slices.DeleteFunc(pods.Items, func(p corev1.Pod) bool { return isOld(&p) })
				return len(pods.Items) < 2
			}
			w.converge()
			w.spec(func(s *v1.InstrumentShardSpec) { s.Image = fixedImage })
			w.converge()
			for range 3 {
				w.pass(leaderlessFor)
			}
			w.expectSpec()
			w.expect()
		})
	}
}

// A pod can also be broken by something outside the shard's spec.
func TestAMistakeOutsideTheSpecIsCorrected(t *testing.T) {
	long.Scenario(t)
	for name, c := range map[string]struct {
		wrong   func(*world)
		correct func(*world)
		isWrong func(*corev1.Pod) bool
	}{
		"the service account's pull secret": {
			func(*world) {},
			func(w *world) {
				w.admit = func(pod *corev1.Pod) { pod.Spec.ImagePullSecrets = []corev1.LocalObjectReference{{Name: "registry"}} }
			},
			func(pod *corev1.Pod) bool { return len(pod.Spec.ImagePullSecrets) == 0 },
		},
		"the namespace's node selector": {
			func(w *world) {
				w.admit = func(pod *corev1.Pod) { pod.Spec.NodeSelector = map[string]string{"disk": "typo"} }
			},
			func(w *world) {
				w.admit = func(pod *corev1.Pod) { pod.Spec.NodeSelector = map[string]string{"disk": "fast"} }
			},
			func(pod *corev1.Pod) bool { return pod.Spec.NodeSelector["disk"] == "typo" },
		},
		"the priority class": {
			func(w *world) { w.admit = func(pod *corev1.Pod) { pod.Spec.Priority = new(int32(-1)) } },
			func(w *world) { w.admit = func(pod *corev1.Pod) { pod.Spec.Priority = new(int32(1)) } },
			func(pod *corev1.Pod) bool { return pod.Spec.Priority != nil && *pod.Spec.Priority < 0 },
		},
		"the image of a sidecar that a webhook adds": {
			func(w *world) { w.admit = sidecar(badImage) },
			func(w *world) { w.admit = sidecar(fixedImage) },
			func(pod *corev1.Pod) bool {
				return slices.ContainsFunc(pod.Spec.Containers, func(c corev1.Container) bool { return c.Image == badImage })
			},
		},
		"the namespace's default limits": {
			func(w *world) { w.admit = limits("1m") },
			func(w *world) { w.admit = limits("1") },
			func(pod *corev1.Pod) bool {
				return pod.Spec.Containers[0].Resources.Limits.Cpu().Cmp(resource.MustParse("1m")) == 0
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			w.runs(3)
			before := w.podUIDs()
			w.cluster = func() {
				pod := w.pod("futures-1")
				w.dead["futures-1"] = pod != nil && c.isWrong(pod) && pod.UID != before["futures-1"]
				if w.dead["futures-1"] && pod.Status.Phase == "" {
					pod.Status.Phase = corev1.PodPending
					pod.Status.ContainerStatuses = []corev1.ContainerStatus{{State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ImagePullBackOff"}}}}
					if err := w.client.Status().Update(t.Context(), pod); err != nil {
						t.Fatal(err)
					}
				}
			}
			c.wrong(w)
			if err := w.client.Delete(t.Context(), w.pod("futures-1")); err != nil {
				t.Fatal(err)
			}
			w.converge()
			if !w.dead["futures-1"] {
				t.Fatal("it starts")
			}
			c.correct(w)
			w.converge()
			w.expect()
			after := w.podUIDs()
			delete(before, "futures-1")
			delete(after, "futures-1")
			if !maps.Equal(before, after) {
				t.Errorf("healthy pods were replaced: %v, %v", before, after)
			}
		})
	}
}

func sidecar(image string) func(*corev1.Pod) {
	return func(pod *corev1.Pod) {
		pod.Spec.Containers = append(pod.Spec.Containers, corev1.Container{Name: "proxy", Image: image})
	}
}

func limits(cpu string) func(*corev1.Pod) {
	return func(pod *corev1.Pod) {
		pod.Spec.Containers[0].Resources.Limits = corev1.ResourceList{corev1.ResourceCPU: resource.MustParse(cpu)}
	}
}

// The conditions show the problems that members report.
func TestMembersTroubleIsInTheConditions(t *testing.T) {
	w := newWorld(t)
	w.runs(3)
	expect := func(kind, status, reason, text string) {
		t.Helper()
		if c := meta.FindStatusCondition(w.shard().Status.Conditions, kind); string(c.Status) != status || c.Reason != reason || !strings.Contains(c.Message, text) {
			t.Errorf("%+v", c)
		}
	}
	w.problems["futures-1"] = "its disk is full"
	w.converge()
	expect(v1.ConditionDegraded, "True", "MembersImpaired", "futures-1: its disk is full")
	expect(v1.ConditionAvailable, "True", "LeaderAndQuorum", "")
	w.refuses = "the disks of futures-1, futures-2 are full"
	w.converge()
	expect(v1.ConditionAvailable, "False", "RecordsRefused", w.refuses)
	w.refuses = ""
	clear(w.problems)
	w.converge()
	w.expect()
}
