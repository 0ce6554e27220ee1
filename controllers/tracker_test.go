package controllers

import (
	"context"
	"encoding/json"
	"reflect"
	"strconv"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	clienttesting "k8s.io/client-go/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"
)

// tracker holds the objects of a fake API server. The fake client converts objects through JSON on every read, which would
// dominate the run time of these tests. tracker converts an object only when it is written.
type tracker struct {
	clienttesting.ObjectTracker
	scheme *runtime.Scheme
}

func (t tracker) Create(gvr schema.GroupVersionResource, o runtime.Object, ns string, opts ...metav1.CreateOptions) error {
	stored, err := throughJSON(o)
	if err != nil {
		return err
	}
	return t.ObjectTracker.Create(gvr, stored, ns, opts...)
}

func (t tracker) Update(gvr schema.GroupVersionResource, o runtime.Object, ns string, opts ...metav1.UpdateOptions) error {
	stored, err := throughJSON(o)
	if err != nil {
		return err
	}
	return t.ObjectTracker.Update(gvr, stored, ns, opts...)
}

func (t tracker) Patch(gvr schema.GroupVersionResource, o runtime.Object, ns string, opts ...metav1.PatchOptions) error {
	stored, err := throughJSON(o)
	if err != nil {
		return err
	}
	return t.ObjectTracker.Patch(gvr, stored, ns, opts...)
}

// throughJSON returns what an API server keeps of an object: times in whole seconds, no empty fields, no kind.
func throughJSON(o runtime.Object) (runtime.Object, error) {
	text, err := json.Marshal(o)
	if err != nil {
		return nil, err
	}
	stored := reflect.New(reflect.TypeOf(o).Elem()).Interface().(runtime.Object)
	if err := json.Unmarshal(text, stored); err != nil {
		return nil, err
	}
	stored.GetObjectKind().SetGroupVersionKind(schema.GroupVersionKind{})
	return stored, nil
}

func (t tracker) kind(o runtime.Object) (schema.GroupVersionKind, schema.GroupVersionResource, error) {
	gvk, err := apiutil.GVKForObject(o, t.scheme)
	if err != nil {
		return gvk, schema.GroupVersionResource{}, err
	}
	gvr, _ := meta.UnsafeGuessKindToResource(gvk)
	return gvk, gvr, nil
}

// get replaces the fake client's Get.
func (t tracker) get(ctx context.Context, c client.WithWatch, key client.ObjectKey, into client.Object, opts ...client.GetOption) error {
	_, gvr, err := t.kind(into)
	if err != nil {
		return err
	}
	found, err := t.Get(gvr, key.Namespace, key.Name)
	if err != nil {
		return err
	}
	if reflect.TypeOf(found) != reflect.TypeOf(into) { // only metadata are asked for
		return c.Get(ctx, key, into, opts...)
	}
	reflect.ValueOf(into).Elem().Set(reflect.ValueOf(found).Elem())
	return nil
}

// list replaces the fake client's List.
func (t tracker) list(ctx context.Context, c client.WithWatch, into client.ObjectList, opts ...client.ListOption) error {
	o := new(client.ListOptions)
	o.ApplyOptions(opts)
	if _, partial := into.(*metav1.PartialObjectMetadataList); partial || o.FieldSelector != nil {
		return c.List(ctx, into, opts...)
	}
	list, _, err := t.kind(into)
	if err != nil {
		return err
	}
	item := list.GroupVersion().WithKind(list.Kind[:len(list.Kind)-len("List")])
	gvr, _ := meta.UnsafeGuessKindToResource(item)
	found, err := t.List(gvr, item, o.Namespace)
	if err != nil {
		return err
	}
	objects, err := meta.ExtractList(found)
	if err != nil {
		return err
	}
	kept := objects[:0]
	for _, one := range objects {
		m, err := meta.Accessor(one)
		if err != nil {
			return err
		}
		if o.LabelSelector == nil || o.LabelSelector.Matches(labels.Set(m.GetLabels())) {
			kept = append(kept, one)
		}
	}
	reflect.ValueOf(into).Elem().SetZero()
	return meta.SetList(into, kept)
}

// updateStatus replaces the fake client's update of a status, which converts the object five times.
func (t tracker) updateStatus(ctx context.Context, c client.Client, sub string, o client.Object, opts ...client.SubResourceUpdateOption) error {
	_, gvr, err := t.kind(o)
	if err != nil {
		return err
	}
	found, err := t.Get(gvr, o.GetNamespace(), o.GetName())
	stored, _ := found.(client.Object)
	if err != nil || sub != "status" || len(opts) > 0 || stored.GetResourceVersion() != o.GetResourceVersion() {
		return c.SubResource(sub).Update(ctx, o, opts...) // it knows the right error
	}
	version, err := strconv.ParseUint(stored.GetResourceVersion(), 10, 64)
	if err != nil {
		return err
	}
	stored.SetResourceVersion(strconv.FormatUint(version+1, 10))
	reflect.ValueOf(stored).Elem().FieldByName("Status").Set(reflect.ValueOf(o).Elem().FieldByName("Status"))
	if err := t.Update(gvr, stored, o.GetNamespace()); err != nil {
		return err
	}
	return t.get(ctx, nil, client.ObjectKeyFromObject(o), o)
}
