package backup

// This file finds how much of a damaged or torn lake can be kept, and says how.

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/readback"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// verified is the newest whole state of a lake, and its verification.
type verified struct {
	*warehouse.Survey
	report *report
}

// verifyWhole verifies the newest state that lacks no file. A recent data file with other bytes counts as lacking.
func verifyWhole(ctx context.Context, p *output.Printer, lake *warehouse.Lake, c *client.Client) (v verified, err error) {
	var damaged []warehouse.Damage
	for {
		p.Progress("looking for the files of the tables")
		s, surveyErr := lake.Survey(ctx, damaged...)
		if surveyErr != nil {
			return v, surveyErr
		}
		if len(damaged) > 0 && s.Torn == nil { // no earlier state does without the file
			return v, err
		}
		v.Survey = s
		v.report, err = verify(ctx, s.Lake(), c, func(done, all uint64) {
			p.Progress("%s of %s records are verified", output.Count(done), output.Count(all))
		})
		d, is := errors.AsType[warehouse.Damage](err)
		if !is || slices.Contains(damaged, d) {
			return v, err
		}
		damaged = append(damaged, d)
	}
}

// verifyMended is verifyWhole, after the lake has mended what it can by itself.
func verifyMended(ctx context.Context, p *output.Printer, lake *warehouse.Lake, c *client.Client, log *slog.Logger) (verified, error) {
	v, err := verifyWhole(ctx, p, lake, c)
	isTorn := v.Survey != nil && v.Torn != nil
	if !isTorn && !isDamage(err) {
		return v, err
	}
	p.Progress("mending what the lake can mend by itself")
	unmended := salvage(ctx, lake, nil, log)
	canMend, err := lake.CanMend(ctx)
	if err != nil {
		return v, err
	}
	if canMend && unmended != nil {
		return v, fmt.Errorf("the lake can be mended, but that has failed: %w", unmended)
	}
	return verifyWhole(ctx, p, lake, c)
}

func isDamage(err error) bool {
	return errors.Is(warehouse.WithRemedy(err), warehouse.ErrDamaged) || errors.Is(err, warehouse.ErrIncomplete)
}

// salvage mends a lake or a copy. c may be nil.
func salvage(ctx context.Context, lake *warehouse.Lake, c *client.Client, log *slog.Logger) error {
	repairable, err := lake.Repairable(ctx)
	if err != nil {
		return err
	}
	return export.New(export.Config{Client: c, Lake: repairable, Log: log}).Salvage(ctx)
}

// refuseTorn says how to go on with a torn lake.
func refuseTorn(ctx context.Context, lake *warehouse.Lake, s *warehouse.Survey) error {
	torn := fmt.Errorf("%w: %w: it has all files up to record %d of %d", errTorn, s.Torn, s.Through, s.Claimed)
	remedy := "Copy"
	canMend, err := lake.CanMend(ctx)
	switch {
	case err != nil:
		return errors.Join(torn, err)
	case canMend:
		return fmt.Errorf("%w: it can mend itself: %s", torn, lake.Command("exporter --scrub --lake"))
	case !s.IsCopy:
		remedy = "If its shards exist, their exporter mends it. Otherwise copy"
	}
	return fmt.Errorf("%w. %s it again, or give up the later records with: %s", torn, remedy, lake.Command("countinghouse lake adopt --allow-torn --lake"))
}

// withLastResort adds to the error of a damaged data file how to get the records before it.
func withLastResort(err error, lake *warehouse.Lake) error {
	d, is := errors.AsType[*readback.DamagedError](err)
	if !is || d.Before == 0 {
		return err
	}
	restore := lake.Command(fmt.Sprintf("countinghouse restore --at %d --data-dir restored --from", d.Before))
	return fmt.Errorf("%w, or get the records before it with: %s", err, restore)
}
