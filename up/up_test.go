package up

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
	"github.com/countinghouse/countinghouse/writer/sidecar"
	"github.com/countinghouse/countinghouse/writer/updir"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// upRun is the command up without the lake's programs. The exporter's tests run it with them.
type upRun struct {
	firstSteps
	t    *testing.T
	stop func() error
}

// startUp returns when the command has printed its result, or has ended.
func startUp(t *testing.T, dir, flags string) *upRun {
	t.Setenv("PATH", "")
	printed, out := io.Pipe()
	cmd := Command(new(output.JSON))
	cmd.SetArgs(append(strings.Fields(flags+" --listen 127.0.0.1:0 --http-listen 127.0.0.1:0 --pg-listen 127.0.0.1:0 --dir"), dir))
	cmd.SetOut(out)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() {
		ended <- program.Execute(ctx, cmd)
		out.Close()
	}()
	u := &upRun{t: t, stop: sync.OnceValue(func() error {
		cancel()
		printed.Close()
		return <-ended
	})}
	t.Cleanup(func() { u.stop() })
	if line, err := bufio.NewReader(printed).ReadBytes('\n'); err == nil {
		must(0, json.Unmarshal(line, &u.firstSteps))
	}
	return u
}

func (u *upRun) endsWith(want string) {
	u.t.Helper()
	if err := u.stop(); !strings.Contains(fmt.Sprint(err), want) {
		u.t.Fatalf("got %v, want %s", err, want)
	}
}

// call returns the answer's status and body.
func (u *upRun) call(method, path, body string) string {
	u.t.Helper()
	request := must(http.NewRequestWithContext(u.t.Context(), method, "http://"+u.HTTP+path, strings.NewReader(body)))
	request.Header.Set("Content-Type", "application/json")
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		u.t.Fatal(errors.Join(err, u.stop()))
	}
	defer answer.Body.Close()
	return answer.Status + string(must(io.ReadAll(answer.Body)))
}

func (u *upRun) trade(engine string, sequence int, instrument, want string) {
	u.t.Helper()
	got := u.call("POST", sidecar.PublishPath, fmt.Sprintf(`{"engine": %q, "durable": true, "transactions": [{"sequence": %d, "events": [
		{"instrument": %q, "trade": {"tradeId": %[2]d, "price": "1", "volume": 1}}]}]}`, engine, sequence, instrument))
	if !strings.Contains(got, want) {
		u.t.Fatalf("trade %d of %q: got %s, want %s", sequence, engine, got, want)
	}
}

const stored, noError = "200 OK", "<nil>"

func TestEnginesComeAndGoBesideEachOther(t *testing.T) {
	long.Scenario(t)
	dir := t.TempDir()
	u := startUp(t, dir, "--engine spot,currency=USDT,instrument=S=1 --engine futures --instrument A=1")
	u.trade("spot", 1, "S", stored)
	u.trade("futures", 1, "S", "400")
	u.trade("futures", 1, "A", stored)
	u.trade("", 2, "A", "one of spot, futures")
	u.trade("options", 1, "A", "403")
	startUp(t, dir, "--engine spot").endsWith("runs there already")
	startUp(t, dir, "--engine spot --engine options,instrument=O=1").endsWith(noError)
	u.trade("options", 1, "O", stored)
	must(0, clusters.Put(u.Clusters, clusters.Cluster{Name: "options", Lake: "options/lake"}))
	wait.Limit(time.Minute).Until(t, "the ended engine is refused", func() bool { return strings.HasPrefix(u.call("GET", sidecar.StatusPath+"?engine=options", ""), "403") })
	u.endsWith(noError)

	startUp(t, dir, "--engine options").endsWith("has ended")
	startUp(t, dir, "--engine spot,currency=EUR").endsWith("counts money in")
	home, away := filepath.Join(dir, "futures"), filepath.Join(t.TempDir(), "futures")
	must(0, os.Rename(home, away))
	u = startUp(t, dir, "--engine futures")
	u.trade("spot", 2, "A", stored)
	u.trade("futures", 1, "A", "neither its store nor its lake")
	u.trade("", 3, "A", "several engines")
	if !strings.Contains(fmt.Sprint(u.Missing), "futures is down") || u.Commands.Publish != "" {
		t.Errorf("it prints %+v", u.firstSteps)
	}
	u.endsWith("engine futures: ")
	must(0, os.Rename(filepath.Join(dir, "options"), home))
	u = startUp(t, dir, "")
	u.trade("spot", 2, "A", stored)
	u.endsWith("has the records of another engine")
	must(0, os.Rename(home, filepath.Join(dir, "options")))
	u = startUp(t, dir, "")
	must(0, os.Rename(away, home))
	startUp(t, dir, "--engine futures").endsWith(noError)
	u.trade("futures", 2, "A", stored)
	u.endsWith(noError)

	must(0, os.Remove(u.Clusters))
	u = startUp(t, dir, "")
	u.trade("spot", 3, "A", stored)
	u.trade("futures", 3, "A", stored)
}

