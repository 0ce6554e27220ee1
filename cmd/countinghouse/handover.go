package main

import (
	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/output"
	"github.com/countinghouse/countinghouse/internal/program"
)

func newHandover(s *settings) *cobra.Command {
	var tlsDir string
	var timeout durationFlag
	cmd := &cobra.Command{
		Use:   "handover ADDRESS",
		Short: "Hand over from the active exchange at this host:port to its standby",
		Long: "Hand over from the active exchange at this host:port to its standby.\n\n" +
			"Requests that arrive meanwhile wait. None is refused, and nothing is lost.",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			transport, err := exchangeTransport(tlsDir)
			if err != nil {
				return err
			}
			conn, err := grpc.NewClient(args[0], grpc.WithTransportCredentials(transport))
			if err != nil {
				return program.Exit(program.ExitUsage, err)
			}
			defer conn.Close()
			ctx, cancel := (&target{timeout: timeout}).bounded(cmd.Context())
			defer cancel()
			answer, err := pb.NewPairClient(conn).Handover(ctx, &pb.HandoverRequest{})
			if err != nil {
				return reached(err)
			}
			p := s.printer(cmd)
			if s.format == output.JSON {
				return p.JSON(map[string]float64{"waited_ms": answer.Milliseconds})
			}
			p.Line("handed over; requests waited up to %.0f ms", answer.Milliseconds)
			return nil
		},
	}
	cmd.Flags().StringVar(&tlsDir, "tls-dir", "", "`directory` with tls.crt, tls.key and ca.crt of an operator")
	cmd.Flags().Var(&timeout, "timeout", "give up after this `time`, such as 10s")
	return cmd
}
