package mapfile

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/countinghouse/countinghouse/lab/testkit/testlog"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

const oneShard = "cluster: test\nshards: [{name: s1, instruments: [IF2501], members: [{id: s1-0, address: '127.0.0.1:1'}]}]\n"

const twoShards = "cluster: test\nshards: [{name: s1, instruments: [IF2501], members: [{id: s1-0, address: '127.0.0.1:1'}]}, {name: s2, instruments: [IC2501], members: [{id: s2-0, address: '127.0.0.1:2'}]}]\n"

// write replaces a file atomically, as writers of a shard map do.
func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path+".new", []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(path+".new", path); err != nil {
		t.Fatal(err)
	}
}

func newFile(t *testing.T) (*File, *testlog.Buffer) {
	log := new(testlog.Buffer)
	return &File{Path: filepath.Join(t.TempDir(), "shards.yaml"), Cluster: "test", Log: slog.New(slog.NewTextHandler(log, nil))}, log
}

func TestAwait(t *testing.T) {
	f, log := newFile(t)
	type result struct {
		m   *client.Map
		err error
	}
	done := make(chan result, 1)
	go func() {
		m, err := f.Await(t.Context(), []string{"IF2501", "IC2501"})
		done <- result{m, err}
	}()
	log.Await(t, "there is no file "+f.Path)
	write(t, f.Path, oneShard)
	log.Await(t, "no shard has IC2501")
	write(t, f.Path, twoShards)
	if r := <-done; r.err != nil || len(r.m.Shards) != 2 {
		t.Errorf("got %+v, %v", r.m, r.err)
	}

	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if m, err := f.Await(ended, []string{"IM2501"}); err != nil || m == nil || len(m.Shards) != 2 {
		t.Errorf("a wait that ends gives %+v, %v, not the last map", m, err)
	}
	for text, words := range map[string]string{"shards: [": "yaml", strings.Replace(oneShard, "test", "prod", 1): `"prod"`} {
		write(t, f.Path, text)
		if _, err := f.Await(t.Context(), nil); err == nil || !strings.Contains(err.Error(), words) {
			t.Errorf("%s: %v", text, err)
		}
	}
}

// The first map is read at once, or gives an error. Next waits for later ones, and follows symlinks like those of Kubernetes.
func TestNext(t *testing.T) {
	f, log := newFile(t)
	if _, err := f.Next(t.Context(), nil); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("without a file: %v", err)
	}
	dir := filepath.Dir(f.Path)
	for name, text := range map[string]string{"one": oneShard, "same": oneShard, "two": twoShards} {
		if err := os.Mkdir(filepath.Join(dir, name), 0o755); err != nil {
			t.Fatal(err)
		}
		write(t, filepath.Join(dir, name, "shards.yaml"), text)
	}
	turn := func(to string) {
		t.Helper()
		if err := errors.Join(os.Symlink(to, filepath.Join(dir, "next")), os.Rename(filepath.Join(dir, "next"), filepath.Join(dir, "data"))); err != nil {
			t.Fatal(err)
		}
	}
	turn("one")
	if err := os.Symlink(filepath.Join("data", "shards.yaml"), f.Path); err != nil {
		t.Fatal(err)
	}
	first, err := f.Next(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	next := make(chan *client.Map, 1)
	go func() {
		m, _ := f.Next(t.Context(), first)
		next <- m
	}()
	turn("none")
	log.Await(t, "cannot read the shard map")
	turn("same")
	turn("two")
	if m := <-next; len(m.Shards) != 2 {
		t.Errorf("the next map is %+v", m)
	}
}

// A client's members and instruments follow the file. Changes that the client can not apply are reported.
func TestFollow(t *testing.T) {
	f, log := newFile(t)
	write(t, f.Path, oneShard)
	m, err := f.Read()
	if err != nil {
		t.Fatal(err)
	}
	c, err := client.New(m, client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { f.Follow(ctx, c) })
	for _, change := range []struct{ text, words string }{
		{strings.Replace(oneShard, "test", "other", 1), `of cluster \"other\"`},
		{strings.Replace(oneShard, "s1", "s2", 1), "no shard s1"},
		{"shards: [", "yaml"},
		{twoShards, "shard=s2"},
	} {
		write(t, f.Path, change.text)
		log.Await(t, change.words)
	}
	if got := c.Members("s1"); len(got) != 1 || got[0].Address != "127.0.0.1:1" {
		t.Errorf("the members are %v", got)
	}
	moved := strings.Replace(twoShards, "members: [{id: s1-0, address: '127.0.0.1:1'}]", "members: [{id: s1-0, address: '127.0.0.1:3'}, {id: s1-1, address: '127.0.0.1:4'}]", 1)
	write(t, f.Path, strings.Replace(moved, "[IF2501]", "[IF2501, IF2612]", 1))
	log.Await(t, "shard=s1 members=")
	for name, shard := range map[string]string{"IF2501": "s1", "IF2612": "s1", "IC2501": "s2"} {
		if s := c.Map().ShardOf(name); s == nil || s.Name != shard {
			t.Errorf("%s belongs to %+v, not to %s", name, s, shard)
		}
	}
	if got := c.Members("s1"); len(got) != 2 || got[0].Address != "127.0.0.1:3" {
		t.Errorf("the members are %v", got)
	}
	want := `# HELP countinghouse_shards_ignored_instruments Instruments that the shard map does not give to the shard that has their records. The next start may fail.
# TYPE countinghouse_shards_ignored_instruments gauge
countinghouse_shards_ignored_instruments 0
# HELP countinghouse_shards_members Members of a shard in the shard map.
# TYPE countinghouse_shards_members gauge
countinghouse_shards_members{shard="s1"} 2
countinghouse_shards_members{shard="s2"} 1
`
	for end := time.Now().Add(20 * time.Second); ; time.Sleep(time.Millisecond) { // they follow the log
		err := testutil.CollectAndCompare(f, strings.NewReader(want))
		if err == nil {
			return
		}
		if time.Now().After(end) {
			t.Fatal(err)
		}
	}
}
