// Package help prints a long list of commands or flags in groups. Cobra's own groups are sorted by name, have no
// examples, and cannot hold flags.
package help

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// The titles under which the help lists whatever no group names.
const (
	OtherCommands = "Other commands"
	OtherFlags    = "Other flags"
)

// Group is a title and the names of its commands or flags, in the order in which the help shows them.
type Group struct {
	Title string
	Names []string
}

// Layout arranges the help of one command.
type Layout struct {
	Commands, Flags []Group
	// Examples maps a subcommand's name to the arguments of an example, which the list shows below that subcommand.
	Examples map[string]string
}

// Apply sets the layout of cmd's help. Its subcommands keep cobra's.
func (l Layout) Apply(cmd *cobra.Command) {
	standard := cmd.UsageFunc()
	cmd.SetUsageFunc(func(asked *cobra.Command) error {
		if asked != cmd {
			return standard(asked)
		}
		l.print(cmd.OutOrStderr(), cmd)
		return nil
	})
}

func (l Layout) print(w io.Writer, cmd *cobra.Command) {
	use := cmd.UseLine()
	if cmd.HasAvailableSubCommands() {
		use = cmd.CommandPath() + " COMMAND [flags]"
	}
	fmt.Fprintf(w, "Usage:\n  %s\n", use)
	printSection(w, "Examples", cmd.Example)
	l.printCommands(w, cmd)
	l.printFlags(w, cmd.LocalFlags())
	printSection(w, "Global Flags", cmd.InheritedFlags().FlagUsages())
	if cmd.HasAvailableSubCommands() {
		fmt.Fprintf(w, "\nUse \"%s COMMAND --help\" for more information about a command.\n", cmd.CommandPath())
	}
}

func (l Layout) printCommands(w io.Writer, cmd *cobra.Command) {
	var names []string
	rows := map[string]string{}
	for _, sub := range cmd.Commands() {
		if !sub.Hidden {
			names = append(names, sub.Name())
			rows[sub.Name()] = l.row(sub)
		}
	}
	for _, g := range withRest(l.Commands, OtherCommands, names) {
		var body strings.Builder
		for _, name := range g.Names {
			body.WriteString(rows[name])
		}
		printSection(w, g.Title, body.String())
	}
}

func (l Layout) row(sub *cobra.Command) string {
	row := fmt.Sprintf("  %-*s  %s\n", sub.NamePadding(), sub.Name(), sub.Short)
	if args, ok := l.Examples[sub.Name()]; ok {
		row += fmt.Sprintf("  %*s    $ %s\n", sub.NamePadding(), "", strings.TrimSpace(sub.CommandPath()+" "+args))
	}
	return row
}

func (l Layout) printFlags(w io.Writer, all *pflag.FlagSet) {
	if len(l.Flags) == 0 {
		printSection(w, "Flags", all.FlagUsages())
		return
	}
	var names []string
	all.VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	for _, g := range withRest(l.Flags, OtherFlags, names) {
		set := pflag.NewFlagSet(g.Title, pflag.ContinueOnError)
		set.SortFlags = false
		for _, name := range g.Names {
			if f := all.Lookup(name); f != nil {
				set.AddFlag(f)
			}
		}
		printSection(w, g.Title, set.FlagUsages())
	}
}

// withRest returns the groups, and a last one with the names that are in none of them.
func withRest(groups []Group, title string, names []string) []Group {
	rest := slices.Clone(names)
	for _, g := range groups {
		rest = slices.DeleteFunc(rest, func(name string) bool { return slices.Contains(g.Names, name) })
	}
	return append(slices.Clone(groups), Group{title, rest})
}

func printSection(w io.Writer, title, body string) {
	if body != "" {
		fmt.Fprintf(w, "\n%s:\n%s\n", title, strings.TrimRight(body, "\n"))
	}
}
