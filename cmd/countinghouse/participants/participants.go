// Package participants implements the commands that stop, resume and limit participants.
package participants

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/exchange/connect"
	"github.com/countinghouse/countinghouse/exchange/desk"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
)

// command has the flags that all commands take.
type command struct {
	format  *output.Format
	tlsDir  string
	reason  string
	timeout time.Duration
}

// Command returns the participant command. format selects its output. Its errors carry exit
// codes.
func Command(format *output.Format) *cobra.Command {
	c := &command{format: format}
	cmd := &cobra.Command{
		Use: "participant", Short: "Stop a participant or an account, and limit what a participant may send",
		Args: program.FlagsOnly, RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.PersistentFlags().StringVar(&c.tlsDir, "tls-dir", "", "`directory` with tls.crt, tls.key and ca.crt of an operator, or of the participant")
	cmd.PersistentFlags().DurationVar(&c.timeout, "timeout", 10*time.Second, "give up after this `time`")
	for _, act := range []*cobra.Command{c.stop(), c.resume(), c.limit()} {
		desk.BindReason(act.Flags(), &c.reason)
		cmd.AddCommand(act)
	}
	cmd.AddCommand(c.list())
	return cmd
}

func (c *command) stop() *cobra.Command {
	closing := false
	cmd := &cobra.Command{
		Use:   "stop ADDRESS PARTICIPANT|ACCOUNT",
		Short: "Cancel all orders of a participant or an account, and take no more",
		Long: "Cancel all orders of a participant or an account, and take no more, until it is resumed.\n\n" +
			"ADDRESS is the host:port of either exchange. If a number names both, write participant:7 or account:7.\n" +
			"What an operator has stopped, only an operator can resume.",
		Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			if closing {
				return c.set(cmd, args, pb.Trading_TRADING_CLOSING_ONLY)
			}
			return c.set(cmd, args, pb.Trading_TRADING_STOPPED)
		},
	}
	cmd.Flags().BoolVar(&closing, "allow-closing", false, "leave orders that close positions, and take more of them")
	return cmd
}

func (c *command) resume() *cobra.Command {
	return &cobra.Command{
		Use: "resume ADDRESS PARTICIPANT|ACCOUNT", Short: "Take orders again from a participant or an account that was stopped", Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error { return c.set(cmd, args, pb.Trading_TRADING_ALLOWED) },
	}
}

// call calls the exchange at an address.
func (c *command) call(cmd *cobra.Command, address string, do func(context.Context, *grpc.ClientConn) error) error {
	var source *identity.Source
	if c.tlsDir != "" {
		var err error
		if source, err = identity.Open(c.tlsDir, identity.Options{}); err != nil {
			return program.Exit(program.ExitUsage, fmt.Errorf("--tls-dir: %w", err))
		}
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), c.timeout)
	defer cancel()
	conn, err := connect.Dial(ctx, strings.Split(address, ","), source)
	if err != nil {
		return program.Exit(program.ExitUsage, err)
	}
	defer conn.Close()
	err = do(ctx, conn)
	switch status.Code(err) {
	case codes.Unavailable, codes.DeadlineExceeded:
		return program.Exit(program.ExitUnavailable, err)
	}
	return program.Exit(program.ExitCode(err), err)
}

// subject reads a participant's name or an account's number. A name may consist of digits, so it asks the exchange what a
// bare number stands for.
func subject(ctx context.Context, conn grpc.ClientConnInterface, word string) (participant string, account uint64, err error) {
	digits, marked := strings.CutPrefix(word, "account:")
	account, err = strconv.ParseUint(digits, 10, 64)
	switch number := err == nil && account > 0; {
	case marked && number:
		return "", account, nil
	case marked:
		return "", 0, fmt.Errorf("%w: %q: an account is a whole number above 0", program.ErrUsage, word)
	case !number:
		return strings.TrimPrefix(word, "participant:"), 0, nil
	}
	both := fmt.Sprintf("%s could be the participant %[1]s or the account %d: write participant:%[1]s or account:%[2]d", word, account)
	known, err := pb.NewParticipantsClient(conn).Restrictions(ctx, &pb.RestrictionsRequest{Participant: word, All: true})
	if err != nil {
		return "", 0, fmt.Errorf("%s; the exchange did not say which: %w", both, err)
	}
	if !slices.ContainsFunc(known.Restrictions, func(r *pb.Restriction) bool { return r.Participant == word }) {
		return "", account, nil
	}
	if _, err = pb.NewAccountsClient(conn).Account(ctx, &pb.AccountRequest{Account: account, Current: true, Limit: 1}); status.Code(err) == codes.NotFound {
		return word, 0, nil
	}
	return "", 0, fmt.Errorf("%w: %s", program.ErrUsage, both)
}

func (c *command) set(cmd *cobra.Command, args []string, trading pb.Trading) error {
	r := &pb.SetTradingRequest{Trading: trading, Reason: c.reason}
	return c.call(cmd, args[0], func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		if r.Participant, r.Account, err = subject(ctx, conn, args[1]); err != nil {
			return err
		}
		out, err := pb.NewParticipantsClient(conn).SetTrading(ctx, r)
		if err != nil {
			return err
		}
		return c.printRestriction(cmd, out, out.Restriction, out.Durable, fmt.Sprintf("; orders cancelled: %s", output.Count(out.Canceled)))
	})
}

