package backup

import (
	"context"
	"errors"
	"fmt"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/lake/internal/derive"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

// checkDerived computes the derived columns of a user's engine again, because no chain hash covers them. It counts the
// rows that are not finished.
func (r *report) checkDerived(ctx context.Context, l *warehouse.Lake, p *output.Printer) error {
	view := derive.View{Lake: l, FromNotes: true}
	defer view.Close()
	foreign, err := view.Refresh(ctx)
	if err != nil || !foreign {
		return err
	}
	for _, t := range tables.All {
		checked := 0
		for f, err := range view.Files(ctx, t) {
			if err != nil {
				return err
			}
			p.Progress("checking the derived columns of table %s: %d of %d files", t.Name, checked, view.Count(t))
			checked++
			if !view.IsFinished(&f) {
				r.Unfinished += f.Rows
			}
			err := view.Check(ctx, t, f)
			if errors.Is(err, tables.ErrDerived) {
				return fmt.Errorf("%w: no record is lost: \"exporter --once --lake LAKE\", without shards, mends the live lake", err)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}
