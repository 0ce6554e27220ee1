package up

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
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

var tradeID, eventID = regexp.MustCompile(`"tradeId":"(\d+)"`), regexp.MustCompile(`(?m)^id: (.*)$`)

// open follows the feed as an EventSource does, which has got an event with this id, unless it is "".
func (u *upRun) open(query, id string) *http.Response {
	request := must(http.NewRequestWithContext(u.t.Context(), http.MethodGet, "http://"+u.HTTP+"/v1/feed?types=trade&"+query, nil))
	if id != "" {
		request.Header.Set("Last-Event-ID", id)
	}
	answer := must((&http.Client{Timeout: time.Minute}).Do(request))
	u.t.Cleanup(func() { answer.Body.Close() })
	return answer
}

func lastID(events []byte) string {
	ids := eventID.FindAllSubmatch(events, -1)
	return string(ids[len(ids)-1][1])
}

// takes reads until now, checks the ids of the trades, and returns the position.
func (u *upRun) takes(after, want string) string {
	u.t.Helper()
	answer := u.open("untilNow=true", after) //nolint:bodyclose // open does that
	events := must(io.ReadAll(answer.Body))
	if after != "" && want == "" && answer.StatusCode == http.StatusNoContent {
		return after
	}
	var got []string
	for _, found := range tradeID.FindAllSubmatch(events, -1) {
		got = append(got, string(found[1]))
	}
	if answer.StatusCode != http.StatusOK || strings.Contains(string(events), "event: error") || strings.Join(got, " ") != want {
		u.t.Fatalf("after %s it wants the trades %q: %s", after, want, events)
	}
	return lastID(events)
}

func runForget(t *testing.T, dir, name, want string) {
	t.Helper()
	cmd := Forget(new(output.JSON))
	cmd.SetArgs([]string{"--dir", dir, name})
	cmd.SetOut(io.Discard)
	if err := program.Execute(t.Context(), cmd); !strings.Contains(fmt.Sprint(err), want) {
		t.Fatalf("forget %s: got %v, want %s", name, err, want)
	}
}

func TestConsumersOfBothFormsGoOnWhileTheListChanges(t *testing.T) {
	dir := t.TempDir()
	list := filepath.Join(dir, updir.ListName)
	relist := func(entries string) { must(0, os.WriteFile(list, []byte("clusters: ["+entries+"]"), 0o600)) }
	u := startUp(t, dir, "--instrument A=1")
	u.trade("spot", 1, "A", stored)
	plain := u.takes("", "1")
	number, _, _ := strings.Cut(plain, "-")
	if strings.Contains(plain, ":") || updir.MayExist(list) {
		t.Fatalf("a lone engine has a list, or the position %s", plain)
	}
	running := bufio.NewScanner(u.open("after="+plain, "").Body) //nolint:bodyclose // open does that

	must(0, clusters.Put(list, clusters.Cluster{Name: "history", Lake: "history/lake", SQLOnly: true}))
	u.trade("spot", 2, "A", stored)
	plain = u.takes(plain, "2")
	common := u.takes("", "1 2")

	startUp(t, dir, "--engine futures,instrument=A=1").endsWith(noError)
	u.trade("futures", 1, "A", stored)
	plain, common = u.takes(plain, ""), u.takes(common, "1")
	u.takes(number, "2")
	_, ofFutures, _ := strings.Cut(strings.Split(common, ",")[0], "futures:")

	const swapped = "{name: futures, shards: shards.yaml, lake: lake}, {name: spot, shards: futures/shards.yaml, lake: futures/lake}"
	relist(swapped + ", {name: old, lake: 's3://old', end: '9-0@2020-01-01T00:00:00Z'}")
	u.trade("spot", 3, "A", stored)
	resumed := string(must(io.ReadAll(u.open("untilNow=true", plain).Body))) //nolint:bodyclose // open does that
	plain, common = u.takes(plain, "3"), u.takes(common, "3")
	u.trade("futures", 2, "A", stored)
	common = u.takes(common, "2")
	u.takes(ofFutures, "2")
	for running.Scan() && !strings.Contains(running.Text(), `"tradeId":"3"`) {
	}
	// plain may lie beyond the trade, because a read until now also passes later records of other types.
	if running.Text() == "" || !strings.Contains(resumed, running.Text()+"\n") {
		t.Errorf("a running consumer has got %q, and one that resumes %q", running.Text(), resumed)
	}

	runForget(t, dir, "old", noError)
	runForget(t, dir, "old", "lists no cluster")
	runForget(t, dir, "spot", "runs: stop up")
	runForget(t, dir, "futures", "stop up first")
	u.endsWith(noError)
	runForget(t, dir, "spot", noError)
	u = startUp(t, dir, "--engine spot")
	u.trade("futures", 3, "A", "403")
	u.trade("spot", 4, "A", stored)
	u.takes(plain, "4")
	advice := regexp.MustCompile(`follow after \\"(.*)\\"`).FindStringSubmatch(u.call("GET", "/v1/feed?after="+common, ""))
	u.takes(advice[1], "4")
	u.endsWith(noError)

	runForget(t, dir, "futures", noError)
	aside := must(filepath.Glob(filepath.Join(dir, "futures.forgotten-*")))
	startUp(t, aside[0], "").trade("spot", 5, "A", stored)
	startUp(t, dir, "--instrument A=1").trade("other", 1, "A", stored)
}

func TestAnEventSourceStopsAtAnErrorThatLasts(t *testing.T) {
	long.Scenario(t)
	for _, flags := range []string{"", "--engine spot"} {
		u := startUp(t, t.TempDir(), "--instrument A=1 "+flags)
		u.trade("spot", 1, "A", stored)
		answer := u.call("POST", sidecar.PublishPath, `{"engine": "spot", "durable": true, "transactions": [{"sequence": 2, "events": [{"accountOpened": {"account": 7, "participant": "p"}}]},
			{"sequence": 3, "events": [{"instrument": "A", "bust": {"tradeId": 1, "price": "1", "volume": 1}}]}]}`)
		if !strings.Contains(answer, stored) {
			t.Fatal(answer)
		}
		events := must(io.ReadAll(u.open("", "").Body)) //nolint:bodyclose // open does that
		if !tradeID.Match(events) || !strings.Contains(string(events), "event: error") {
			t.Fatalf("%q: %s", flags, events)
		}
		wait.Limit(time.Minute).Until(t, "it is refused", func() bool { // a slow machine may take a further attempt
			return u.open("", lastID(events)).StatusCode == http.StatusBadRequest //nolint:bodyclose // open does that
		})
		u.endsWith(noError)
	}
}

func TestTheEngineOfAPlainDirectoryCanBeRenamedBesideAnImport(t *testing.T) {
	long.Scenario(t)
	dir := t.TempDir()
	u := startUp(t, dir, "--instrument A=1")
	u.trade("spot", 1, "A", stored)
	u.endsWith(noError)
	must(0, clusters.Put(filepath.Join(dir, updir.ListName), clusters.Cluster{Name: "history", Lake: "history/lake", SQLOnly: true}))
	startUp(t, dir, "").endsWith(noError)
	startUp(t, dir, "--engine cash --former-engine spot").endsWith(noError)
	u = startUp(t, dir, "--engine cash")
	u.trade("cash", 2, "A", stored)
	if len(u.Engines) != 1 {
		t.Errorf("it runs %v", u.Engines)
	}
}
