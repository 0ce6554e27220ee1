package feedcmd

import (
	"bufio"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feed"
	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/lab/testkit/identitytest"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

type addresses struct{ GRPC, HTTP, Metrics string }

func start(t *testing.T, entries []clusters.Cluster, args ...string) (at addresses) {
	file := filepath.Join(t.TempDir(), "clusters.yaml")
	for _, entry := range entries {
		if err := clusters.Put(file, entry); err != nil {
			t.Fatal(err)
		}
	}
	const free = "127.0.0.1:0"
	cmd := Command(new(output.JSON))
	cmd.SetArgs(append(args, "--clusters", file, "--listen", free, "--http-listen", free, "--metrics-listen", free))
	printed, out := io.Pipe()
	cmd.SetOut(out)
	cmd.SetErr(io.Discard)
	go func() { out.CloseWithError(cmd.ExecuteContext(t.Context())) }()
	t.Cleanup(func() { io.Copy(io.Discard, printed) })
	whole := bufio.NewReaderSize(printed, 1<<20) // a decoder may leave the line's end, for which the server would wait
	if err := json.NewDecoder(whole).Decode(&at); err != nil {
		t.Fatal(err)
	}
	return at
}

func get(t *testing.T, c *http.Client, url string) (int, string) {
	answer, err := c.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	body, _ := io.ReadAll(answer.Body)
	return answer.StatusCode, string(body)
}

func TestACallerGetsOnlyTheClustersThatItMayRead(t *testing.T) {
	ca, otherCA := identitytest.Authority(t, "spot"), identitytest.Authority(t, "spot")
	reader, trader := identity.Identity{Cluster: "spot", Role: identity.Reader}, identity.Identity{Cluster: "spot", Role: identity.Trader}
	own, other := identitytest.NewDir(t), identitytest.NewDir(t)
	own.Put(identitytest.Pair(t, ca, reader), identitytest.Bundle(ca))
	other.Put(identitytest.Pair(t, otherCA, reader), identitytest.Bundle(otherCA))
	entries := []clusters.Cluster{{Name: "own", Lake: "a", TLSDir: own.Path}, {Name: "other", Lake: "b", TLSDir: other.Path}, {Name: "plain", Lake: "c"}}
	strict, granting := start(t, entries, "--tls-dir", own.Path), start(t, entries, "--tls-dir", own.Path, "--grant-all")
	for _, c := range []struct {
		at       addresses
		caller   identity.Identity
		clusters string
		want     codes.Code
	}{
		{strict, reader, "own", codes.OK},
		{strict, reader, "own,other", codes.PermissionDenied},
		{strict, reader, "plain", codes.PermissionDenied},
		{strict, trader, "own", codes.PermissionDenied},
		{granting, reader, "own,other,plain", codes.OK},
		{granting, trader, "own", codes.PermissionDenied},
	} {
		source := identitytest.Source(t, ca, c.caller)
		client, _ := feed.OfServers([]string{c.at.GRPC}, source, slog.Default())
		req := &feedpb.FollowRequest{After: feed.Now, UntilNow: true, Clusters: strings.Split(c.clusters, ",")}
		if err := client.Follow(t.Context(), req, func(*feedpb.Transaction) error { return nil }); status.Code(err) != c.want {
			t.Errorf("%s reads %s: %v", c.caller, c.clusters, err)
		}
		web := &http.Client{Transport: &http.Transport{TLSClientConfig: source.ClientConfig(reader)}}
		code, body := get(t, web, "https://"+c.at.HTTP+"/v1/feed?after=now&untilNow=true&clusters="+c.clusters)
		if (code == http.StatusOK) != (c.want == codes.OK) {
			t.Errorf("%s reads %s: %d %s", c.caller, c.clusters, code, body)
		}
	}
	if code, body := get(t, http.DefaultClient, "http://"+start(t, entries).HTTP+"/v1/feed?after=now&untilNow=true"); code != http.StatusForbidden {
		t.Errorf("without a certificate: %d %s", code, body)
	}
}

func TestTheServerIsReadyAndShowsAnAbsentCluster(t *testing.T) {
	at := start(t, []clusters.Cluster{{Name: "new", Shards: "missing.yaml"}, {Name: "old", Lake: "lake"}})
	if code, body := get(t, http.DefaultClient, "http://"+at.Metrics+"/readyz"); code != http.StatusOK {
		t.Error(code, body)
	}
	if code, body := get(t, http.DefaultClient, "http://"+at.Metrics+"/readyz?service=clusters"); code == http.StatusOK || !strings.Contains(body, "read new:") {
		t.Error(code, body)
	}
	_, body := get(t, http.DefaultClient, "http://"+at.Metrics+"/metrics")
	if !strings.Contains(body, `countinghouse_feed_cluster_up{name="new"} 0`) || strings.Contains(body, `"old"`) {
		t.Error(body)
	}
}