// printRestriction prints the restrictions in force after a command.
func (c *command) printRestriction(cmd *cobra.Command, answer any, now *pb.Restriction, durable bool, more string) error {
	p := c.printer(cmd)
	if *c.format == output.JSON {
		return p.JSON(answer)
	}
	p.Line("%s: %s%s", name(now), words(now), more)
	if !durable {
		p.Line("%s storage is slow: this would be lost with the exchange's machine; repeat the command", p.Bad("not durable yet:"))
	}
	return nil
}

func (c *command) limit() *cobra.Command {
	var requests uint32
	var lots int64
	var value, margin string
	cmd := &cobra.Command{
		Use: "limit ADDRESS PARTICIPANT", Short: "Limit what a participant may send", Args: cobra.ExactArgs(2),
		Long: "Limit what a participant may send, in all its accounts.\n\nLimits that are not named stay as they are; 0 removes a limit.",
		RunE: func(cmd *cobra.Command, args []string) error {
			r := &pb.SetLimitsRequest{Participant: strings.TrimPrefix(args[1], "participant:"), Reason: c.reason}
			if cmd.Flags().Changed("requests") {
				r.Requests = &requests
			}
			if cmd.Flags().Changed("order-lots") {
				r.OrderLots = &lots
			}
			if cmd.Flags().Changed("order-value") {
				r.OrderValue = &value
			}
			if cmd.Flags().Changed("margin") {
				r.Margin = &margin
			}
			return c.call(cmd, args[0], func(ctx context.Context, conn *grpc.ClientConn) error {
				out, err := pb.NewParticipantsClient(conn).SetLimits(ctx, r)
				if err != nil {
					return err
				}
				return c.printRestriction(cmd, out, out.Restriction, out.Durable, "")
			})
		},
	}
	cmd.Flags().Uint32Var(&requests, "requests", 0, "orders and amends a `second`, as many cancels, and ten times as many queries")
	cmd.Flags().Int64Var(&lots, "order-lots", 0, "`lots` of one order")
	cmd.Flags().StringVar(&value, "order-value", "0", "notional value of one order, as an `amount` such as 1000000.00")
	cmd.Flags().StringVar(&margin, "margin", "0", "margin of all accounts together, as an `amount`")
	return cmd
}

func (c *command) list() *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use: "list ADDRESS [PARTICIPANT]", Short: "List who is stopped or limited, or everybody", Args: cobra.RangeArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			of := ""
			if len(args) > 1 {
				of = strings.TrimPrefix(args[1], "participant:")
			}
			return c.call(cmd, args[0], func(ctx context.Context, conn *grpc.ClientConn) error {
				out, err := pb.NewParticipantsClient(conn).Restrictions(ctx, &pb.RestrictionsRequest{Participant: of, All: all})
				if err != nil {
					return err
				}
				p := c.printer(cmd)
				if *c.format == output.JSON {
					return p.JSON(out)
				}
				rows := make([][]string, len(out.Restrictions))
				for i, r := range out.Restrictions {
					rows[i] = []string{name(r), words(r)}
					if r.Accounts > 0 {
						rows[i][0] += fmt.Sprintf(" (accounts: %s)", output.Count(r.Accounts))
					}
				}
				p.Table([]string{"who", "what is taken"}, rows)
				if out.More {
					p.Line("%s name a participant to see all that is set for it and its accounts", p.Bad("there are more:"))
				}
				return nil
			})
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "also list participants for whom nothing is set, and if one is named, its accounts")
	return cmd
}

func (c *command) printer(cmd *cobra.Command) *output.Printer {
	return output.New(*c.format, cmd.OutOrStdout(), cmd.ErrOrStderr())
}

func name(r *pb.Restriction) string {
	if r.Account != 0 {
		return fmt.Sprintf("account %d", r.Account)
	}
	return r.Participant
}

// words describes a restriction.
func words(r *pb.Restriction) string {
	by := "the operator"
	if r.Own > r.Operator {
		by = "the participant"
	}
	text := "all orders"
	switch max(r.Own, r.Operator) {
	case pb.Trading_TRADING_STOPPED:
		text = "stopped by " + by
	case pb.Trading_TRADING_CLOSING_ONLY:
		text = "closing orders only, by " + by
	}
	if r.Requests > 0 {
		text += fmt.Sprintf(", %s requests a second", output.Count(r.Requests))
	}
	if r.OrderLots > 0 {
		text += fmt.Sprintf(", up to %s lots an order", output.Count(r.OrderLots))
	}
	if r.OrderValue != "" {
		text += fmt.Sprintf(", an order worth up to %s", r.OrderValue)
	}
	if r.Margin != "" {
		text += fmt.Sprintf(", margins of up to %s", r.Margin)
	}
	return text
}
