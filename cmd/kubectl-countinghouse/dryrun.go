package main

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/jsonmergepatch"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/countinghouse/countinghouse/api/v1"
)

// fieldOwner is the field manager of kubectl apply --server-side.
const fieldOwner = "kubectl"

// tryApply replaces u with what the API server would store after kubectl apply. live is nil for a new shard.
//
// A plain kubectl apply replaces a list, while one with --server-side keeps the items that others have set, such as
// Helm. So the latter is assumed only for a shard that was applied that way before.
func (s *session) tryApply(ctx context.Context, u *unstructured.Unstructured, live *v1.InstrumentShard) error {
	serverSide := func(e metav1.ManagedFieldsEntry) bool {
		return e.Manager == fieldOwner && e.Operation == metav1.ManagedFieldsOperationApply
	}
	if live == nil || slices.ContainsFunc(live.ManagedFields, serverSide) {
		return s.kube.Apply(ctx, kube.ApplyConfigurationFromUnstructured(u), kube.DryRunAll, kube.FieldOwner(fieldOwner), kube.ForceOwnership)
	}
	wanted, err := u.MarshalJSON()
	if err != nil {
		return err
	}
	// Without a current object, the patch sets all fields of the file, and removes those that only the last file had.
	patch, err := jsonmergepatch.CreateThreeWayJSONMergePatch([]byte(live.Annotations[corev1.LastAppliedConfigAnnotation]), wanted, nil)
	if err != nil {
		return fmt.Errorf("shard %s: compare the file with the one that was applied last: %w", live.Name, err)
	}
	return s.kube.Patch(ctx, u, kube.RawPatch(types.MergePatchType, patch), kube.DryRunAll, kube.FieldValidation(metav1.FieldValidationStrict))
}
