package up

import (
	"io"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/internal/cli/output"
)

func TestUpPrintsTheNameThatRequestsMustGive(t *testing.T) {
	steps := firstSteps{Clusters: "clusters.yaml", Engines: []engineStart{
		{Cluster: "renamed", Engine: "options", Sequence: new(uint64(7))},
		{Cluster: "main", Sequence: new(uint64(3))},
	}}
	var out strings.Builder
	if err := steps.print(output.New(output.Human, &out, io.Discard)); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"Engine options continues after sequence 7.", "The unnamed engine of the cluster main continues after sequence 3."} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("it prints %q, which lacks %q", out.String(), want)
		}
	}
}
