//go:build linux

package countinghouse_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/exchange/inquiry"
	"github.com/countinghouse/countinghouse/feed"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
	"github.com/countinghouse/countinghouse/writer/sidecar"
)

type entry = clusters.Cluster

func listOf(t *testing.T, entries ...entry) string {
	file := filepath.Join(t.TempDir(), "clusters.yaml")
	for _, e := range entries {
		succeed(t, clusters.Put(file, e))
	}
	return file
}

func serveCommon(t *testing.T, file string) (grpcAt, httpAt string) {
	common, err := feed.OpenCommon(clusters.List{Path: file}, inquiry.Dial, nil, quiet)
	succeed(t, err)
	t.Cleanup(common.Close)
	var on [2]net.Listener
	for i := range on {
		on[i], err = net.Listen("tcp", "127.0.0.1:0")
		succeed(t, err)
	}
	go sidecar.CommonFeed{Clusters: common, Log: quiet}.Serve(t.Context(), on[0], on[1])
	return on[0].Addr().String(), on[1].Addr().String()
}

// commonTrades reads until now, and returns "cluster price" for each trade, sorted.
func commonTrades(t *testing.T, o following, after string) (trades []string, position string, err error) {
	o.After, o.Types, o.UntilNow, o.Progress, o.Log = after, onlyTrades, true, true, quiet
	for tx, err := range countinghouse.Follow(t.Context(), o) {
		if err != nil {
			return trades, position, err
		}
		position = tx.Position
		for _, e := range tx.Events {
			trades = append(trades, fmt.Sprint(tx.Cluster, " ", e.Trade.Price))
		}
	}
	slices.Sort(trades)
	return trades, position, nil
}

func expectTrades(t *testing.T, o following, after string, want ...string) (position string) {
	t.Helper()
	trades, position, err := commonTrades(t, o, after)
	if err != nil || !slices.Equal(trades, want) {
		t.Fatalf("after %q: %q, %v; want %q", after, trades, err, want)
	}
	return position
}

