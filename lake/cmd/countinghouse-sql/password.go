package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lake/pgserver/access"
)

// newPasswordCommand returns the command that creates lines for --password-file.
func newPasswordCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "password NAME <FILE",
		Short: "Make a line for --password-file",
		Long: "Reads a password from standard input and prints its line for --password-file.\n" +
			"The password cannot be derived from the line.",
		Example: "  countinghouse-sql password grafana <password.txt >>passwords",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			password, err := bufio.NewReader(cmd.InOrStdin()).ReadString('\n')
			if err != nil && !errors.Is(err, io.EOF) {
				return err
			}
			if password = strings.TrimRight(password, "\r\n"); password == "" {
				return fmt.Errorf("%w: there is no password on standard input", program.ErrUsage)
			}
			if strings.ContainsAny(args[0], ":#\n") {
				return fmt.Errorf("%w: %q: use a name without colon and number sign", program.ErrUsage, args[0])
			}
			verifier, err := access.Verifier(password)
			if err != nil {
				return err
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s:%s\n", args[0], verifier)
			return err
		},
	}
}
