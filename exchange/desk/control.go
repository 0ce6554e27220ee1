package desk

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
)

// Control returns the commands settle, halt, close-outs and bust.
func (d *Desk) Control() []*cobra.Command {
	return []*cobra.Command{d.settle(), d.halt(), d.closeOuts(), d.bust()}
}

func (d *Desk) halt() *cobra.Command {
	var all, resume bool
	var reason string
	cmd := &cobra.Command{Use: "halt (INSTRUMENT... | --all)", Short: "Halt or resume trading; orders stay, and can be cancelled"}
	cmd.Flags().BoolVar(&all, "all", false, "all instruments that have not expired")
	cmd.Flags().BoolVar(&resume, "resume", false, "end the halt")
	BindReason(cmd.Flags(), &reason)
	cmd.RunE = func(cmd *cobra.Command, names []string) error {
		if all == (len(names) > 0) {
			return usage("name instruments, or give --all")
		}
		if all {
			names = []string{"*"}
		}
		return d.run(cmd, identity.Operator, func(ctx context.Context, s *session) (failed error) {
			s.ifUnsure = "repeat the command"
			for _, name := range names { // one mistyped name must not leave the others trading
				failed = errors.Join(failed, s.halt(ctx, &pb.HaltRequest{Instrument: name, Halt: !resume, Reason: reason}))
			}
			return failed
		})
	}
	return cmd
}

func (s *session) halt(ctx context.Context, r *pb.HaltRequest) error {
	name, state := r.Instrument, "resumed"
	if name == "*" {
		name = "all instruments"
	}
	if r.Halt {
		state = "halted"
	}
	answer, err := pb.NewControlClient(s).Halt(ctx, r)
	if err == nil {
		err = s.result(map[string]any{"instrument": r.Instrument, "halted": r.Halt, "not_durable": answer.NotDurable}, answer.NotDurable, name+": "+state)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

func (d *Desk) closeOuts() *cobra.Command {
	return &cobra.Command{
		Use: "close-outs", Short: "List the accounts whose available funds are below zero", Args: program.FlagsOnly,
		Long: "List the accounts whose available funds are below zero, at the last prices.\n\n" +
			"\"account show\" prints their positions. \"order sell --forced\" and \"order buy --forced\" close them.",
		RunE: func(cmd *cobra.Command, _ []string) error { return d.run(cmd, identity.Operator, listCloseOuts) },
	}
}

func listCloseOuts(ctx context.Context, s *session) error {
	all := []*pb.CloseOut{}
	for r := new(pb.CloseOutsRequest); ; r.AfterAccount = all[len(all)-1].Account {
		page, err := pb.NewAccountsClient(s).CloseOuts(ctx, r, readOnly{})
		if err != nil {
			return err
		}
		if all = append(all, page.Accounts...); !page.More || len(page.Accounts) == 0 {
			break
		}
	}
	if !s.json && len(all) > 0 {
		s.printCloseOuts(all)
	}
	return s.result(map[string]any{"accounts": all}, false, "accounts to close out: "+output.Count(len(all)))
}

func (d *Desk) bust() *cobra.Command {
	r := new(pb.BustRequest)
	cmd := &cobra.Command{
		Use: "bust TRADE INSTRUMENT", Short: "Show a trade, and undo it", Args: cobra.ExactArgs(2),
		Long: "Show a trade, and undo it: both accounts get back their lots, profit and fees. No order comes back.\n\n" +
			"TRADE is the trade's id. For a trade that is settled already, use \"account adjust\".",
	}
	BindReason(cmd.Flags(), &r.Reason)
	cmd.Flags().StringVar(&r.LastPrice, "last-price", "", "`price` of the last trade that stands without this one; needed only if that trade is trimmed")
	c := bindConsent(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		r.Instrument = args[1]
		if r.TradeId, err = number("TRADE", args[0], 64); err != nil {
			return err
		}
		return d.runFinal(cmd, c, func(ctx context.Context, s *session) error { return s.bust(ctx, r, c) })
	}
	return cmd
}

func (s *session) bust(ctx context.Context, r *pb.BustRequest, c *consent) error {
	r.DryRun = true
	answer, err := pb.NewOperationsClient(s).Bust(ctx, r, readOnly{})
	if err != nil {
		return err
	}
	if t := answer.Trade; !s.json {
		buyer, seller := t.GetMakerAccount(), t.GetTakerAccount()
		if t.GetTakerSide() == pb.Side_SIDE_BUY {
			buyer, seller = seller, buyer
		}
		s.Line("trade %d: account %d bought %s %s at %s from account %d", r.TradeId, buyer, output.Count(t.GetVolume()), r.Instrument, t.GetPriceDecimal(), seller)
	}
	text := nothingChanged
	if !c.dryRun {
		c.yes = c.yes || answer.AlreadyBusted // the call then only waits until the bust is durable
		if err := c.confirm(ctx, s, "Bust it"); err != nil {
			return err
		}
		r.DryRun, s.ifUnsure = false, "repeat the command, which never busts a trade twice"
		if answer, err = pb.NewOperationsClient(s).Bust(ctx, r); err != nil {
			return err
		}
		text = "busted; orders cancelled: " + output.Count(answer.OrdersCanceled)
	}
	if answer.AlreadyBusted {
		text = "it is busted already"
	}
	return s.result(answer, answer.NotDurable, text)
}
