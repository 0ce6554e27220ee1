package controllers

import (
	"context"
	"maps"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/resource"
)

const (
	// managerRenew is how often an operator renews its claim to a namespace.
	managerRenew = 10 * time.Second
	// managerMax is how long a claim lasts without renewal. Then another operator may take over.
	managerMax = 30 * time.Second
)

// namespaceManager caches, until a deadline, which operator manages a namespace.
type namespaceManager struct {
	own   bool
	until time.Time
}

// worksIn reports whether this operator manages a namespace's shards. Two operators, as from
// two chart releases, would undo each other's work forever. So the managing one records itself
// in a ConfigMap in that namespace. Every operator can access it, unlike another operator's
// lease.
func (r *Reconciler) worksIn(ctx context.Context, namespace string) (bool, error) {
	if r.Lease == "" {
		return true, nil
	}
	r.tenuresMu.Lock()
	defer r.tenuresMu.Unlock()
	now := r.now()
	if t := r.managers[namespace]; now.Before(t.until) {
		return t.own, nil
	}
	maps.DeleteFunc(r.managers, func(_ string, t namespaceManager) bool { return !now.Before(t.until) })
	own, err := r.renew(ctx, namespace, now)
	if err != nil {
		return false, err
	}
	if r.managers == nil {
		r.managers = make(map[string]namespaceManager)
	}
	r.managers[namespace] = namespaceManager{own: own, until: now.Add(managerRenew)}
	return own, nil
}

// renew notes that this operator manages a namespace, unless another one does.
func (r *Reconciler) renew(ctx context.Context, namespace string, now time.Time) (own bool, err error) {
	want := resource.ManagerObject(namespace, r.Lease, now)
	have := new(corev1.ConfigMap)
	err = r.Uncached.Get(ctx, client.ObjectKeyFromObject(want), have)
	if apierrors.IsNotFound(err) {
		return r.noted(ctx, r.Create(ctx, want))
	}
	if apierrors.IsForbidden(err) {
		return r.noted(ctx, err)
	} else if err != nil {
		return false, err
	}
	operator, renewed := resource.NamespaceManager(have)
	switch silence := now.Sub(renewed); {
	case operator == "":
		log.FromContext(ctx).Info("a ConfigMap is somebody else's: other operators do not know that this one manages the namespace", "name", have.Name)
		return true, nil
	case operator == r.Lease && silence < managerRenew:
		return true, nil // the operator was restarted
	case operator != r.Lease && silence < managerMax:
		log.FromContext(ctx).V(1).Info("another operator manages the namespace", "lease", operator)
		return false, nil
	}
	want.ResourceVersion = have.ResourceVersion
	return r.noted(ctx, r.Update(ctx, want))
}

// noted interprets the result of a write. The operator manages the shards even if the API
// server rejects the note, for example because of a quota.
func (r *Reconciler) noted(ctx context.Context, err error) (own bool, _ error) {
	switch {
	case apierrors.IsAlreadyExists(err) || apierrors.IsConflict(err):
		return false, nil // another operator was faster
	case err != nil && ctx.Err() == nil:
		log.FromContext(ctx).Info("other operators do not know that this one manages the namespace", "because", err.Error())
		return true, nil
	}
	return err == nil, err
}

// leaveNamespace deletes the operator's ConfigMap once the namespace has no shards left.
func (r *Reconciler) leaveNamespace(ctx context.Context, namespace string) error {
	if r.Lease == "" {
		return nil
	}
	var shards v1.InstrumentShardList
	if err := r.Uncached.List(ctx, &shards, client.InNamespace(namespace), client.Limit(1)); err != nil || len(shards.Items) > 0 {
		return err
	}
	r.tenuresMu.Lock()
	defer r.tenuresMu.Unlock()
	delete(r.managers, namespace)
	note := resource.ManagerObject(namespace, "", time.Time{})
	err := r.Uncached.Get(ctx, client.ObjectKeyFromObject(note), note)
	if operator, _ := resource.NamespaceManager(note); err == nil && operator != "" {
		err = r.Delete(ctx, note)
	}
	return client.IgnoreNotFound(err)
}
