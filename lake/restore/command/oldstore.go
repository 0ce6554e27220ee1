package command

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/countinghouse/countinghouse/exchange/outbox"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/shell"
	"github.com/countinghouse/countinghouse/internal/writer/engine"
	"github.com/countinghouse/countinghouse/lake/readback"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// oldStoreWait is how long the old store may take to open.
const oldStoreWait = time.Minute

// oldStore is the embedded node beside a lake that is restored into other shards. Its lock keeps writers out. nil is none.
type oldStore struct {
	dir  string
	node *engine.Embedded
}

// holdOldStore fails if the lake is in a directory of up which may have records after the lake's end.
func (f *flags) holdOldStore(ctx context.Context, lake *warehouse.Lake, lakeEnd uint64) (*oldStore, error) {
	path, isLocal := warehouse.LocalPath(lake.Root())
	dir := filepath.Dir(path)
	isBesideStore := isLocal && engine.LakeIn(dir) == path && !engine.LacksStore(dir)
	takesAll := f.shard == "" && f.at.Point == readback.Point{}
	goesElsewhere := f.shards.File != "" && !f.shards.Contains(lake)
	if !isBesideStore || !takesAll || !goesElsewhere {
		return nil, nil
	}
	successor, err := engine.Successor(dir)
	if err != nil || isSameFile(successor, path) { // an earlier restore has retired it
		return nil, err
	}
	if successor != "" {
		return nil, engine.CheckNotRetired(dir)
	}
	old := &oldStore{dir: dir}
	if err := old.hold(ctx, lakeEnd); err != nil {
		old.release()
		return nil, fmt.Errorf("the lake may lack records of the store beside it: %w. Stop its writer, and restore from the result of: "+
			"countinghouse retire --dir %s --to NEW. To leave later records behind, give --at record:%d", err, shell.Quote(dir), lakeEnd)
	}
	return old, nil
}

func isSameFile(a, b string) bool {
	first, firstErr := os.Stat(a)
	second, secondErr := os.Stat(b)
	return firstErr == nil && secondErr == nil && os.SameFile(first, second)
}

func (s *oldStore) hold(ctx context.Context, lakeEnd uint64) (err error) {
	if s.node, err = engine.StartNode(s.dir); err != nil {
		return err
	}
	end, err := s.durableEnd(ctx)
	if err != nil {
		return err
	}
	if backlog := filepath.Join(s.dir, engine.OutboxName); outbox.Is(backlog) {
		info, err := outbox.Inspect(backlog)
		if err != nil {
			return err
		}
		end = max(end, info.Published)
	}
	if end > lakeEnd {
		return fmt.Errorf("records %d to %d are only there", lakeEnd+1, end)
	}
	return nil
}

func (s *oldStore) durableEnd(ctx context.Context) (uint64, error) {
	m, err := client.LoadMap(s.node.MapPath)
	if err != nil {
		return 0, err
	}
	c, err := client.New(m, client.Options{})
	if err != nil {
		return 0, err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, oldStoreWait)
	defer cancel()
	journal, err := c.Journal(ctx)
	return journal.GetEnd(), errors.Join(err, context.Cause(s.node.Running))
}

// retire keeps writers out for good, since the restored shards would lack their records.
func (s *oldStore) retire(p *output.Printer) error {
	if s == nil {
		return nil
	}
	p.Note("Retiring %s: its engine goes on in the restored shards.", s.dir)
	return engine.Retire(s.dir, engine.LakeIn(s.dir))
}

func (s *oldStore) release() {
	if s != nil && s.node != nil {
		_ = s.node.Close() // it has only answered one question
	}
}
