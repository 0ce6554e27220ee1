// Package departure marks the conditions of shards as unknown when the operator stops. Nobody else writes them, so they
// would go stale.
package departure

import (
	"context"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

const (
	// successorWait bounds the wait for another operator to take the lease. A standby tries every 2 to 4.4 s.
	successorWait = 7 * time.Second
	leasePoll     = 250 * time.Millisecond
	// writersMax bounds the concurrent status writes. A thousand shards must be done within the pod's grace period.
	writersMax = 16
)

// Announce sets Available, Ready and Degraded of this operator's shards to Unknown. Call it
// after the operator has stopped and released its lease, which is namespace/name, or "" for
// none. If another operator takes the lease, as in an upgrade, Announce writes nothing.
// c must not have a cache. No namespaces means all.
func Announce(ctx context.Context, c client.Client, lease string, namespaces []string) error {
	if lease != "" && hasSuccessor(ctx, c, lease) {
		return nil
	}
	if len(namespaces) == 0 {
		namespaces = []string{metav1.NamespaceAll}
	}
	var writers errgroup.Group
	writers.SetLimit(writersMax)
	for _, namespace := range namespaces {
		var shards v1.InstrumentShardList
		if err := c.List(ctx, &shards, client.InNamespace(namespace)); err != nil {
			writers.Go(func() error { return fmt.Errorf("list shards: %w", err) })
		}
		for i := range shards.Items {
			if s := &shards.Items[i]; s.Status.Operator == lease && forget(s) {
				writers.Go(func() error { return store(ctx, c, s) })
			}
		}
	}
	return writers.Wait()
}

// hasSuccessor reports whether somebody takes or renews the lease within successorWait.
func hasSuccessor(ctx context.Context, c client.Reader, lease string) bool {
	ctx, cancel := context.WithTimeout(ctx, successorWait)
	defer cancel()
	namespace, name, _ := strings.Cut(lease, "/")
	var first *coordinationv1.Lease
	for ; ctx.Err() == nil; sleep.For(ctx, leasePoll) {
		now := new(coordinationv1.Lease)
		switch err := c.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, now); {
		case err != nil:
		case first == nil:
			first = now
		case now.ResourceVersion != first.ResourceVersion && now.Spec.HolderIdentity != nil && *now.Spec.HolderIdentity != "":
			return true
		}
	}
	return false
}

// forget resets the parts of a status that go stale without an operator, and reports whether it changed anything.
// It skips a hibernated shard, whose state does not change by itself.
func forget(s *v1.InstrumentShard) bool {
	st := &s.Status
	if c := meta.FindStatusCondition(st.Conditions, v1.ConditionAvailable); c == nil || c.Reason == v1.ReasonHibernated || c.Reason == v1.ReasonOperatorStopped {
		return false
	}
	st.Leader, st.ReadyReplicas = "", 0
	for _, kind := range []string{v1.ConditionAvailable, v1.ConditionReady, v1.ConditionDegraded} {
		meta.SetStatusCondition(&st.Conditions, metav1.Condition{
			Type: kind, Status: metav1.ConditionUnknown, Reason: v1.ReasonOperatorStopped, ObservedGeneration: st.ObservedGeneration,
			Message: "the operator has stopped; the members go on without it",
		})
	}
	return true
}

// store writes a status, unless another operator has done so meanwhile.
func store(ctx context.Context, c client.Client, s *v1.InstrumentShard) error {
	if err := client.IgnoreNotFound(c.Status().Update(ctx, s)); err != nil && !apierrors.IsConflict(err) {
		return fmt.Errorf("shard %s/%s: %w", s.Namespace, s.Name, err)
	}
	return nil
}
