package backup

import (
	"os"
	"testing"
)

// On Kubernetes, a new lake is adopted in the exporter's own container, so the survey may fall into an export.
func TestALakeIsAdoptedWhileItsExporterRuns(t *testing.T) {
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
