// Package helptest checks the help of a program.
package helptest

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/internal/cli/help"
)

var (
	listedName    = regexp.MustCompile(`(?m)^ +(?:-\w, )?([\w-]+)`)
	listedExample = regexp.MustCompile(`(?m)^ +\$ (.*)`)
	shellWord     = regexp.MustCompile(`'[^']*'|"[^"]*"|\S+`)

	addedByCobra = []string{"help", "completion", "--help", "--version"}
)

// Faults returns the commands and flags that a help.Layout has left without a group, and the examples that do not
// parse. It runs no example.
func Faults(newRoot func() *cobra.Command) (faults []string) {
	var out strings.Builder
	root := newRoot()
	root.SetOut(&out)
	root.SetArgs([]string{"--help"})
	if err := root.Execute(); err != nil {
		return []string{err.Error()}
	}
	rest := slices.Concat(namesUnder(out.String(), help.OtherCommands), namesUnder(out.String(), help.OtherFlags))
	if len(rest) == 0 {
		faults = append(faults, "the help has no groups")
	}
	for _, name := range rest {
		if !slices.Contains(addedByCobra, name) {
			faults = append(faults, name+" has no group")
		}
	}
	for _, example := range append(matches(listedExample, out.String()), examplesOf(root)...) {
		if err := parse(newRoot(), example); err != nil {
			faults = append(faults, fmt.Sprintf("%s: %v", example, err))
		}
	}
	return faults
}

func namesUnder(text, title string) []string {
	_, section, _ := strings.Cut(text, "\n"+title+":\n")
	section, _, _ = strings.Cut(section, "\n\n")
	return matches(listedName, section)
}

func matches(pattern *regexp.Regexp, text string) (all []string) {
	for _, m := range pattern.FindAllStringSubmatch(text, -1) {
		all = append(all, m[1])
	}
	return all
}

// examplesOf returns the example lines of a command and of all commands below it.
func examplesOf(cmd *cobra.Command) (all []string) {
	for line := range strings.Lines(cmd.Example) {
		all = append(all, strings.TrimSpace(line))
	}
	for _, sub := range cmd.Commands() {
		all = append(all, examplesOf(sub)...)
	}
	return all
}

// parse makes the checks that cobra makes before it runs a command. It accepts a line that calls another program.
func parse(root *cobra.Command, line string) error {
	args, isOurs := strings.CutPrefix(line, root.CommandPath()+" ")
	if !isOurs {
		return nil
	}
	var words []string
	for _, word := range shellWord.FindAllString(args, -1) {
		words = append(words, strings.Trim(word, `'"`))
	}
	cmd, words, err := root.Find(words)
	if err != nil {
		return err
	}
	if err := cmd.ParseFlags(words); err != nil {
		return err
	}
	return errors.Join(cmd.ValidateArgs(cmd.Flags().Args()), cmd.ValidateRequiredFlags(), cmd.ValidateFlagGroups())
}
