package warehouse

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
)

const presentDir = "/present"

// PresentPath returns where the lake has the checkpoint of the present with a name; see package presents.
func (l *Lake) PresentPath(name string) string { return l.root + presentDir + "/" + name }

// Presents returns the names of the checkpoints of the present, in no order.
func (l *Lake) Presents(ctx context.Context) ([]string, error) {
	names, err := l.open(ctx).list(l.root+presentDir, "")
	if err != nil {
		return nil, fmt.Errorf("list %s%s: %w", l.root, presentDir, err)
	}
	return names, nil
}

// PutPresent writes a checkpoint of the present atomically. It never overwrites one.
func (l *Lake) PutPresent(ctx context.Context, name string, content []byte) error {
	err := l.open(ctx).createNew(l.PresentPath(name), content)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	return err
}
