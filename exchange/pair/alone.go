package pair

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/succession/pairhost"
	"github.com/countinghouse/countinghouse/recorder/succession/pairing"
)

// pairedPath names an empty file. It is there from an exchange's start in a pair until it has started alone.
func pairedPath(outboxDir string) string { return filepath.Clean(outboxDir) + ".paired" }

func wasPaired(outboxDir string) (bool, error) {
	_, err := os.Stat(pairedPath(outboxDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, fmt.Errorf("cannot tell whether this exchange last ran in a pair: %w", err)
	}
	return err == nil, nil
}

// NotePaired tells a later OpenAlone that a partner may have taken over from this exchange.
func NotePaired(outboxDir string) error {
	isNoted, err := wasPaired(outboxDir)
	if err != nil || isNoted {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(pairedPath(outboxDir)), 0o750); err != nil {
		return err
	}
	return atomicfile.Write(pairedPath(outboxDir), nil)
}

// OpenAlone starts an exchange without a partner, from the standby of a replica unless that is nil. If the exchange last ran
// in a pair, this one start still follows the pair's rules. After it, a later writer is a stranger.
func OpenAlone(ctx context.Context, c exchange.Config, warm *exchange.Standby) (x *exchange.Exchange, err error) {
	hadPartner, err := wasPaired(c.OutboxDir)
	switch {
	case warm != nil:
		x, err = warm.TakeOver(ctx, c)
	case err != nil:
		return nil, err
	case hadPartner:
		x, err = openAfterPair(ctx, c)
	default:
		return exchange.Open(ctx, c)
	}
	if err != nil {
		return nil, err
	}
	if err := os.RemoveAll(pairedPath(c.OutboxDir)); err != nil {
		_, closeErr := x.Close()
		return nil, errors.Join(err, closeErr)
	}
	return x, nil
}

// openAfterPair continues from storage if the partner has taken over, and otherwise from the outbox.
func openAfterPair(ctx context.Context, c exchange.Config) (*exchange.Exchange, error) {
	if err := checkPartnerDelivered(ctx, c.Config); err != nil {
		return nil, err
	}
	x, refusal := exchange.Open(ctx, c)
	mayBeOutdated := errors.Is(refusal, recorder.ErrDiverged) && !errors.Is(refusal, lineage.ErrForeign)
	if !mayBeOutdated || pairhost.CheckMovable(c.OutboxDir) != nil {
		return x, refusal
	}
	isOutdated, err := recorder.Succeeded(ctx, c.Config)
	if err != nil || !isOutdated {
		return nil, errors.Join(refusal, err)
	}
	c.Log.Warn("the former partner has taken over since, so this exchange continues from the shards")
	lost, err := recorder.Retire(ctx, c.Config)
	pairing.LogLoss(c.Log, lost)
	if err != nil {
		return nil, err
	}
	c.Init = false // it was meant for the first start
	return exchange.Open(ctx, c)
}

// checkPartnerDelivered fails if storage is silent, or lacks records that the partner has answered.
func checkPartnerDelivered(ctx context.Context, c recorder.Config) error {
	if c.AcceptLoss {
		return nil
	}
	end, err := recorder.ReadJournalEnd(ctx, c)
	if err != nil {
		return fmt.Errorf("only the shards know whether the former partner has taken over; if you know that it has not, remove %s: %w", pairedPath(c.OutboxDir), err)
	}
	own, err := recorder.LastIncarnation(c)
	if err != nil {
		return err
	}
	if wroteLast := own > 0 && end.Writer <= own; wroteLast {
		return nil
	}
	owed, err := pairhost.Files(func() *recorder.Config { return &c }).ReadOwed()
	if err != nil {
		return err
	}
	if owed.IsMissingFrom(end) || end.Overdue > end.Stored {
		return fmt.Errorf("%w: run both as a pair until it has delivered them (on Kubernetes, set exchange.standby=true), or give them up with --accept-loss", pairing.ErrOwed)
	}
	return nil
}
