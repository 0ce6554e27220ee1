package controllers

import (
	"cmp"
	"context"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/countinghouse/countinghouse/controllers/podstate"
	"github.com/countinghouse/countinghouse/controllers/resource"
)

// annotationImage names an image of the storage node. On a pod, it is the image before admission has rewritten it. On a
// claim it is the last one that was ready there, and on a shard the last one that has led. A status would not survive a restore.
const annotationImage = "countinghouse.io/image"

// buildPod returns a member's next pod. Without spec.image it gets the image that has run: the operator's default may be
// older, and unable to read the volume.
func (p *pass) buildPod(id string, f resource.Formation) (*corev1.Pod, error) {
	defaults := p.r.Defaults
	defaults.Image = cmp.Or(p.shard.Spec.Image, p.imageThatRan(id), defaults.Image)
	pod, err := resource.Pod(p.shard, id, f, defaults)
	if err != nil {
		return nil, err
	}
	p.mark(&pod.ObjectMeta)
	pod.Annotations[annotationImage] = defaults.Image
	return pod, nil
}

// imageThatRan returns the last image of a member, or else of its shard. It is "" until a member has been ready.
func (p *pass) imageThatRan(id string) string {
	image := cmp.Or(p.imageOfMember(id), p.shard.Annotations[annotationImage])
	for _, other := range slices.Sorted(maps.Keys(p.claims)) {
		if p.stays(other) {
			image = cmp.Or(image, p.imageOfMember(other))
		}
	}
	return image
}

func (p *pass) imageOfMember(id string) string {
	if pod := p.pods[id]; pod != nil && podstate.Ready(pod) {
		return cmp.Or(pod.Annotations[annotationImage], podstate.AdmissionOf(pod).Image)
	}
	if claim := p.claims[id]; claim != nil {
		return claim.Annotations[annotationImage]
	}
	return ""
}

// annotateHistory stores what a restored shard must know: which images have run, and that it has had volumes.
func (p *pass) annotateHistory(ctx context.Context) error {
	for _, m := range p.status().Members {
		claim, image := p.claims[m.ID], p.imageOfMember(m.ID)
		if !keeps(claim, &m) || claim.Annotations[annotationImage] == image {
			continue
		}
		want := claim.DeepCopy()
		metav1.SetMetaDataAnnotation(&want.ObjectMeta, annotationImage, image)
		if err := p.tolerate(ctx, "volume claim "+m.ID, client.IgnoreNotFound(p.patchClaim(ctx, claim, want))); err != nil {
			return err
		}
	}
	if p.raft == nil || !p.status().Bootstrapped {
		return nil
	}
	notes := map[string]string{annotationFormed: p.shard.Name}
	if image := p.imageThatRan(p.raft.Leader); image != "" {
		notes[annotationImage] = image
	}
	noted := p.shard.DeepCopy() // the answer would overwrite the status that is not stored yet
	noted.Annotations = labels.Merge(noted.Annotations, notes)
	if maps.Equal(noted.Annotations, p.shard.Annotations) {
		return nil
	}
	err := p.r.Patch(ctx, noted, client.MergeFromWithOptions(p.shard, client.MergeFromWithOptimisticLock{}))
	if err == nil {
		p.shard.Annotations, p.shard.ResourceVersion = noted.Annotations, noted.ResourceVersion
	}
	return p.tolerate(ctx, "annotations of the shard", err)
}
