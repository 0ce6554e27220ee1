package desk

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/recorder/recorderpb"
)

// Account returns the command that opens, funds, adjusts and shows accounts.
func (d *Desk) Account() *cobra.Command {
	return group("account", "Open, fund, adjust and show accounts", d.open(), d.adjust(), d.show(),
		d.cash("deposit", "Pay an amount into an account, and wait until that is durable", pb.AccountsClient.Deposit),
		d.cash("withdraw", "Take an amount out of an account, and wait until that is durable", pb.AccountsClient.Withdraw))
}

// eachAccount makes a request for one account after the other, and prints each answer. It stops at the first error.
func (d *Desk) eachAccount(cmd *cobra.Command, args []string, do func(context.Context, pb.AccountsClient, uint64) (*pb.AccountResponse, error)) (err error) {
	accounts := make([]uint64, len(args))
	for i := range args {
		if accounts[i], err = number("ACCOUNT", args[i], 64); err != nil {
			return err
		}
	}
	return d.run(cmd, identity.Operator, func(ctx context.Context, s *session) error {
		for _, account := range accounts {
			answer, err := do(ctx, pb.NewAccountsClient(s), account)
			if err == nil {
				err = s.printAccount(answer)
			}
			if err != nil {
				return fmt.Errorf("account %d: %w", account, err)
			}
		}
		return nil
	})
}

func (d *Desk) open() *cobra.Command {
	var participant, deposit, reason string
	cmd := &cobra.Command{Use: "open ACCOUNT...", Short: "Open accounts; one that exists is an error, and gets no deposit", Args: cobra.MinimumNArgs(1)}
	cmd.Flags().StringVar(&participant, "participant", "", "`name` of their permanent owner (default: none)")
	cmd.Flags().StringVar(&deposit, "deposit", "", "`amount` to pay into each, such as 1000000.00")
	BindReason(cmd.Flags(), &reason)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return d.eachAccount(cmd, args, func(ctx context.Context, c pb.AccountsClient, account uint64) (*pb.AccountResponse, error) {
			answer, err := c.OpenAccount(ctx, &pb.OpenAccountRequest{Account: account, Participant: participant, Reason: reason})
			if err != nil || deposit == "" {
				return answer, err
			}
			if answer, err = c.Deposit(ctx, &pb.CashRequest{Account: account, Money: deposit, Durable: true, Reason: reason}); err != nil {
				return nil, fmt.Errorf("it is open now, but --deposit: %w", err)
			}
			return answer, nil
		})
	}
	return cmd
}

type cashMethod func(pb.AccountsClient, context.Context, *pb.CashRequest, ...grpc.CallOption) (*pb.AccountResponse, error)

func (d *Desk) cash(name, short string, method cashMethod) *cobra.Command {
	r := &pb.CashRequest{Durable: true}
	cmd := &cobra.Command{Use: name + " ACCOUNT AMOUNT", Short: short, Args: cobra.ExactArgs(2)}
	cmd.Flags().StringVar(&r.Asset, "asset", "", "`name` of the asset, such as BTC (default: the currency)")
	cmd.Flags().Uint64Var(&r.Reference, "reference", 0, "`number` with which a repeated command moves the amount only once")
	BindReason(cmd.Flags(), &r.Reason)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return d.eachAccount(cmd, args[:1], func(ctx context.Context, c pb.AccountsClient, account uint64) (*pb.AccountResponse, error) {
			r.Account, r.Money = account, args[1]
			return method(c, ctx, r)
		})
	}
	return cmd
}

func (d *Desk) adjust() *cobra.Command {
	r := new(pb.AdjustCashRequest)
	cmd := &cobra.Command{Use: "adjust ACCOUNT --amount AMOUNT", Short: "Correct a balance, without a deposit or withdrawal", Args: cobra.ExactArgs(1)}
	fs := cmd.Flags()
	fs.StringVar(&r.Money, "amount", "", "`decimal` to add to the balance, such as 250.00 or -250.00 (required)")
	fs.Uint64Var(&r.Counterparty, "counterparty", 0, "`account` that gets the opposite amount (default: the venue pays or keeps it)")
	fs.Uint64Var(&r.TradeId, "trade", 0, "`id` of the trade that this corrects, for the record")
	fs.StringVar(&r.Asset, "asset", "", "`name` of the asset, such as BTC (default: the currency)")
	fs.Uint64Var(&r.Reference, "reference", 0, "`number` with which a repeated command moves the amount only once")
	BindReason(fs, &r.Reason)
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if r.Account, err = number("ACCOUNT", args[0], 64); err != nil {
			return err
		}
		if r.Money == "" {
			return usage("--amount: is required")
		}
		return d.run(cmd, identity.Operator, func(ctx context.Context, s *session) error {
			answer, err := pb.NewOperationsClient(s).AdjustCash(ctx, r)
			if err != nil {
				return err
			}
			return s.result(answer, answer.NotDurable, describe(answer.Account))
		})
	}
	return cmd
}

func (d *Desk) show() *cobra.Command {
	return &cobra.Command{
		Use: "show ACCOUNT...", Short: "Show the balances and positions of accounts", Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return d.eachAccount(cmd, args, func(ctx context.Context, c pb.AccountsClient, account uint64) (*pb.AccountResponse, error) {
				options := []grpc.CallOption{readOnly{}, grpc.MaxCallRecvMsgSize(pb.AnswerBytesMax)}
				a, err := c.Account(ctx, &pb.AccountRequest{Account: account, Current: true}, options...)
				if err == nil || !strings.Contains(err.Error(), recorderpb.ReplicaRefusal) {
					return a, err
				}
				fmt.Fprintf(cmd.ErrOrStderr(), "account %d: this site is a replica, and may be behind\n", account)
				return c.Account(ctx, &pb.AccountRequest{Account: account}, options...)
			})
		},
	}
}

func (s *session) printAccount(a *pb.AccountResponse) error {
	if a.NotDurable {
		s.Note("account %d: %s", a.Account, notDurableYet)
	}
	return s.result(a, false, describe(a))
}

func describe(a *pb.AccountResponse) string {
	var b strings.Builder
	fmt.Fprintf(&b, "account %d: balance %s, margin %s, frozen %s, available %s", a.Account, a.BalanceDecimal, a.MarginDecimal, a.FrozenDecimal, a.AvailableDecimal)
	for _, asset := range a.Assets {
		fmt.Fprintf(&b, "\n  %s: balance %s, free %s", asset.Asset, asset.Balance, asset.Free)
	}
	for _, p := range a.Positions {
		fmt.Fprintf(&b, "\n  %s: %s long, %s short", p.Instrument, output.Count(p.LongToday+p.LongHistory), output.Count(p.ShortToday+p.ShortHistory))
	}
	return b.String()
}
