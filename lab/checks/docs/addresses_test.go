package docs

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

const repairGuide = "docs/repair/README.md"

func TestEachPageLiesInTheFolderOfItsReader(t *testing.T) {
	if stray, err := filepath.Glob(filepath.Join(root, "docs/*.md")); len(stray) > 0 || err != nil {
		t.Errorf("%v belong in the folders of their readers: %v", stray, err)
	}
}

var pageName = regexp.MustCompile(`\bdocs/[\w/-]+\.md\b`)

func TestPagesThatTheCodeNamesExist(t *testing.T) {
	names := pageName.FindAllString(theCode(t).text.String()+string(golden(t, "charts/countinghouse/values.yaml")), -1)
	if len(names) == 0 {
		t.Fatal("the code names no page")
	}
	for _, page := range names {
		if _, err := os.Stat(filepath.Join(root, page)); err != nil {
			t.Errorf("the code names %s, which has moved", page)
		}
	}
}

func TestEachAlertLeadsToAnEntryThatNamesIt(t *testing.T) {
	var rules struct {
		Groups []struct {
			Rules []struct {
				Alert       string
				Annotations map[string]string
			}
		}
	}
	if err := yaml.Unmarshal(golden(t, "charts/countinghouse/files/alerts.yaml"), &rules); err != nil || len(rules.Groups) == 0 {
		t.Fatalf("no rules: %v", err)
	}
	entries := map[string]string{}
	for _, l := range readPage(t, repairGuide) {
		for word := range strings.FieldsSeq(l.text) {
			entries[strings.TrimSuffix(word, ",")] = repairGuide + "#" + anchor(l.heading)
		}
	}
	for _, group := range rules.Groups {
		for _, rule := range group.Rules {
			if runbook := rule.Annotations["runbook"]; runbook == "" || runbook != entries[rule.Alert] {
				t.Errorf("%s has the runbook %q, and the entry %q", rule.Alert, runbook, entries[rule.Alert])
			}
		}
	}
}
