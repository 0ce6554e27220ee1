package desk

import (
	"bufio"
	"context"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/cli/output"
)

// storageTimeout is the default timeout of the commands for which the exchange reads stored trades.
const storageTimeout = 2 * time.Minute

const nothingChanged = "nothing was changed"

// consent has the flags of a command that cannot be undone.
type consent struct {
	yes, dryRun bool
	input       func() io.Reader
}

func bindConsent(cmd *cobra.Command) *consent {
	c := &consent{input: cmd.InOrStdin}
	cmd.Flags().BoolVarP(&c.yes, "yes", "y", false, "do not ask for confirmation")
	cmd.Flags().BoolVar(&c.dryRun, "dry-run", false, "only show what would happen")
	cmd.Long += "\nWithout --timeout, each call may take " + storageTimeout.String() + ", because the exchange reads stored trades."
	return c
}

func (c *consent) asks() bool { return !c.yes && !c.dryRun }

// runFinal is run for a command that needs consent.
func (d *Desk) runFinal(cmd *cobra.Command, c *consent, do func(context.Context, *session) error) error {
	if c.asks() && *d.Format == output.JSON {
		return usage("-o json cannot ask for confirmation: add --yes or --dry-run")
	}
	return d.run(cmd, identity.Operator, func(ctx context.Context, s *session) error {
		if !cmd.Flags().Changed("timeout") {
			s.timeout = storageTimeout
		}
		return do(ctx, s)
	})
}

// confirm returns an error unless the user agrees to an act.
func (c *consent) confirm(ctx context.Context, s *session, act string) error {
	if c.yes {
		return nil
	}
	s.Note("%s? This cannot be undone. Type yes to go on:", act)
	answer, err := interruptible(ctx, func() (string, error) {
		lines := bufio.NewScanner(c.input())
		lines.Scan()
		return lines.Text(), lines.Err()
	})
	if err == nil && !strings.EqualFold(strings.TrimSpace(answer), "yes") {
		return usage("%s: type yes to confirm, or add --yes", nothingChanged)
	}
	return err
}

// interruptible waits for a read of standard input until ctx is done. The read itself ends only with the process.
func interruptible[T any](ctx context.Context, read func() (T, error)) (T, error) {
	var value, none T
	done := make(chan error, 1)
	go func() {
		var err error
		value, err = read()
		done <- err
	}()
	select {
	case err := <-done:
		return value, err
	case <-ctx.Done():
		return none, ctx.Err()
	}
}
