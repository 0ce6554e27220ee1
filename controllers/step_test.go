package controllers

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/decide"
	built "github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// asked is an Admin that names the leader, or never answers.
type asked struct {
	Admin
	silent bool
}

func (a asked) Leader(ctx context.Context) (*storagepb.StatusResponse, error) {
	if a.silent {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return new(storagepb.StatusResponse), nil
}

// A membership change hangs when the quorum is lost. The status must then not name the previous leader.
func TestAChangeWithoutAnswerIsNoSignOfALeader(t *testing.T) {
	for _, silent := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			p := &pass{admin: asked{silent: silent}, raft: new(decide.View)}
			err := p.step(t.Context(), "a member leaves", func(ctx context.Context) error {
				<-ctx.Done()
				return ctx.Err()
			})
			if err != nil || (p.raft == nil) != silent {
				t.Errorf("silent %t: the operator sees a leader: %t, %v", silent, p.raft != nil, err)
			}
		})
	}
}

// When a quorum of pods is gone, the status says so before the operator waits for any member. That holds even if the members had
// already lost their volumes.
func TestUnavailableIsToldBeforeMembersAreAsked(t *testing.T) {
	for _, volumes := range []string{"kept", "lost"} {
		t.Run("volumes "+volumes, func(t *testing.T) {
			w := newWorld(t)
			w.runs(3)
			for _, id := range []string{"futures-1", "futures-2"} {
				if volumes == "lost" {
					w.loseAndNotice(id)
				} else if err := w.client.Delete(t.Context(), w.pod(id)); err != nil {
					t.Fatal(err)
				}
			}
			var reported *metav1.Condition
			w.admin = &leaving{Admin: w, asked: func() {
				reported = meta.FindStatusCondition(w.shard().Status.Conditions, v1.ConditionAvailable)
			}}
			if err := w.reconcile(); err != nil {
				t.Fatal(err)
			}
			if reported == nil || reported.Status != metav1.ConditionFalse || reported.Message != "1 of 3 members that vote are ready, a quorum is 2" {
				t.Errorf("when the members are asked, the status says %+v", reported)
			}
		})
	}
}

// leaving is a shard whose leader answers once. Then no member answers anything.
type leaving struct {
	Admin
	asked func() // called when the operator looks for the leader; may be nil
	gone  bool
}

func hang(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

func (l *leaving) Leader(ctx context.Context) (*storagepb.StatusResponse, error) {
	if l.asked != nil {
		l.asked()
	}
	if l.gone {
		return nil, hang(ctx)
	}
	l.gone = true
	return l.Admin.Leader(ctx)
}

func (l *leaving) Status(ctx context.Context, _ string) (*storagepb.StatusResponse, error) {
	return nil, hang(ctx)
}

func (l *leaving) AssignInstruments(ctx context.Context, _ []string) error { return hang(ctx) }

func (l *leaving) TransferLeadership(ctx context.Context, _ string) error { return hang(ctx) }

func (l *leaving) SafeToRestart(ctx context.Context, _ string) (bool, string, error) {
	return false, "", hang(ctx)
}

// The shard loses its quorum during changes of certificates, instruments and pods. Each change calls members that no longer
// answer. The status must not wait for all of these timeouts.
func TestAStatusIsAsOldAsOneQuestion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.tls = v1.TLSManaged
		w.runs(3)
		w.annotate(built.AnnotationRotate, "now")
		w.spec(func(s *v1.InstrumentShardSpec) {
			s.Instruments, s.Image = append(s.Instruments, "IH2501"), "countinghouse:other"
		})
		for n := range 3 { // from the second time on, members are asked for the new certificates
			w.admin = &leaving{Admin: w}
			began := time.Now()
			if err := w.reconcile(); err != nil {
				t.Fatal(err)
			}
			took := time.Since(began)
			if c := meta.FindStatusCondition(w.shard().Status.Conditions, v1.ConditionAvailable); took > askTimeout+attemptTimeout || took == 0 || c.Reason != "NoLeader" {
				t.Errorf("reconciliation %d took %s, and says %+v", n, took, c)
			}
		}
	})
}

// An unchanged status is renewed from time to time, so that readers can tell when the operator is down. That takes few writes.
func TestAStatusThatHoldsIsRenewed(t *testing.T) {
	w := newWorld(t)
	w.runs(3)
	before := w.shard()
	if err := w.reconcile(); err != nil {
		t.Fatal(err)
	}
	if now := w.shard(); now.Status.Checked == nil || now.ResourceVersion != before.ResourceVersion {
		t.Errorf("a status from %v was written again", now.Status.Checked)
	}
	old := metav1.NewTime(time.Now().Add(-checkedEvery))
	before.Status.Checked = &old
	if err := w.client.Status().Update(t.Context(), before); err != nil {
		t.Fatal(err)
	}
	if err := w.reconcile(); err != nil {
		t.Fatal(err)
	}
	if now := w.shard().Status.Checked; time.Since(now.Time) > checkedEvery/2 {
		t.Errorf("the status is from %v", now)
	}
}
