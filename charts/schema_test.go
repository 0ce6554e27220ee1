package charts

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"testing"

	yamlv3 "go.yaml.in/yaml/v3"
)

const valuesFile = "countinghouse/values.yaml"

// The schema describes every value of the chart, and nothing else.
func TestSchemaHasTheValues(t *testing.T) {
	var document yamlv3.Node
	if err := yamlv3.Unmarshal(read(t, valuesFile), &document); err != nil {
		t.Fatal(err)
	}
	var schema map[string]any
	if err := json.Unmarshal(read(t, "countinghouse/values.schema.json"), &schema); err != nil {
		t.Fatal(err)
	}
	compare(t, "", document.Content[0], schema)
}

// ownedByOthers matches schema entries that the chart does not define. For example, Helm adds global to every chart.
// Only the values of v0.8 set exchange.beginJournal. view.sql inherits from history.sql.
var ownedByOthers = regexp.MustCompile(`^(global|exchange\.beginJournal|view\.sql\..*|.*resources\.claims)$`)

// mayBeNull has the maps that the templates do without. With --reuse-values, an earlier release's values lack all but resources.
var mayBeNull = map[string]bool{"resources": true, "otherSite": true, "engine": true, "externalCatalog": true, "view": true, "view.sql": true, "view.feed": true}

func TestTheOtherSiteIsOptional(t *testing.T) {
	for value, want := range map[string]bool{"null": false, `{address: "b:7070", replica: true}`: true} {
		text, stderr, err := template(t, "exchange: {enabled: true, otherSite: "+value+"}")
		if err != nil || strings.Contains(text, "--other-site=b:7070") != want || strings.Contains(text, "- --replica\n") != want {
			t.Errorf("%s: %v: %s", value, err, stderr)
		}
	}
}

func compare(t *testing.T, prefix string, n *yamlv3.Node, schema map[string]any) {
	t.Helper()
	properties, _ := schema["properties"].(map[string]any)
	if properties == nil {
		return
	}
	if schema["additionalProperties"] != false {
		t.Errorf("%q takes properties that it does not know", prefix)
	}
	has := map[string]bool{}
	for i := 0; i < len(n.Content); i += 2 {
		name := n.Content[i].Value
		has[name] = true
		below, ok := properties[name].(map[string]any)
		if !ok {
			t.Errorf("the schema lacks %s%s", prefix, name)
			continue
		}
		if required, _ := schema["required"].([]any); below["properties"] != nil && !mayBeNull[name] && !mayBeNull[prefix+name] && !slices.Contains(required, any(name)) {
			t.Errorf("%s%s is not required: templates would fail without a hint if it is null", prefix, name)
		}
		compare(t, prefix+name+".", n.Content[i+1], below)
	}
	for name := range properties {
		if !has[name] && !ownedByOthers.MatchString(prefix+name) {
			t.Errorf("values.yaml lacks %s%s", prefix, name)
		}
	}
}
