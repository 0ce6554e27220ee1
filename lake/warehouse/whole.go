package warehouse

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lake/tables"
)

// WithRemedy adds ErrDamaged to an error that proves one of the lake's files missing or damaged.
func WithRemedy(err error) error {
	if isTear(err) && !errors.Is(err, ErrDamaged) {
		return fmt.Errorf("%w: %w", err, ErrDamaged)
	}
	return err
}

// CheckEnd fails if the lake has had later records than a version of its last table says. last is nil if that table is missing.
// A reader needs this unless it gets the later records from the shards.
func (l *Lake) CheckEnd(ctx context.Context, last *table.Table) error {
	c, own := l.Catalog.(*ownCatalog)
	if !own {
		return nil
	}
	if last == nil {
		return l.checkUnbegun(ctx)
	}
	from, err := last.FS(ctx)
	if err != nil {
		return err
	}
	if copied, isCopy := from.(copyFS); isCopy && copied.torn != nil {
		c.expireSurvey()
		return fmt.Errorf("the copy is torn after record %d: %w: copy it again, or keep only what is whole or can be mended: %s",
			copied.through, copied.torn, l.Command("countinghouse lake adopt --allow-torn --lake"))
	}
	return c.checkHint(c.open(ctx), last)
}

// checkUnbegun fails if a lake without its last table has records in another.
func (l *Lake) checkUnbegun(ctx context.Context) error {
	s, err := l.State(ctx)
	if err != nil {
		return err
	}
	if s.ID == "" && len(s.Ahead) > 0 {
		return fmt.Errorf("%s/metadata has no version: %w", l.tableRoot(ID(tables.TermsTable)), ErrDamaged)
	}
	return nil
}

// checkHint fails if a table lacks its newest version. The hint is written after the version that it names.
func (c *ownCatalog) checkHint(io fullIO, t *table.Table) error {
	loaded, hintPath := versionsIn([]string{path.Base(t.MetadataLocation())}), c.hintPath(t.Identifier())
	hint, _ := io.ReadFile(hintPath) // a table needs none
	hinted, _ := strconv.Atoi(strings.TrimSpace(string(hint)))
	if len(loaded) == 0 || hinted <= loaded[0] {
		return nil
	}
	newest := c.versionPath(t.Identifier(), hinted)
	there, err := exists(io, newest)
	if there || err != nil {
		return err
	}
	c.expireSurvey()
	return fmt.Errorf("%s is missing, although %s names it: copy the lake again, or remove the hint to accept version %d", newest, hintPath, loaded[0])
}

// expireSurvey lets the next reader of a copy see at once if that has been completed.
func (c *ownCatalog) expireSurvey() {
	if s := c.recent.Load(); s != nil {
		expired := *s
		expired.made = time.Time{}
		c.recent.CompareAndSwap(s, &expired)
	}
}
