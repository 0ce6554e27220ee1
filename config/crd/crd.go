// Package crd holds the CustomResourceDefinition of InstrumentShards.
package crd

import (
	"context"
	_ "embed"
	"fmt"

	extensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"
)

// InstrumentShards is the CustomResourceDefinition in YAML.
//
//go:embed countinghouse.io_instrumentshards.yaml
var InstrumentShards []byte

// State is what Update has found.
type State string

// The outcomes.
const (
	Current  State = "current" // it is, or has been brought, up to date
	Newer    State = "newer"   // it has fields that this operator does not know
	Unproved State = "not readable for the operator"
)

// Update upgrades the cluster's CustomResourceDefinition, which Helm installs but never
// upgrades. It leaves a newer one unchanged.
func Update(ctx context.Context, c client.Client) (State, error) {
	want := new(extensionsv1.CustomResourceDefinition)
	if err := yaml.UnmarshalStrict(InstrumentShards, want); err != nil {
		return "", err
	}
	found := Current
	err := retry.RetryOnConflict(retry.DefaultRetry, func() error {
		live := new(extensionsv1.CustomResourceDefinition)
		if err := c.Get(ctx, client.ObjectKeyFromObject(want), live); err != nil {
			return err
		}
		if isNewer(live, want) {
			found = Newer
			return nil
		}
		live.Spec.Versions = want.Spec.Versions
		live.Spec.Names = want.Spec.Names
		return c.Update(ctx, live) // stores nothing if nothing differs
	})
	switch {
	case apierrors.IsForbidden(err):
		return Unproved, nil
	case apierrors.IsNotFound(err):
		return "", fmt.Errorf("the cluster has no CustomResourceDefinition %s: install it: %w", want.Name, err)
	}
	return found, err
}

// isNewer reports whether the live definition has versions or fields that the other definition lacks.
func isNewer(live, than *extensionsv1.CustomResourceDefinition) bool {
	known := make(map[string]*extensionsv1.JSONSchemaProps)
	for _, v := range than.Spec.Versions {
		known[v.Name] = v.Schema.OpenAPIV3Schema
	}
	for _, v := range live.Spec.Versions {
		if v.Schema != nil && hasMore(v.Schema.OpenAPIV3Schema, known[v.Name]) {
			return true
		}
	}
	return false
}

func hasMore(a, b *extensionsv1.JSONSchemaProps) bool {
	if a == nil || b == nil {
		return a != nil
	}
	for name := range a.Properties {
		below, there := b.Properties[name]
		if field := a.Properties[name]; !there || hasMore(&field, &below) {
			return true
		}
	}
	if a.Items != nil && a.Items.Schema != nil {
		return b.Items == nil || hasMore(a.Items.Schema, b.Items.Schema)
	}
	return false
}
