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

func TestWatchPassesOnOnlyGoodChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "clusters.yaml")
		counts := make(chan int, 16)
		go Watch(t.Context(), path, nil, slog.New(slog.DiscardHandler), func(all []Cluster) { counts <- len(all) })
		const one = "clusters:\n- {name: a, lake: a}\n"
		for _, text := range []string{one, one + "- {nam", one, one + "- {name: b, lake: b}"} {
			write(t, path, text)
			time.Sleep(3 * pollInterval)
			synctest.Wait()
		}
		if len(counts) != 2 {
			t.Fatalf("%d changes, want 2", len(counts))
		}
		if got := [2]int{<-counts, <-counts}; got != [2]int{1, 2} {
			t.Errorf("got %v clusters", got)
		}
	})
}
