package controllers

import (
	"context"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	v1 "github.com/countinghouse/countinghouse/api/v1"
)

// Finalizer is the finalizer that release 715613b put on every shard. The operator removes it.
const Finalizer = "countinghouse.io/volumes"

// dropFinalizer removes Finalizer, which would keep the shard from being deleted. It runs after retainClaims, because the
// owners of the claims do that finalizer's job.
func (p *pass) dropFinalizer(ctx context.Context) error {
	if !controllerutil.ContainsFinalizer(p.shard, Finalizer) {
		return nil
	}
	freed := p.shard.DeepCopy() // the answer would overwrite the status that is not stored yet
	controllerutil.RemoveFinalizer(freed, Finalizer)
	if err := p.r.Patch(ctx, freed, client.MergeFromWithOptions(p.shard, client.MergeFromWithOptimisticLock{})); err != nil {
		return client.IgnoreNotFound(err)
	}
	p.shard.Finalizers, p.shard.ResourceVersion = freed.Finalizers, freed.ResourceVersion
	return nil
}

// readGivenUp fills in the abandoned members of a recovery that release 715613b decided.
func readGivenUp(rec *v1.RecoveryStatus) {
	if rec != nil && len(rec.Abandoned) == 0 {
		rec.Abandoned = rec.GivenUp
	}
}

// reportProgressing sets the condition by whose age a stalled shard is found.
func (p *pass) reportProgressing() {
	if p.settled() {
		p.condition(v1.ConditionProgressing, false, reasonDone, "the shard is what its spec says")
		return
	}
	p.condition(v1.ConditionProgressing, true, "Working", p.next())
}
