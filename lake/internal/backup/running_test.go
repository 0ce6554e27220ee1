package backup

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// On Kubernetes, a new lake is adopted in the exporter's own container, so the survey may fall into an export.
func TestALakeIsAdoptedWhileItsExporterRuns(t *testing.T) {
	long.Scenario(t)
	s := newSite(t)
	must(t, os.RemoveAll(s.dir))
	s.late.with("/terms/", s.early).writeTo(t, s.dir)
	survey, err := open(t, s.dir).Survey(t.Context())
	must(t, err, s.export(t, s.dir))
	if changed, err := survey.Adopt(t.Context(), func(string) {}); changed || err != nil {
		t.Fatalf("changed %t: %v", changed, err)
	}
	s.holds(t, s.dir, len(s.records))
}

func TestAnUnreadableHeadDropsNoRows(t *testing.T) {
	long.Scenario(t)
	s := newSite(t)
	must(t, os.RemoveAll(s.dir))
	s.late.with("/terms/", s.early).writeTo(t, s.dir)
	survey, err := open(t, s.dir).Survey(t.Context())
	must(t, err)
	versions, err := filepath.Glob(filepath.Join(s.dir, "*", "terms", "metadata", "*.metadata.json"))
	must(t, err)
	for _, path := range versions {
		must(t, os.WriteFile(path, []byte("{"), 0o600))
	}
	_, err = survey.Adopt(t.Context(), func(table string) { t.Errorf("table %s is rewritten", table) })
	if err == nil {
		t.Error("the lake was adopted")
	}
}
