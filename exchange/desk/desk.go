// Package desk has the commands that run a market, which countinghouse and the kubectl plugin share.
package desk

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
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
	json     bool
	timeout  time.Duration
	ifUnsure string // what the user should do if a change may have been made, or may be lost
}

// readOnly marks a call that changes nothing.
type readOnly struct{ grpc.EmptyCallOption }

// Invoke bounds a call, and gives its error an exit code.
func (s *session) Invoke(ctx context.Context, method string, in, out any, options ...grpc.CallOption) error {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	switch answer := status.Convert(s.ClientConn.Invoke(ctx, method, in, out, options...)); answer.Code() {
	case codes.OK:
		return nil
	case codes.InvalidArgument:
		if strings.Contains(answer.Message(), "not durable yet") { // a repeated settlement
			return program.Exit(program.ExitUnavailable, errors.New(answer.Message()))
		}
		return usage("%s", strings.Replace(answer.Message(), "set unusual", "add --unusual", 1))
	case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled, codes.Unknown:
		if slices.Contains(options, grpc.CallOption(readOnly{})) || strings.Contains(answer.Message(), pb.ReplicaRefusal) {
			return program.Exit(program.ExitUnavailable, errors.New(answer.Message()))
		}
		return s.uncertain(answer.Message())
	case codes.Unimplemented:
		return fmt.Errorf("%s: check the address, or upgrade the exchange", answer.Message())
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
	return do(ctx, &session{
		Printer: output.New(*d.Format, cmd.OutOrStdout(), cmd.ErrOrStderr()), ClientConn: conn,
		json: *d.Format == output.JSON, timeout: *d.Timeout, ifUnsure: "look at the account before you repeat it",
	})
}

// BindReason adds the flag --reason.
func BindReason(fs *pflag.FlagSet, reason *string) {
	fs.StringVar(reason, "reason", "", "`text` that says why, up to 256 bytes; it is recorded with the name in your certificate")
}

const notDurableYet = "not durable yet: this is in force, but storage is slow, and it would be lost with the exchange's machine"

// result prints an answer as JSON, or else text. It returns an error if the change is not durable.
func (s *session) result(answer any, notDurable bool, text string) error {
	if !s.json {
		s.Line("%s", text)
	} else if err := s.JSON(answer); err != nil {
		return err
	}
	if notDurable {
		return program.Exit(program.ExitUnavailable, fmt.Errorf("%s; when storage is back, %s", notDurableYet, s.ifUnsure))
	}
	return nil
}

func group(name, short string, commands ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{Use: name, Short: short, Args: program.FlagsOnly, RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() }}
	cmd.AddCommand(commands...)
	return cmd
}

func usage(format string, args ...any) error {
	return program.Exit(program.ExitUsage, fmt.Errorf(format, args...))
}

func (s *session) uncertain(why string) error {
	return program.Exit(program.ExitUnavailable, fmt.Errorf("%s; a change may have been made: %s", why, s.ifUnsure))
}

// number parses a positive argument that fits into bits.
func number(name, text string, bits int) (uint64, error) {
	n, err := strconv.ParseUint(text, 10, bits)
	if err != nil || n == 0 {
		return 0, usage("%s: %q: use a whole number above 0", name, text)
	}
	return n, nil
}
