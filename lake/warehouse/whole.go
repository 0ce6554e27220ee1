package warehouse

import (
	"context"
	"errors"
	"fmt"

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
	loader, _ := catalogOf(last) // only that of a copy matters
	if copied, isCopy := loader.(surveyCatalog); isCopy && copied.Torn != nil {
		c.recent.CompareAndSwap(copied.Survey, nil) // the next reader sees at once if the copy was completed
		return fmt.Errorf(`the copy is torn: %w: copy it again, or give up the records after number %d with "countinghouse lake adopt --allow-torn"`,
			copied.Torn, copied.Through)
	}
	return nil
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
