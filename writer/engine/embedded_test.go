package engine

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/storagenode/client"
)

func mustSucceed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// ask returns the error of one call to the member in a map.
func ask(ctx context.Context, t *testing.T, mapPath string) error {
	t.Helper()
	m, err := client.LoadMap(mapPath)
	mustSucceed(t, err)
	c, err := client.New(m, client.Options{})
	mustSucceed(t, err)
	defer c.Close()
	_, err = c.Leader(ctx, embeddedName)
	return err
}

func TestTheEmbeddedNodeHasOnlyItsOwnersSocket(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "100% #1: a?b", strings.Repeat("long", 40))
	mustSucceed(t, os.MkdirAll(dir, 0o755))
	withPort := "cluster: kept\nshards: [{name: embedded, instruments: [__ACCOUNT__], patterns: ['*'], members: [{id: embedded, address: '127.0.0.1:1'}]}]\n"
	mustSucceed(t, os.WriteFile(filepath.Join(dir, mapFile), []byte(withPort), 0o644))
	node, err := StartNode(dir)
	mustSucceed(t, err)
	defer node.Close()

	link := filepath.Join(t.TempDir(), "link.yaml")
	mustSucceed(t, os.Symlink(node.MapPath, link))
	mustSucceed(t, ask(t.Context(), t, link))
	info, err := os.Stat(filepath.Join(dir, string(embeddedSocket)))
	mustSucceed(t, err)
	if info.Mode() != fs.ModeSocket|0o600 {
		t.Errorf("the socket's mode is %v", info.Mode())
	}

	copied := t.TempDir()
	mustSucceed(t, copyMap(dir, copied))
	m, err := client.LoadMap(filepath.Join(copied, mapFile))
	mustSucceed(t, err)
	if address := m.Shards[0].Members[0].Address; m.Cluster != "kept" || !strings.HasSuffix(address, filepath.Join(filepath.Base(copied), "embedded.sock")) {
		t.Errorf("a copy of the map has cluster %s at %s", m.Cluster, address)
	}
}
