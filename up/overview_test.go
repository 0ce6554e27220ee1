package up

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

func TestOpenAPIDescribesTheRoutesOfUp(t *testing.T) {
	document := string(must(os.ReadFile("../writer/sidecar/openapi.yaml")))
	for pattern := range (&venue{up: new(up)}).front().Routes {
		method, path, _ := strings.Cut(strings.ToLower(pattern), " ")
		if !strings.Contains(document, "\n    "+path+":\n        "+method+":\n") {
			t.Errorf("%s is missing: add it to openapi.patch.yaml, and run make generate", pattern)
		}
	}
}

func TestTheOverviewNamesAllThatIsMissing(t *testing.T) {
	long.Scenario(t)
	dir := t.TempDir()
	u := startUp(t, dir, "--engine spot --engine futures --instrument A=1")
	u.trade("spot", 1, "A", stored)
	u.endsWith(noError)
	must(0, os.Rename(filepath.Join(dir, "futures"), filepath.Join(t.TempDir(), "away")))
	u = startUp(t, dir, "")
	must(0, clusters.Put(u.Clusters, clusters.Cluster{Name: "old", Lake: "old/lake"}))
	text := strings.TrimPrefix(u.call("GET", overviewPath, ""), stored)
	var view overview
	must(0, json.Unmarshal([]byte(text), &view))
	if view.HasSQL || view.Disk.Free == 0 || view.Disk.Free > view.Disk.Total {
		t.Error(text)
	}
	for _, want := range []string{
		`"name":"spot","state":"running","status":{"sequence":"1"`, `"name":"futures","state":"down"}`,
		"Engine futures is down", "The backup of spot needs attention", "Queries fail", "cluster old, whose lake is gone",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("%s lacks %s", text, want)
		}
	}
}

func TestALostFolderIsTheOnlyProblem(t *testing.T) {
	dir, problems := t.TempDir(), []string{"Engine main is down", "Queries fail"}
	if got := causesOf(problems, dir); len(got) != len(problems) {
		t.Errorf("with the folder: %q", got)
	}
	if got := causesOf(problems, filepath.Join(dir, "gone")); len(got) != 1 || !strings.Contains(got[0], "gone was moved or deleted") {
		t.Errorf("without it: %q", got)
	}
}
