//go:build !race

package controllers

import (
	"context"
	"errors"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/sweep"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// The result is the same if the operator is stopped after any of the first writes of a
// recovery that abandons a member with a volume.
func TestOperatorStoppedWhileItIsolates(t *testing.T) {
	long.Scenario(t)
	want := ""
	for at := range 13 {
		w := newWorld(t)
		w.loseThreeOfFive()
		if at > 0 {
			w.stopAt = w.writes + at
		}
		w.recoverFrom("futures-3")
		w.converge()
		w.expect()
		if at == 0 {
			want = w.place()
		} else if got := w.place(); got != want {
			t.Fatalf("stopped after write %d:\n%s\nwant:\n%s", at, got, want)
		}
	}
}

// If the operator is stopped after any single write and started again, the shard ends in
// the same state, and nothing forbidden happens on the way.
func TestOperatorStoppedAfterEveryWrite(t *testing.T) {
	long.Scenario(t)
	sample := sweep.OneIn(t, 16)
	for name, run := range scenarios {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			stopAfterEveryWrite(t, sample, newWorld, run)
		})
	}
}

func stopAfterEveryWrite(t *testing.T, sample sweep.Sample, newWorld func(*testing.T) *world, run func(*world)) {
	w := newWorld(t)
	run(w)
	want, stops := w.place(), 0
	for at := range sample.From(1) {
		if !stopAfterWrite(t, newWorld(t), run, at, want) {
			break
		}
		stops++
	}
	t.Logf("stopped after each of %d writes", stops)
	if w.writes < 5 || sample.Full() && stops < 5 {
		t.Errorf("only %d writes", stops)
	}
}

// stopAfterWrite runs a scenario, stops the operator after write number at, and checks the final state. It returns false if the
// scenario has fewer writes.
func stopAfterWrite(t *testing.T, w *world, run func(*world), at int, want string) bool {
	t.Helper()
	w.stopAt = at
	run(w)
	if len(w.broken) > 0 {
		t.Fatalf("stopped after write %d: %s", at, strings.Join(w.broken, "\n"))
	}
	if got := w.place(); got != want {
		t.Fatalf("stopped after write %d:\n%s\nwant:\n%s", at, got, want)
	}
	w.expect()
	return w.writes >= at
}

// If a shard is deleted at any point while it forms, either all of its volume claims remain or none. A new shard of the same name
// could not form on only some of them.
func TestDeletedAfterEveryWrite(t *testing.T) {
	long.Scenario(t)
	for _, retention := range []v1.RetentionPolicy{v1.RetentionRetain, v1.RetentionDelete} {
		t.Run(string(retention), func(t *testing.T) {
			t.Parallel()
			left := map[int]int{}
			for at := 1; ; at++ {
				w := newWorld(t)
				w.createShard(3)
				w.spec(func(s *v1.InstrumentShardSpec) { s.Storage.Retention.WhenDeleted = retention })
				w.stopAt = at
				for quiet := 0; w.writes < at && quiet < 4; quiet++ {
					before := w.writes
					if err := w.reconcile(); err != nil && !errors.Is(err, context.Canceled) {
						t.Fatal(err)
					}
					if w.writes < at {
						w.everyoneTalks()
						w.kubelet()
					}
					if w.writes != before {
						quiet = 0
					}
				}
				if w.writes < at {
					break
				}
				w.deleteShard()
				var claims corev1.PersistentVolumeClaimList
				if err := w.list(&claims); err != nil {
					t.Fatal(err)
				}
				if left[len(claims.Items)]++; len(claims.Items) == 0 { // the next shard starts from scratch
					w.formed, w.members, w.owned, w.leader = false, map[string]*storagepb.Member{}, nil, ""
				}
				w.createShard(3)
				w.converge()
				if w.expect(); t.Failed() {
					t.Fatalf("deleted after write %d, when %d volume claims were left", at, len(claims.Items))
				}
			}
			t.Logf("times that so many claims were left: %v", left)
			if left[0] == 0 || left[1]+left[2] > 0 || (left[3] > 0) != (retention == v1.RetentionRetain) {
				t.Errorf("times that so many claims were left: %v", left)
			}
		})
	}
}
