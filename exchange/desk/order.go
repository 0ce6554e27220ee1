package desk

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/cli/program"
)

// sender has the flags that say who sends a request, and for which account.
type sender struct {
	account uint64
	forced  bool
	reason  string
}

// Order returns the command that sends and cancels orders.
func (d *Desk) Order() *cobra.Command {
	by := new(sender)
	cmd := group("order", "Send or cancel an order, and wait until that is durable",
		d.submit("buy", pb.Side_SIDE_BUY, by), d.submit("sell", pb.Side_SIDE_SELL, by), d.cancel(by))
	cmd.PersistentFlags().Uint64Var(&by.account, "account", 0, "`number` of the account (required)")
	cmd.PersistentFlags().BoolVar(&by.forced, "forced", false, "act as an operator: close a position whatever its owner has restricted, or cancel any order")
	BindReason(cmd.PersistentFlags(), &by.reason)
	return cmd
}

func (d *Desk) submit(name string, side pb.Side, by *sender) *cobra.Command {
	r := &pb.SubmitRequest{Side: side, Durable: true}
	var offset string
	cmd := &cobra.Command{Use: name + " LOTS INSTRUMENT", Short: "Send a limit order to " + name + ", good for the day", Args: cobra.ExactArgs(2)}
	cmd.Flags().StringVar(&r.Price, "price", "", "the limit, a `decimal` such as 3921.4 (required)")
	cmd.Flags().StringVar(&offset, "offset", "net", "open, close, close-today, close-any, reduce (reduce-only), or net, which closes what it can and opens the rest; --forced makes close-any the default")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		lots, err := number("LOTS", args[0], 63)
		r.Account, r.Volume, r.Instrument = by.account, int64(lots), args[1]
		r.Forced, r.Reason = by.forced, by.reason
		if by.forced && !cmd.Flags().Changed("offset") {
			offset = "close-any"
		}
		r.Offset = pb.Offset(pb.Offset_value["OFFSET_"+strings.ToUpper(strings.ReplaceAll(offset, "-", "_"))])
		switch {
		case err != nil:
			return err
		case r.Price == "":
			return usage("--price: is required")
		case r.Offset == pb.Offset_OFFSET_UNSPECIFIED:
			return usage("--offset: %q: use open, close, close-today, close-any, reduce or net", offset)
		}
		return d.send(cmd, by, func(ctx context.Context, c pb.OrderEntryClient) (*pb.OrderResponse, error) { return c.Submit(ctx, r) })
	}
	return cmd
}

func (d *Desk) cancel(by *sender) *cobra.Command {
	return &cobra.Command{
		Use: "cancel ORDER INSTRUMENT", Short: "Cancel an order", Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := number("ORDER", args[0], 64)
			if err != nil {
				return err
			}
			return d.send(cmd, by, func(ctx context.Context, c pb.OrderEntryClient) (*pb.OrderResponse, error) {
				return c.Cancel(ctx, &pb.CancelRequest{Account: by.account, OrderId: id, Instrument: args[1], Durable: true, Forced: by.forced, Reason: by.reason})
			})
		},
	}
}

// send makes a request and prints its answer. One that is rejected or not durable is an error.
func (d *Desk) send(cmd *cobra.Command, by *sender, call func(context.Context, pb.OrderEntryClient) (*pb.OrderResponse, error)) error {
	role := identity.Trader
	switch {
	case by.account == 0:
		return usage("--account: is required")
	case by.forced:
		role = identity.Operator
	case by.reason != "":
		return usage("--reason: only an operator's is recorded: add --forced, or leave it out")
	}
	return d.run(cmd, role, func(ctx context.Context, s *session) error {
		r, err := call(ctx, pb.NewOrderEntryClient(s))
		if err == nil && s.json {
			err = s.JSON(r)
		}
		switch {
		case err != nil:
			return err
		case r.RejectReason != "" && r.RejectReason != "uncertain":
			return program.Exit(program.ExitFailed, fmt.Errorf("rejected as %s: %s", r.RejectReason, r.Message))
		case !r.Durable:
			return s.uncertain(r.Message)
		case !s.json:
			s.Line("order %d: %s; stored as record %d", r.OrderId, outcome(r), r.GlobalSeq)
		}
		return nil
	})
}

func outcome(r *pb.OrderResponse) string {
	text := strings.ToLower(strings.TrimPrefix(r.State.String(), "ORDER_STATE_"))
	if r.AveragePrice != "" {
		text += fmt.Sprintf(", traded %d at %s, fees %s", r.Filled, r.AveragePrice, r.FeesDecimal)
	}
	return text
}
