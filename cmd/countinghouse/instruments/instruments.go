// Package instruments is the command that lists and prints the instrument files of real venues.
package instruments

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/venues"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
)

// Command returns the command. It prints its list in the given format.
func Command(format *output.Format) *cobra.Command {
	return &cobra.Command{
		Use:   "instruments [VENUE]",
		Short: "List the venues whose contract terms come with the program, or print the file of one",
		Long: "List the venues whose contract terms come with the program, or print the file of one.\n\n" +
			"countinghouse instruments cffex > instruments.yaml writes a file for --instruments of the exchange.\n" +
			"It names the source of each value. Put yesterday's settlement prices in it before you use it.",
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			type venue struct {
				Name        string   `json:"name"`
				Title       string   `json:"title"`
				Instruments []string `json:"instruments"`
			}
			var list []venue
			var names []string
			files, err := venues.Files()
			if err != nil {
				return err
			}
			for _, f := range files {
				if len(args) == 1 && args[0] == f.Name {
					_, err := cmd.OutOrStdout().Write(f.Text)
					return err
				}
				set, err := order.ParseSet(f.Text)
				if err != nil {
					return fmt.Errorf("%s: %w", f.Name, err)
				}
				v := venue{Name: f.Name, Title: f.Title}
				for i := range set.Instruments {
					v.Instruments = append(v.Instruments, set.Instruments[i].Name())
				}
				list, names = append(list, v), append(names, f.Name)
			}
			if len(args) == 1 {
				return program.Exit(program.ExitUsage, fmt.Errorf("no venue %q; there are %s", args[0], strings.Join(names, ", ")))
			}
			p := output.New(*format, cmd.OutOrStdout(), cmd.ErrOrStderr())
			if *format == output.JSON {
				return p.JSON(list)
			}
			var rows [][]string
			for _, v := range list {
				rows = append(rows, []string{v.Name, strings.Join(v.Instruments, ","), v.Title})
			}
			p.Table([]string{"venue", "instruments", "title"}, rows)
			return nil
		},
	}
}
