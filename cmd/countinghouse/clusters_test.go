package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/recorder/outbox"
	"github.com/countinghouse/countinghouse/recorder/outbox/files"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
	"github.com/countinghouse/countinghouse/writer/updir"
)

func TestStatusAndVerifyNameUnlistedRecordsUntilTheyAreForgotten(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "clusters.yaml")
	write := func(path, text string) {
		path = filepath.Join(dir, path)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	const head, records = "lake/exchange/terms/metadata/v1.metadata.json", `{"properties": {"countinghouse.through": "9"}}`
	write("clusters.yaml", "clusters: [{name: renamed, lake: spot/lake}]")
	for _, name := range []string{"spot", "fut", "history"} {
		write(filepath.Join(name, head), records)
	}
	expect := func(code int, want string) {
		t.Helper()
		for _, command := range []string{"status", "verify"} {
			_, _, err := execute(t, command, "--clusters", file)
			if program.ExitCode(err) != code || !strings.Contains(fmt.Sprint(err), want) {
				t.Fatalf("%s: got %v, want %s", command, err, want)
			}
		}
	}
	expect(program.ExitOK, "") // up has never run there
	write("up.lock", "")
	for _, c := range [][2]string{{"fut", "--engine fut;"}, {"history", "--engine history --list;"}} {
		expect(1, c[1])
		if _, _, err := execute(t, "forget", "--dir", dir, c[0]); err != nil {
			t.Fatal(err)
		}
	}
	expect(program.ExitOK, "")
	write(head, records)
	expect(program.ExitUnavailable, "cluster main")
}

func TestStatusFailsWhileALakeLacksWhatIsStored(t *testing.T) {
	t.Setenv("PATH", "")
	dir := t.TempDir()
	file, history := filepath.Join(dir, "clusters.yaml"), filepath.Join(dir, "history")
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	expect := func(code int, want string) {
		t.Helper()
		out, _, err := execute(t, "status", "--clusters", file)
		if program.ExitCode(err) != code || !strings.Contains(fmt.Sprint(out, err), want) {
			t.Fatalf("got %s%v, want %s", out, err, want)
		}
	}
	w, err := countinghouse.OpenWriter(t.Context(), countinghouse.WriterOptions{Dir: history, Engine: "history", BacklogBytes: 35 << 20})
	check(err)
	check(w.Close())
	importing, err := files.LockSigned(updir.ImportLock(history), nil)
	check(err)
	expect(program.ExitOK, "an import is running")
	check(importing.Close())
	expect(1, "--engine history --list")

	published, _ := outbox.End(filepath.Join(history, "engine-outbox"))
	exportUpTo := func(end uint64) {
		metadata := filepath.Join(history, "lake/exchange/terms/metadata")
		check(os.MkdirAll(metadata, 0o700))
		check(os.WriteFile(filepath.Join(metadata, "v1.metadata.json"), fmt.Appendf(nil, `{"properties": {"countinghouse.through": "%d"}}`, end), 0o600))
	}
	check(clusters.Put(file, clusters.Cluster{Name: "past", Lake: "history/lake"}))
	exportUpTo(published - 1)
	expect(1, "--engine history --list")
	exportUpTo(published)
	expect(program.ExitOK, "ended")

	exportUpTo(published - 1)
	check(os.Rename(history, filepath.Join(dir, "spot")))
	check(os.WriteFile(filepath.Join(dir, "up.lock"), nil, 0o600))
	check(clusters.Put(file, clusters.Cluster{Name: "past", Lake: "spot/lake"}))
	expect(1, "countinghouse up --dir")
}

func TestStatusAndVerifyNameEachAbsentCluster(t *testing.T) {
	dir := t.TempDir()
	w, err := countinghouse.OpenWriter(t.Context(), countinghouse.WriterOptions{Dir: dir, BacklogBytes: 35 << 20})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	noteBackup(t, w.Shards())
	for lake, properties := range map[string]string{
		"old": `"countinghouse.history": "00000000000000bb@0"`, "other": `"countinghouse.history": "00000000000000aa@0"`, "torn": `"count`,
	} {
		metadata := filepath.Join(dir, lake, "exchange/terms/metadata")
		os.MkdirAll(metadata, 0o700)
		os.WriteFile(filepath.Join(metadata, "v1.metadata.json"), []byte(`{"properties": {"countinghouse.through": "9", `+properties+`}}`), 0o600)
	}
	file, absent := filepath.Join(dir, "clusters.yaml"), ""
	for i, c := range []clusters.Cluster{{Name: "spot", Shards: w.Shards()}, {Name: "old", Lake: "old"}, {Name: "no-map", Shards: "x"}, {Name: "no-lake", Lake: "x"}} {
		if err := clusters.Put(file, c); err != nil {
			t.Fatal(err)
		}
		wantCode := program.ExitOK
		if strings.HasPrefix(c.Name, "no-") {
			absent, wantCode = absent+c.Name, program.ExitUnavailable
		}
		for _, command := range []string{"status", "verify"} {
			out, _, failure := execute(t, command, "--clusters", file, "--timeout", "1m", "-o", "json")
			var got struct {
				Clusters []struct {
					Cluster string
					OK      bool
					Report  []any
				}
			}
			if err := json.Unmarshal([]byte(out), &got); err != nil || len(got.Clusters) != i+1 {
				t.Fatalf("%s: %v, %v: %s", command, failure, err, out)
			}
			named := ""
			for _, r := range got.Clusters {
				if !r.OK && strings.Contains(fmt.Sprint(failure), "cluster "+r.Cluster) {
					named += r.Cluster
				}
			}
			if named != absent || program.ExitCode(failure) != wantCode || len(got.Clusters[0].Report) == 0 {
				t.Errorf("%s: %v: %s", command, failure, out)
			}
		}
	}
	os.Symlink(w.Shards(), filepath.Join(dir, "link.yaml"))
	for want, c := range map[string]clusters.Cluster{
		"own lake": {Name: "spot", Shards: w.Shards(), Lake: "other"}, "same history as cluster spot": {Name: "twin", Shards: "link.yaml"},
		"torn/exchange": {Name: "spot", Shards: w.Shards(), Lake: "torn"}, `"unchecked"`: {Name: "spot", Shards: w.Shards(), Lake: "s3://lake"},
	} {
		clusters.Put(file, c)
		if out, _, err := execute(t, "status", "--clusters", file, "--timeout", "1m", "-o", "json"); !strings.Contains(out, want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	if out, _, _ := execute(t, "status", "--dir", dir, "--timeout", "1m", "-o", "json"); !strings.Contains(out, `"no-lake"`) {
		t.Errorf("the directory has %s", out)
	}
	if _, _, err := execute(t, "status", "--dir", t.TempDir()); !strings.Contains(fmt.Sprint(err), "neither up nor import") {
		t.Errorf("an empty directory: %v", err)
	}
	for _, line := range []string{"status --dir x", "status --shards x", "status --exchange x", "verify x", "verify --clusters x"} {
		if _, _, err := execute(t, append(strings.Fields(line), "--clusters", file)...); program.ExitCode(err) != program.ExitUsage {
			t.Errorf("%s: %v", line, err)
		}
	}
}
