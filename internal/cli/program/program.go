// Package program is what the project's commands have in common: exit codes, signals,
// logs, listeners and probes.
package program

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/internal/cli/output"
)

// The exit codes of all commands.
const (
	ExitOK          = 0
	ExitFailed      = 1 // the command found a problem, or could not continue
	ExitUsage       = 2 // a flag, an argument or a file that they name is wrong; nothing was started
	ExitUnavailable = 3 // a server could not be reached or is not ready
	ExitInterrupted = 130
)

// ErrUsage marks errors that end a command with ExitUsage.
var ErrUsage = errors.New("usage")

// ExitError is an error that decides the exit code.
type ExitError struct {
	Code int
	Err  error
}

func (e *ExitError) Error() string { return e.Err.Error() }

func (e *ExitError) Unwrap() error { return e.Err }

// Exit wraps err with an exit code; a nil err stays nil.
func Exit(code int, err error) error {
	if err == nil {
		return nil
	}
	return &ExitError{code, err}
}

// ExitCode returns the exit code for err, by default ExitFailed.
func ExitCode(err error) int {
	var e *ExitError
	switch {
	case err == nil:
		return ExitOK
	case errors.As(err, &e):
		return e.Code
	case errors.Is(err, ErrUsage):
		return ExitUsage
	}
	return ExitFailed
}

// StopSignals ask a program to stop in good order: SIGTERM, SIGINT and, unless it was started with nohup, SIGHUP.
var StopSignals = func() []os.Signal {
	if signal.Ignored(syscall.SIGHUP) {
		return []os.Signal{syscall.SIGTERM, syscall.SIGINT}
	}
	return []os.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP}
}()

// CatchBrokenPipe turns a write to a standard stream whose reader has gone into an error. By default it kills the process.
func CatchBrokenPipe() { signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) }

// Run runs a command line until it finishes, or until one of StopSignals cancels its context. It prints the error and
// returns the exit code.
func Run(ctx context.Context, root *cobra.Command, args []string, stdout, stderr io.Writer) int {
	ctx, stop := signal.NotifyContext(ctx, StopSignals...)
	defer stop()
	shareMemory()
	root.SetArgs(args)
	root.SetOut(stdout)
	root.SetErr(stderr)
	err := Execute(ctx, root)
	if err == nil {
		return ExitOK
	}
	fmt.Fprintf(stderr, "%s: %s\n", root.CommandPath(), output.Visible(err.Error()))
	code := ExitCode(err)
	if code == ExitUsage {
		fmt.Fprintf(stderr, "Run '%s --help' for help.\n", root.CommandPath())
	}
	return code
}

// Execute runs a command line, and returns an error for ExitCode. An error before the command's RunE starts is a usage
// error.
func Execute(ctx context.Context, root *cobra.Command) error {
	begun := false
	prepare(root, &begun)
	root.SilenceUsage, root.SilenceErrors = true, true
	err := root.ExecuteContext(ctx)
	switch {
	case err != nil && ctx.Err() != nil && (errors.Is(err, context.Canceled) || status.Code(err) == codes.Canceled):
		return Exit(ExitInterrupted, errors.New("interrupted"))
	case !begun:
		return Exit(ExitUsage, err)
	}
	return err
}

// prepare makes the numbers in all flags decimal, lets each source be named once, and has begun set when a command starts its work.
func prepare(cmd *cobra.Command, begun *bool) {
	Decimal(cmd.Flags())
	Decimal(cmd.PersistentFlags())
	Once(cmd.Flags(), sourceFlags...)
	Once(cmd.PersistentFlags(), sourceFlags...)
	if work := cmd.RunE; work != nil {
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			*begun = true
			return work(cmd, args)
		}
	}
	for _, sub := range cmd.Commands() {
		prepare(sub, begun)
	}
}

// FlagsOnly refuses the arguments of a command that takes flags only.
func FlagsOnly(_ *cobra.Command, args []string) error {
	if len(args) > 0 {
		return fmt.Errorf("%w: %q: the command takes flags only", ErrUsage, args[0])
	}
	return nil
}

// FlagError turns a library's error about its configuration into a usage error that names flags instead of Go fields.
// names are pairs of a field and its flag. A field is recognized by the colon after it.
func FlagError(err error, names ...string) error {
	labels := make([]string, len(names))
	for i, name := range names {
		labels[i] = name + ":"
	}
	return fmt.Errorf("%w: %s", ErrUsage, strings.NewReplacer(labels...).Replace(err.Error()))
}
