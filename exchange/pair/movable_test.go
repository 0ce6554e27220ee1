package pair

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

func TestAnOutboxThatCannotBeRenamedIsRefused(t *testing.T) {
	dir := t.TempDir()
	link := filepath.Join(dir, "link")
	if err := os.Symlink(t.TempDir(), link); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // so that nothing is written
	for path, refused := range map[string]bool{"/proc": true, link: true, link + "/": true, link + "/outbox": false, dir: false} {
		err := newNode(t, "127.0.0.1:1").Run(ctx, exchange.Config{Config: recorder.Config{OutboxDir: path, Shards: new(client.Map)}}, nil)
		if errors.Is(err, recorder.ErrConfig) != refused {
			t.Errorf("%s: %v", path, err)
		}
	}
}
