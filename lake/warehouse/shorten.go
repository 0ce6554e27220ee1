package warehouse

import (
	"bytes"
	"context"
	"fmt"
	"path"
	"uuid"

	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lake/tables"
)

// shorten writes the rows of a data file up to a global sequence number to a new file beside it. It leaves out their
// derived columns, which may have a lot that was stated after that number.
func (l *Lake) shorten(ctx context.Context, t *tables.Table, loaded *table.Table, f File, through uint64) (File, error) {
	content, err := l.ReadFile(ctx, f)
	if err != nil {
		return File{}, err
	}
	money, err := Money(loaded)
	if err != nil {
		return File{}, err
	}
	var b bytes.Buffer
	kept := tables.Selection{Through: through}
	if _, err := t.Rewrite(&b, bytes.NewReader(content), int64(len(content)), kept, nil, money, func() {}); err != nil {
		return File{}, fmt.Errorf("%s: %w", f.Path, err)
	}
	dir, _ := path.Split(f.Path)
	needsWide, err := t.NeedsWide(b.Bytes())
	if err != nil {
		return File{}, err
	}
	return l.writeFitted(ctx, t, loaded, dir+"adopted-"+uuid.New().String(), b.Bytes(), needsWide && IsWide(loaded))
}
