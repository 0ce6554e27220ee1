package charts

import (
	"fmt"
	"os"
	"regexp"
	"testing"

	"sigs.k8s.io/yaml"
)

// Flux upgrades only if the chart's version changes, and appVersion is the default tag of the images.
func TestTheChartHasTheNextReleasesNumber(t *testing.T) {
	page, err := os.ReadFile("../docs/reference/compatibility.md")
	must(t, err)
	released := len(regexp.MustCompile(`(?m)^\| v0\.\d+ \|`).FindAll(page, -1))
	text, err := os.ReadFile(chart + "/Chart.yaml")
	must(t, err)
	var is struct{ Version, AppVersion string }
	must(t, yaml.Unmarshal(text, &is))
	if want := fmt.Sprintf("0.%d.0", released+1); is.Version != want || is.AppVersion != want {
		t.Errorf("after %d releases, Chart.yaml has %+v, want %s", released, is, want)
	}
}
