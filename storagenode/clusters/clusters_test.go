package clusters

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestPathsBeginAtTheFile(t *testing.T) {
	got, err := parse("/venue/clusters.yaml", []byte("\ufeffclusters:\r\n- {name: spot, shards: a/map.yaml, lake: 's3://b/spot/', tlsDir: /certs}\r\n- {name: 2016, lake: ../old}\r\n"))
	want := []Cluster{{Name: "spot", Shards: "/venue/a/map.yaml", Lake: "s3://b/spot", TLSDir: "/certs"}, {Name: "2016", Lake: "/old"}}
	if err != nil || !slices.Equal(got, want) {
		t.Fatalf("got %v, %v", got, err)
	}
}

func TestAFaultIsNamed(t *testing.T) {
	for entries, want := range map[string]string{
		"":                                       "at least one",
		"{name: Spot, lake: a}":                  "clusters[0].name",
		"{name: a}":                              "give a its shards",
		"{name: a, lakes: a}":                    "lakes",
		"{name: a, lake: a}, {name: a, lake: b}": "clusters[1].name",
		"{name: a, lake: a}, {name: b, lake: ./a/}":    "clusters[1].lake",
		"{name: a, shards: m}, {name: b, shards: ./m}": "clusters[1].shards",
		strings.Repeat("{name: a},", Max+1):            "at most 64",
	} {
		_, err := parse("clusters.yaml", []byte("clusters: ["+entries+"]"))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60s: got %v, want %q", entries, err, want)
		}
	}
}

func TestPutLosesNoEntry(t *testing.T) {
	path := filepath.Join(t.TempDir(), "clusters.yaml")
	var putting sync.WaitGroup
	for i := range 8 {
		putting.Go(func() {
			name := fmt.Sprint("c", i/2)
			if err := Put(path, Cluster{Name: name, Lake: name}); err != nil {
				t.Error(err)
			}
		})
	}
	putting.Wait()
	if Put(path, Cluster{Name: "twin", Lake: "c0"}) == nil {
		t.Error("one lake was listed twice")
	}
	all, err := Load(path)
	if len(all) != 4 {
		t.Fatalf("got %v, %v", all, err)
	}
}

func TestOnlyALakeThatIsGoneHasAWayOut(t *testing.T) {
	dir := t.TempDir()
	list := List{Path: filepath.Join(dir, "clusters.yaml")}
	write(t, list.Path, "")
	for c, want := range map[Cluster]string{
		{Name: "history", Lake: dir + "/history/lake"}:      "countinghouse forget --dir " + dir + " history",
		{Name: "far", Lake: dir + "/a/b/lake"}:              "take it out of " + list.Path,
		{Name: "there", Lake: dir}:                          "",
		{Name: "bucket", Lake: "s3://b"}:                    "",
		{Name: "new", Shards: "m", Lake: dir + "/new/lake"}: "",
	} {
		if got := list.WayOut(c); !strings.HasSuffix(got, want) || (got == "") != (want == "") {
			t.Errorf("%s: %q", c.Name, got)
		}
	}
}

// logged follows a list, and notes which members open and close.
func logged(t *testing.T, list List) (*Follower[string], *[]string) {
	events := new([]string)
	open := func(c Cluster) string {
		*events = append(*events, "+"+c.Name)
		return c.Name
	}
	f, err := Follow(list, Members[string]{Open: open, Close: func(name string) { *events = append(*events, "-"+name) }}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return f, events
}

func TestAFollowerTakesOnlyGoodChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "clusters.yaml")
		const one = "clusters:\n- {name: a, lake: a}\n"
		write(t, path, one)
		f, events := logged(t, List{Path: path})
		for _, text := range []string{one + "- {nam", one, one + "- {name: b, lake: b}", one + "- {name: c, lake: b}"} {
			write(t, path, text)
			time.Sleep(3 * pollInterval)
		}
		f.Close()
		if got := strings.Join(*events, " "); got != "+a +b +c -b -a -c" {
			t.Error(got)
		}
	})
}

func TestAnImpliedClusterStaysUntilAnEntryHasItsPlace(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "clusters.yaml")
	f, events := logged(t, List{Path: path, Implied: Cluster{Name: Main, Lake: filepath.Join(dir, "lake")}})
	for _, change := range []func() error{
		func() error { return Put(path, Cluster{Name: "history", Lake: "history/lake"}) },
		func() error { return Remove(path, "history") },
		func() error { return Put(path, Cluster{Name: "spot", Lake: "lake"}) },
	} {
		if err := change(); err != nil {
			t.Fatal(err)
		}
		f.Now()
	}
	f.Close()
	if got := strings.Join(*events, " "); got != "+main +history -history +spot -main -spot" {
		t.Error(got)
	}
}
