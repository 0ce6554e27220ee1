// Package reclaim decides whether persistent volumes outlast their claims, and deletes claims that never had records.
package reclaim

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/countinghouse/countinghouse/controllers/resource"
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

	mu   sync.Mutex
	kept map[string]bool // volumes that Keep need not read again
}

// keptMax bounds Volumes.kept, which also holds volumes that are long gone. At the bound all are read again.
const keptMax = 1 << 16

func (v *Volumes) isKept(name string) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.kept[name]
}

func (v *Volumes) setKept(name string, kept bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.kept == nil || len(v.kept) >= keptMax {
		v.kept = make(map[string]bool)
	}
	v.kept[name] = kept
}

// Keep makes a volume outlast its claim. It returns false if it could not, because the
// volume is gone or may not be read. A change that is refused is an error. It reads each volume only once.
func (v *Volumes) Keep(ctx context.Context, c client.Client, uncached client.Reader, name string) (bool, error) {
	if v.isKept(name) {
		return true, nil
	}
	volume, err := v.get(ctx, uncached, name)
	if err != nil || volume == nil {
		return false, err
	}
	if volume.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimDelete {
		before := volume.DeepCopy()
		volume.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimRetain
		metav1.SetMetaDataAnnotation(&volume.ObjectMeta, Annotation, string(corev1.PersistentVolumeReclaimDelete))
		if err := c.Patch(ctx, volume, client.MergeFrom(before)); err != nil {
			return false, client.IgnoreNotFound(err)
		}
	}
	v.setKept(name, true)
	return true, nil
}

// Release undoes Keep. A volume whose claim is gone already is deleted then, if that was
// its original policy.
func (v *Volumes) Release(ctx context.Context, c client.Client, uncached client.Reader, name string) error {
	v.setKept(name, false)
	volume, err := v.get(ctx, uncached, name)
	if err != nil || volume == nil || volume.Annotations[Annotation] == "" {
		return err
	}
	before := volume.DeepCopy()
	volume.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimPolicy(volume.Annotations[Annotation])
	delete(volume.Annotations, Annotation)
	return client.IgnoreNotFound(c.Patch(ctx, volume, client.MergeFrom(before)))
}

// ID identifies the disk behind a volume, even if the volume's object is made again. If the volume is gone or may not
// be read, ID returns its name.
func (v *Volumes) ID(ctx context.Context, uncached client.Reader, name string) (string, error) {
	volume, err := v.get(ctx, uncached, name)
	switch {
	case err != nil:
		return "", err
	case volume == nil:
		return name, nil
	case volume.Spec.CSI != nil:
		return resource.Hash([]string{volume.Spec.CSI.Driver, volume.Spec.CSI.VolumeHandle})
	}
	return resource.Hash([]any{volume.Spec.PersistentVolumeSource, volume.Spec.NodeAffinity}) // a path means one disk on each node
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
