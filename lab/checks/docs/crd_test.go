package docs

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	extensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"sigs.k8s.io/yaml"
)

const crdHead = "# InstrumentShard\n\n" +
	"The fields of `countinghouse.io/v1`. [Change a running shard](../operating/shards.md) says what happens when you edit them. This page is written from\n" +
	"[the definition](../../config/crd/countinghouse.io_instrumentshards.yaml) by `make generate`.\n"

const statusHead = "\n## status\n\n" +
	"`kubectl explain ishard.status.members` describes the parts of a list or object. [The guide](../operating/status.md) explains the conditions.\n\n" +
	"| Field | Type | Meaning |\n|---|---|---|\n"

// kubernetesOwn are fields whose parts Kubernetes documents.
var kubernetesOwn = []string{"affinity", "conditions", "env", "imagePullSecrets", "resources", "securityContext", "tolerations", "topologySpreadConstraints"}

func TestInstrumentShardPage(t *testing.T) {
	var crd extensionsv1.CustomResourceDefinition
	if err := yaml.Unmarshal(file(t, filepath.Join(root, "config/crd/countinghouse.io_instrumentshards.yaml")), &crd); err != nil {
		t.Fatal(err)
	}
	var page strings.Builder
	page.WriteString(crdHead)
	parts := crd.Spec.Versions[0].Schema.OpenAPIV3Schema.Properties
	page.WriteString("\n## spec\n\n| Field | Type | Default | Meaning |\n|---|---|---|---|\n")
	writeFields(&page, "spec", parts["spec"])
	page.WriteString(statusHead)
	for _, name := range sortedKeys(parts["status"].Properties) {
		field := parts["status"].Properties[name]
		fmt.Fprintf(&page, "| `status.%s` | %s | %s |\n", name, fieldType(&field), cell(field.Description))
	}
	checkPage(t, "docs/reference/instrumentshard.md", page.String())
}

func writeFields(page *strings.Builder, path string, of extensionsv1.JSONSchemaProps) {
	if of.Items != nil {
		path, of = path+"[]", *of.Items.Schema
	}
	for _, name := range slices.Sorted(maps.Keys(of.Properties)) {
		field, byDefault := of.Properties[name], ""
		if field.Default != nil && !slices.Contains([]string{"{}", `""`}, string(field.Default.Raw)) {
			byDefault = "`" + strings.Trim(string(field.Default.Raw), `"`) + "`"
		} else if slices.Contains(of.Required, name) {
			byDefault = "required"
		}
		partsFollow := !slices.Contains(kubernetesOwn, name)
		// The rows of its parts say all about an object that has only a title.
		isTitle := len(field.Properties) > 0 && !strings.Contains(cell(field.Description), ". ")
		if !partsFollow || !isTitle {
			fmt.Fprintf(page, "| `%s.%s` | %s | %s | %s |\n", path, name, fieldType(&field), byDefault, cell(field.Description))
		}
		if partsFollow {
			writeFields(page, path+"."+name, field)
		}
	}
}

func fieldType(field *extensionsv1.JSONSchemaProps) string {
	var values []string
	for _, v := range field.Enum {
		values = append(values, strings.Trim(string(v.Raw), `"`))
	}
	switch {
	case values != nil:
		return "one of " + strings.Join(values, ", ")
	case field.XIntOrString:
		return "quantity"
	case field.MaxItems != nil:
		return fmt.Sprintf("list of at most %d", *field.MaxItems)
	case field.Items != nil:
		return "list"
	}
	return field.Type
}