func TestTheCommonFeed(t *testing.T) {
	long.Scenario(t)
	a, b := venueOf(t, gatewaytest.Start(t, 1)), venueOf(t, gatewaytest.StartWith(t, "BTCUSD"))
	a.trade("IF2501", 1, 2, "3900")
	b.trade("IF2501", 1, 2, "3901")
	ofA, ofB := entry{Name: "a", Shards: a.shards}, entry{Name: "b", Shards: b.shards}
	file := listOf(t, ofA, ofB)
	server, events := serveCommon(t, file)
	ways := []following{{Clusters: file}, {Servers: []string{server}}}
	endOfA, endOfB := "a:"+a.position(), "b:"+b.position()
	end := endOfA + "," + endOfB

	t.Run("selects and resumes", func(t *testing.T) {
		for _, o := range ways {
			if at := expectTrades(t, o, countinghouse.Oldest, "a 3900.0", "b 3901.0"); at != end {
				t.Errorf("it ends at %s, want %s", at, end)
			}
			expectTrades(t, o, expectTrades(t, o, countinghouse.Now))
			o.Instruments = []string{"IF2501", "BTCUSD"}
			expectTrades(t, o, endOfA, "b 3901.0")
			o.OnlyClusters = []string{"b"}
			if at := expectTrades(t, o, "a:1", "b 3901.0"); at != "a:1,"+endOfB {
				t.Errorf("a selection ends at %s", at)
			}
		}
	})
	t.Run("as server-sent events", func(t *testing.T) {
		code, body := a.get(events, "after=0&types=trade", endOfA)
		trade := regexp.MustCompile(`id: ` + endOfA + `,b:\S+\ndata: {"position":"` + endOfA + `,b:[-\w]+",.*"3901.0".*"cluster":"b"}`)
		if code != http.StatusOK || strings.Contains(body, "3900.0") || !trade.MatchString(body) {
			t.Errorf("%d %s", code, body)
		}
		for query, want := range map[string]string{
			"after=7": "NAME:POSITION", "after=a:x": "cluster a", "after=a:1,a:2": "twice", "after=c:1": "has the cluster c", "after=a:ended": "shards again",
			"clusters=c": "there are a, b", "types=trades": "is unknown", "after=b:99999": "was rewritten",
		} {
			if code, body := a.get(events, query, ""); !strings.Contains(body, want) {
				t.Errorf("%s: %d %s", query, code, body)
			}
		}
	})
	t.Run("refuses what would drop or double a cluster", func(t *testing.T) {
		first, _ := a.gateway(nil)
		second, _ := b.gateway(nil)
		for want, o := range map[string]following{
			second + " have the feeds of different": {Servers: []string{first, second}},
			server + " have the feeds of different": {Servers: []string{first, server}},
			"the feed of one cluster":               {Servers: []string{first}, OnlyClusters: []string{"b"}},
			"leave out Shards":                      {Clusters: file, Shards: a.shards},
			"the same history":                      {Clusters: listOf(t, ofA, entry{Name: "copy", Shards: venueOf(t, a.World).shards})},
		} {
			if _, _, err := commonTrades(t, o, ""); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%v, want %q", err, want)
			}
		}
		if _, body := a.get(first, "", ""); strings.Contains(body, `"cluster"`) {
			t.Errorf("the feed of one cluster has changed: %s", body)
		}
	})
	t.Run("follows its file", func(t *testing.T) {
		file := listOf(t, ofA)
		ended := entry{Name: "b", Lake: "s3://lake"}
		changes := map[string]entry{"a": ofB, "b": ended}
		var at string
		for tx, err := range countinghouse.Follow(t.Context(), following{Clusters: file, Types: onlyTrades, Progress: true, Log: quiet}) {
			succeed(t, err)
			at = tx.Position
			if len(tx.Events) > 0 {
				succeed(t, clusters.Put(file, changes[tx.Cluster]))
			} else if strings.Contains(fmt.Sprint(tx.Absent), "it has ended") {
				break
			}
		}
		last, _, _ := strings.Cut(strings.TrimPrefix(endOfB, "b:"), "-")
		succeed(t, ended.End.UnmarshalText([]byte(last+"-0@2001-01-01T08:00:00+08:00")))
		succeed(t, clusters.Put(file, ended))
		expectTrades(t, following{Clusters: file}, at)
		expectTrades(t, following{Clusters: file}, "2001-01-02", "a 3900.0")
	})
	t.Run("takes up a cluster that was made anew", func(t *testing.T) {
		link := filepath.Join(t.TempDir(), "shards.yaml")
		succeed(t, os.Symlink(b.shards, link))
		server, _ := serveCommon(t, listOf(t, entry{Name: "x", Shards: link}))
		o := following{Servers: []string{server}}
		old := expectTrades(t, o, "", "x 3901.0")
		succeed(t, errors.Join(b.Cluster.KillNode("s1-0"), os.Remove(link), os.Symlink(a.shards, link)))
		defer b.Cluster.StartNode(context.Background(), "s1-0") // its exchange would wait for it
		wait.Limit(time.Minute).Until(t, "the feed has the new cluster", func() bool {
			trades, _, _ := commonTrades(t, o, "")
			return slices.Equal(trades, []string{"x 3900.0"})
		})
		if _, _, err := commonTrades(t, o, old); !errors.Is(err, countinghouse.ErrRewritten) {
			t.Errorf("a position of the old one: %v", err)
		}
	})

	expectResume := func(after string, reason error, want ...string) {
		t.Helper()
		for _, o := range ways {
			_, _, err := commonTrades(t, o, after)
			e, is := errors.AsType[*countinghouse.PositionError](err)
			if !is || !errors.Is(e, reason) || e.Cluster != "a" {
				t.Fatalf("after %s: %v", after, err)
			}
			expectTrades(t, o, e.Resume, want...)
		}
	}
	var abandoned string
	a.Restore(t, func() {
		a.trade("IF2501", 1, 2, "3910")
		abandoned = expectTrades(t, ways[1], end, "a 3910.0")
	})
	a.trade("IF2501", 1, 2, "3920")
	expectResume(abandoned, countinghouse.ErrRewritten, "a 3920.0")
	a.Drain(t)
	a.trim()
	a.trade("IF2501", 1, 2, "3930")
	expectResume(end, countinghouse.ErrTrimmed, "a 3930.0")
}
