// Package desk has the commands account and order, which countinghouse and the kubectl plugin share.
package desk

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/output"
	"github.com/countinghouse/countinghouse/internal/program"
)

// Desk says how the commands reach an exchange. The pointers lead to the values of flags.
type Desk struct {
	Format  *output.Format
	Timeout *time.Duration // of each call
	// Dial connects with a certificate of the role, if the program can choose one.
	Dial func(context.Context, identity.Role) (*grpc.ClientConn, error)
}

// session is one command's connection and output.
type session struct {
	*output.Printer
	*grpc.ClientConn
	json    bool
	timeout time.Duration
}

// Invoke bounds a call, and gives its error an exit code.
func (s *session) Invoke(ctx context.Context, method string, in, out any, options ...grpc.CallOption) error {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	switch answer := status.Convert(s.ClientConn.Invoke(ctx, method, in, out, options...)); answer.Code() {
	case codes.OK:
		return nil
	case codes.InvalidArgument:
		return usage("%s", answer.Message())
	case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled, codes.Unknown:
		if method == pb.Accounts_Account_FullMethodName {
			return program.Exit(program.ExitUnavailable, errors.New(answer.Message()))
		}
		return uncertain(answer.Message())
	default:
		return program.Exit(program.ExitFailed, errors.New(answer.Message()))
	}
}

func (d *Desk) run(cmd *cobra.Command, as identity.Role, do func(context.Context, *session) error) error {
	ctx, cancel := context.WithCancel(cmd.Context())
	defer cancel()
	conn, err := d.Dial(ctx, as)
	if err != nil {
		return err
	}
	defer conn.Close()
	return do(ctx, &session{output.New(*d.Format, cmd.OutOrStdout(), cmd.ErrOrStderr()), conn, *d.Format == output.JSON, *d.Timeout})
}

func group(name, short string, commands ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{Use: name, Short: short, Args: program.FlagsOnly, RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() }}
	cmd.AddCommand(commands...)
	return cmd
}

func usage(format string, args ...any) error {
	return program.Exit(program.ExitUsage, fmt.Errorf(format, args...))
}

func uncertain(why string) error {
	return program.Exit(program.ExitUnavailable, fmt.Errorf("%s; a change may have been made: look at the account before you repeat it", why))
}

// number parses a positive argument that fits into bits.
func number(name, text string, bits int) (uint64, error) {
	n, err := strconv.ParseUint(text, 10, bits)
	if err != nil || n == 0 {
		return 0, usage("%s: %q: use a whole number above 0", name, text)
	}
	return n, nil
}
