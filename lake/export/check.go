package export

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

const (
	// checkEvery is how often the exporter checks that the lake's files exist.
	checkEvery = 10 * time.Minute
	// damagesNamed bounds how many damaged files of a table a check names.
	damagesNamed = 10
)

// Check verifies the existence and size of each data file. The error names the damaged ones
// and wraps warehouse.ErrDamaged.
func (x *Exporter) Check(ctx context.Context) error {
	total, damaged := 0, error(nil)
	for _, t := range tables.All {
		var found []warehouse.Damage
		err := x.bounded(ctx, func(ctx context.Context) (err error) {
			found, err = x.Lake.Damaged(ctx, t)
			return err
		})
		if err != nil {
			return errors.Join(damaged, fmt.Errorf("look for the files of table %s: %w", t.Name, err))
		}
		total += len(found)
		for i, d := range found {
			if i == damagesNamed {
				damaged = errors.Join(damaged, fmt.Errorf("%d more files of table %s are damaged", len(found)-i, t.Name))
				break
			}
			damaged = errors.Join(damaged, d)
		}
	}
	x.metrics.damaged.Set(float64(total))
	x.damaged.Store(int64(total))
	if damaged != nil {
		damaged = fmt.Errorf("%w:\n%w", warehouse.ErrDamaged, damaged)
	}
	return damaged
}
