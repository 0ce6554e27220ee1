// Package reclaim decides whether persistent volumes outlast their claims.
package reclaim

import (
	"context"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// Annotation on a persistent volume holds its original reclaim policy, while it has to
// outlast its claim.
const Annotation = "countinghouse.io/reclaim-policy"

// retryAfter is how long to wait before retrying after the API server has denied access to volumes.
const retryAfter = 10 * time.Minute

// Volumes changes the reclaim policies of persistent volumes. The zero value is ready for
// use. All methods may be called from any goroutine.
type Volumes struct {
	// refused is when the API server last denied access to volumes, in Unix seconds. An operator that is restricted to
	// some namespaces has no such access.
	refused atomic.Int64
}

// Keep makes a volume outlast its claim. It returns false if it could not, because the
// volume is gone or may not be read. A change that is refused is an error.
func (v *Volumes) Keep(ctx context.Context, c client.Client, uncached client.Reader, name string) (bool, error) {
	volume, err := v.get(ctx, uncached, name)
	if err != nil || volume == nil {
		return false, err
	}
	if volume.Spec.PersistentVolumeReclaimPolicy != corev1.PersistentVolumeReclaimDelete {
		return true, nil
	}
	before := volume.DeepCopy()
	volume.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimRetain
	metav1.SetMetaDataAnnotation(&volume.ObjectMeta, Annotation, string(corev1.PersistentVolumeReclaimDelete))
	err = c.Patch(ctx, volume, client.MergeFrom(before))
	return err == nil, client.IgnoreNotFound(err)
}

// Release undoes Keep. A volume whose claim is gone already is deleted then, if that was
// its original policy.
func (v *Volumes) Release(ctx context.Context, c client.Client, uncached client.Reader, name string) error {
	volume, err := v.get(ctx, uncached, name)
	if err != nil || volume == nil || volume.Annotations[Annotation] == "" {
		return err
	}
	before := volume.DeepCopy()
	volume.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimPolicy(volume.Annotations[Annotation])
	delete(volume.Annotations, Annotation)
	return client.IgnoreNotFound(c.Patch(ctx, volume, client.MergeFrom(before)))
}

func (v *Volumes) get(ctx context.Context, uncached client.Reader, name string) (*corev1.PersistentVolume, error) {
	if time.Since(time.Unix(v.refused.Load(), 0)) < retryAfter {
		return nil, nil
	}
	volume := new(corev1.PersistentVolume)
	switch err := uncached.Get(ctx, client.ObjectKey{Name: name}, volume); {
	case apierrors.IsForbidden(err):
		v.refused.Store(time.Now().Unix())
		return nil, nil
	case err != nil:
		return nil, client.IgnoreNotFound(err)
	}
	return volume, nil
}
