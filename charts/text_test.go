package charts

import (
	"strings"
	"testing"
)

func TestNamesInQuotesStayText(t *testing.T) {
	text, stderr, err := template(t, `
shards: [{name: "on", spec: {cluster: "007", instruments: ["007"]}}]
watchNamespaces: ["007", `+namespace+`]
serviceAccount: {name: "007"}
exchange: {enabled: true, cluster: "007", priorityClassName: "007", storage: {className: "007"}, tls: {secretName: "007"}}
history: {tls: {secretName: "007"}}
`)
	if err != nil {
		t.Fatal(err, stderr)
	}
	if !strings.Contains(text, `name: "on"`) {
		t.Error("the shard's name has no quotes")
	}
	for line := range strings.Lines(text) {
		if strings.Contains(strings.NewReplacer(",", "\n", "}", "\n").Replace(line), " 007\n") {
			t.Errorf("no quotes: %s", line)
		}
	}
}
