package reclaim

import (
	"context"
	"slices"
	"strings"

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

// MarkNeverUsed lists, on the claim with AnnotationForming, the claims that are empty as long as that annotation stays.
// It names them by UID, because a restored claim has the annotation too, and its volume may be of a later moment.
func MarkNeverUsed(first *corev1.PersistentVolumeClaim, empty []types.UID) {
	first.Annotations[resource.AnnotationForming] = "true"
	for _, uid := range empty {
		first.Annotations[resource.AnnotationForming] += "," + string(uid)
	}
}

// NeverUsed returns the claims that MarkNeverUsed has listed. The one with the list comes last, so it is deleted last.
func NeverUsed(claims []*corev1.PersistentVolumeClaim) (empty []*corev1.PersistentVolumeClaim) {
	for _, first := range claims {
		listed := strings.Split(first.Annotations[resource.AnnotationForming], ",")[1:]
		if !slices.Contains(listed, string(first.UID)) {
			continue
		}
		for _, c := range claims {
			if c != first && slices.Contains(listed, string(c.UID)) {
				empty = append(empty, c)
			}
		}
		return append(empty, first)
	}
	return nil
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
	empty := NeverUsed(claims)
	if len(empty) == 0 {
		return nil
	}
	if err := uncached.Get(ctx, shard, new(v1.InstrumentShard)); !apierrors.IsNotFound(err) {
		return err // it was created again
	}
	return DeleteClaims(ctx, c, empty)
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
