package reclaim

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/resource"
)

// Forming reports whether the claims belong to a shard that never finished bootstrapping.
// Deleting it may have removed some, and no other shard could use the rest.
func Forming(claims []*corev1.PersistentVolumeClaim) bool {
	return slices.ContainsFunc(claims, func(c *corev1.PersistentVolumeClaim) bool { return c.Annotations[resource.AnnotationForming] != "" })
}

// DropForming deletes the volume claims of a deleted shard that never finished bootstrapping.
func DropForming(ctx context.Context, c client.Writer, uncached client.Reader, shard types.NamespacedName) error {
	var all corev1.PersistentVolumeClaimList
	if err := uncached.List(ctx, &all, client.InNamespace(shard.Namespace), client.MatchingLabels(resource.ShardLabels(shard.Name))); err != nil {
		return err
	}
	claims := make([]*corev1.PersistentVolumeClaim, len(all.Items))
	for i := range all.Items {
		claims[i] = &all.Items[i]
	}
	if !Forming(claims) {
		return nil
	}
	if err := uncached.Get(ctx, shard, new(v1.InstrumentShard)); !apierrors.IsNotFound(err) {
		return err // it was created again
	}
	return DeleteClaims(ctx, c, claims)
}

// DeleteClaims deletes volume claims, unless they have changed.
func DeleteClaims(ctx context.Context, w client.Writer, claims []*corev1.PersistentVolumeClaim) error {
	for _, c := range claims {
		if !c.DeletionTimestamp.IsZero() {
			continue
		}
		if err := w.Delete(ctx, c, client.Preconditions{UID: &c.UID, ResourceVersion: &c.ResourceVersion}); client.IgnoreNotFound(err) != nil {
			return err
		}
	}
	return nil
}
