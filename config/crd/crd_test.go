package crd

import (
	"errors"
	"testing"

	extensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/yaml"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// The operator updates the CRD, whoever installed it, but leaves a newer one alone.
func TestDefinitionIsBroughtUpToDate(t *testing.T) {
	long.Scenario(t)
	status := func(d *extensionsv1.CustomResourceDefinition) map[string]extensionsv1.JSONSchemaProps {
		return d.Spec.Versions[0].Schema.OpenAPIV3Schema.Properties["status"].Properties
	}
	for name, c := range map[string]struct {
		change func(*extensionsv1.CustomResourceDefinition)
		want   State
	}{
		"same":  {func(*extensionsv1.CustomResourceDefinition) {}, Current},
		"older": {func(d *extensionsv1.CustomResourceDefinition) { delete(status(d), "operator") }, Current},
		"newer": {func(d *extensionsv1.CustomResourceDefinition) {
			delete(status(d), "operator")
			status(d)["standby"] = extensionsv1.JSONSchemaProps{Type: "string"}
		}, Newer},
	} {
		t.Run(name, func(t *testing.T) {
			scheme := runtime.NewScheme()
			if err := extensionsv1.AddToScheme(scheme); err != nil {
				t.Fatal(err)
			}
			live := new(extensionsv1.CustomResourceDefinition)
			if err := yaml.UnmarshalStrict(InstrumentShards, live); err != nil {
				t.Fatal(err)
			}
			live.Labels = map[string]string{"of": "another release"}
			c.change(live)
			cluster := fake.NewClientBuilder().WithScheme(scheme).WithObjects(live).Build()
			got, err := Update(t.Context(), cluster)
			if err != nil || got != c.want {
				t.Errorf("%s, %v", got, err)
			}
			if err := cluster.Get(t.Context(), client.ObjectKeyFromObject(live), live); err != nil {
				t.Fatal(err)
			}
			if _, there := status(live)["operator"]; there != (c.want == Current) || live.Labels["of"] == "" {
				t.Errorf("status.operator is there: %t; labels %v", there, live.Labels)
			}
		})
	}
}

func TestDefinitionIsMissing(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := extensionsv1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	_, err := Update(t.Context(), fake.NewClientBuilder().WithScheme(scheme).Build())
	if !apierrors.IsNotFound(errors.Unwrap(err)) {
		t.Error(err)
	}
}