func TestAPlainDirectoryGainsClusters(t *testing.T) {
	long.Scenario(t)
	dir := t.TempDir()
	u := startUp(t, dir, "--instrument A=1")
	u.trade("", 1, "A", stored)
	u.endsWith(noError)
	startUp(t, dir, "--engine spot --engine futures").endsWith("has no name")
	must(0, clusters.Put(filepath.Join(dir, updir.ListName), clusters.Cluster{Name: "old", Lake: "old/lake"}))
	u = startUp(t, dir, "")
	u.trade("", 2, "A", stored)
	u.trade("spot", 3, "A", stored)
	u.endsWith(noError)
	u = startUp(t, dir, "")
	startUp(t, dir, "--engine spot --engine futures,instrument=A=1").endsWith(noError)
	u.trade("futures", 1, "A", stored)
	u.trade("spot", 4, "A", stored)
	u.trade("options", 5, "A", "403")
}

func TestAPlainDirectoryKeepsItsEngine(t *testing.T) {
	long.Scenario(t)
	dir := t.TempDir()
	u := startUp(t, dir, "--instrument A=1")
	u.trade("spot", 1, "A", stored)
	u.trade("futures", 2, "A", "403")
	startUp(t, dir, "--engine spot").endsWith("runs there already")
	u.endsWith(noError)
	u = startUp(t, dir, "--engine spot")
	u.trade("futures", 2, "A", "403")
	u.endsWith(noError)
	if u.Clusters != "" {
		t.Error("its own name has changed what readers get")
	}
	u = startUp(t, dir, "--engine futures,instrument=A=1")
	u.trade("spot", 2, "A", stored)
	u.trade("futures", 1, "A", stored)
}

func TestADirectoryWithOnlyALakeEntryTakesAnEngine(t *testing.T) {
	dir := t.TempDir()
	must(0, clusters.Put(filepath.Join(dir, updir.ListName), clusters.Cluster{Name: "old", Lake: "old/lake"}))
	u := startUp(t, dir, "--instrument A=1")
	u.trade("old", 1, "A", "403")
	u.trade("", 1, "A", stored)
}

func TestWrongEnginesAreRefused(t *testing.T) {
	for flags, want := range map[string]string{
		"--engine a --engine a":   "twice",
		"--engine a,../b":         "lower-case",
		"--engine lake":           "choose another",
		"--engine currency=USD":   "give the name",
		"--engine a,tick=1":       "give the name",
		"--engine a,instrument=A": "engine a: usage: --instrument A",
		"--engine a --currency USD --engine b --currency EUR": "takes one value",
	} {
		startUp(t, t.TempDir(), flags).endsWith(want)
	}
}

func (u *upRun) runs(want string) {
	u.t.Helper()
	var names []string
	for _, e := range u.Engines {
		names = append(names, e.Cluster)
	}
	if got := strings.Join(names, " "); got != want {
		u.t.Fatalf("it runs the clusters %q, not %q: %v", got, want, u.stop())
	}
}

func TestTheFirstClusterKeepsItsName(t *testing.T) {
	long.Scenario(t)
	history := clusters.Cluster{Name: "history", Lake: "history/lake", SQLOnly: true}
	for _, c := range []struct {
		listed      []clusters.Cluster
		flags, want string
	}{
		{[]clusters.Cluster{history}, "", "main"},
		{[]clusters.Cluster{history}, "--engine spot", "main"},
		{nil, "--engine spot --engine futures", "main futures"},
		{[]clusters.Cluster{history, {Name: "spot", Shards: "shards.yaml", Lake: "lake"}}, "--engine spot", "spot"}, // as v0.7 has renamed it
	} {
		dir := t.TempDir()
		u := startUp(t, dir, "--instrument A=1")
		u.trade("spot", 1, "A", stored)
		u.endsWith(noError)
		for _, entry := range c.listed {
			must(0, clusters.Put(filepath.Join(dir, "clusters.yaml"), entry))
		}
		u = startUp(t, dir, c.flags)
		u.runs(c.want)
		u.trade("spot", 2, "A", stored)
		u.endsWith(noError)
	}
}

// The list does not say that main is spot's cluster.
func TestTheFirstEngineGetsNoSecondCluster(t *testing.T) {
	long.Scenario(t)
	const both = "--engine spot --engine futures"
	dir, away := t.TempDir(), t.TempDir()
	u := startUp(t, dir, "--instrument A=1")
	u.trade("spot", 1, "A", stored)
	startUp(t, dir, "--engine futures,instrument=A=1").endsWith(noError)
	u.trade("", 1, "A", "one of spot, futures")
	u.trade("futures", 1, "A", stored) // it has started
	u.endsWith(noError)

	must(0, moveRootEngine(dir, away))
	startUp(t, dir, both+" --engine options").endsWith("cannot tell its name")
	u = startUp(t, dir, both)
	u.runs("main futures")
	u.trade("futures", 2, "A", stored)
	u.trade("spot", 1, "A", "neither its store nor its lake")
	must(0, moveRootEngine(away, dir))
	startUp(t, dir, "--engine spot").endsWith(noError)
	u.trade("spot", 2, "A", stored)
	u.endsWith(noError)

	must(0, clusters.Put(u.Clusters, clusters.Cluster{Name: clusters.Main, Lake: "lake"}))
	startUp(t, dir, both).endsWith("has ended")
}
