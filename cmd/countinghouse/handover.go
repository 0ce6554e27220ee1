package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/exchange/desk"
	"github.com/countinghouse/countinghouse/identity/connlimit"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
)

func newHandover(s *settings) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "handover ADDRESS",
		Short: "Hand over from the active exchange at this host:port to its standby",
		Long: "Hand over from the active exchange at this host:port to its standby.\n\n" +
			"Requests that arrive meanwhile wait. None is refused, and nothing is lost.",
	}
	return callingPair(cmd, func(ctx context.Context, conn *grpc.ClientConn, reason string) error {
		answer, err := pb.NewPairClient(conn).Handover(ctx, &pb.HandoverRequest{Reason: reason})
		if err != nil {
			return reached(err)
		}
		p := s.printer(cmd)
		if s.format == output.JSON {
			return p.JSON(map[string]float64{"waited_ms": answer.Milliseconds})
		}
		p.Line("handed over; requests waited up to %.0f ms", answer.Milliseconds)
		return nil
	})
}

func newTakeover(s *settings) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "takeover ADDRESS --accept-loss",
		Short: "Make the standby at this host:port take over without the records it waits for",
		Long: "Make the standby at this host:port take over without the records it waits for.\n\n" +
			"A standby waits if the other exchange fell silent with a backlog. Start that exchange again if you can: then nothing is lost.",
	}
	accepted := cmd.Flags().Bool("accept-loss", false, "give up the records that only the other exchange's outbox has")
	return callingPair(cmd, func(ctx context.Context, conn *grpc.ClientConn, reason string) error {
		if !*accepted {
			return program.Exit(program.ExitUsage, errors.New("this gives up answered orders: confirm with --accept-loss, or use handover"))
		}
		answer, err := pb.NewTakeoverClient(conn).AcceptLoss(ctx, &pb.AcceptLossRequest{Reason: reason})
		if err != nil {
			return reached(err)
		}
		p := s.printer(cmd)
		if s.format == output.JSON {
			return p.JSON(map[string]uint64{"missing_records": answer.Records})
		}
		p.Line("taken over; at least %d records were missing", answer.Records)
		return nil
	})
}

// callingPair makes cmd run call on a connection to the exchange that its argument names, with the value of --reason.
func callingPair(cmd *cobra.Command, call func(context.Context, *grpc.ClientConn, string) error) *cobra.Command {
	var tlsDir, reason string
	var timeout durationFlag
	cmd.Args = cobra.ExactArgs(1)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		transport, err := exchangeTransport(tlsDir)
		if err != nil {
			return err
		}
		conn, err := grpc.NewClient(args[0], grpc.WithTransportCredentials(transport), connlimit.Reserved())
		if err != nil {
			return program.Exit(program.ExitUsage, err)
		}
		defer conn.Close()
		ctx, cancel := (&target{timeout: timeout}).bounded(cmd.Context())
		defer cancel()
		return call(ctx, conn, reason)
	}
	cmd.Flags().StringVar(&tlsDir, "tls-dir", "", "`directory` with tls.crt, tls.key and ca.crt of an operator")
	cmd.Flags().Var(&timeout, "timeout", "give up after this `time`, such as 10s")
	desk.BindReason(cmd.Flags(), &reason)
	return cmd
}
