package desk

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/output"
)

// Account returns the command that opens, funds and shows accounts.
func (d *Desk) Account() *cobra.Command {
	return group("account", "Open, fund and show accounts", d.open(), d.show(),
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
	var participant, deposit string
	cmd := &cobra.Command{Use: "open ACCOUNT...", Short: "Open accounts; one that exists is an error, and gets no deposit", Args: cobra.MinimumNArgs(1)}
	cmd.Flags().StringVar(&participant, "participant", "", "`name` of their permanent owner (default: none)")
	cmd.Flags().StringVar(&deposit, "deposit", "", "`amount` to pay into each, such as 1000000.00")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return d.eachAccount(cmd, args, func(ctx context.Context, c pb.AccountsClient, account uint64) (*pb.AccountResponse, error) {
			answer, err := c.OpenAccount(ctx, &pb.OpenAccountRequest{Account: account, Participant: participant})
			if err != nil || deposit == "" {
				return answer, err
			}
			if answer, err = c.Deposit(ctx, &pb.CashRequest{Account: account, Money: deposit, Durable: true}); err != nil {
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
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return d.eachAccount(cmd, args[:1], func(ctx context.Context, c pb.AccountsClient, account uint64) (*pb.AccountResponse, error) {
			r.Account, r.Money = account, args[1]
			return method(c, ctx, r)
		})
	}
	return cmd
}

func (d *Desk) show() *cobra.Command {
	return &cobra.Command{
		Use: "show ACCOUNT...", Short: "Show the balances and positions of accounts", Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return d.eachAccount(cmd, args, func(ctx context.Context, c pb.AccountsClient, account uint64) (*pb.AccountResponse, error) {
				return c.Account(ctx, &pb.AccountRequest{Account: account, Current: true}, grpc.MaxCallRecvMsgSize(pb.AnswerBytesMax))
			})
		},
	}
}

func (s *session) printAccount(a *pb.AccountResponse) error {
	if s.json {
		return s.JSON(a)
	}
	s.Line("account %d: balance %s, margin %s, frozen %s, available %s", a.Account, a.BalanceDecimal, a.MarginDecimal, a.FrozenDecimal, a.AvailableDecimal)
	for _, asset := range a.Assets {
		s.Line("  %s: balance %s, free %s", asset.Asset, asset.Balance, asset.Free)
	}
	for _, p := range a.Positions {
		s.Line("  %s: %s long, %s short", p.Instrument, output.Count(p.LongToday+p.LongHistory), output.Count(p.ShortToday+p.ShortHistory))
	}
	return nil
}
