package help_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/internal/cli/help"
	"github.com/countinghouse/countinghouse/lab/testkit/helptest"
)

// newTool returns a program with one of each fault that helptest finds.
func newTool() *cobra.Command {
	command := func(name string) *cobra.Command {
		return &cobra.Command{Use: name, Short: "Do " + name, Args: cobra.NoArgs, Run: func(*cobra.Command, []string) {}}
	}
	root, up, secret := command("tool"), command("up"), command("secret")
	up.Flags().String("dir", "", "where")
	up.Example = "  tool up --dir 'my data'\n  tool down"
	secret.Hidden = true
	root.AddCommand(up, secret, command("demo"), command("stray"))
	for _, name := range []string{"first", "after", "loose"} {
		root.Flags().Bool(name, false, "a switch")
	}
	help.Layout{
		Commands: []help.Group{{Title: "Start", Names: []string{"up", "demo"}}},
		Flags:    []help.Group{{Title: "Basics", Names: []string{"first", "after"}}},
		Examples: map[string]string{"up": "--folder data"},
	}.Apply(root)
	return root
}

func TestGroupsKeepTheirOrderAndOmitNothing(t *testing.T) {
	const want = `Usage:
  tool COMMAND [flags]

Start:
  up           Do up
                 $ tool up --folder data
  demo         Do demo

Other commands:
  stray        Do stray

Basics:
      --first[=true|false]   a switch
      --after[=true|false]   a switch

Other flags:
      --loose[=true|false]   a switch

Use "tool COMMAND --help" for more information about a command.
`
	root := newTool()
	if got := root.UsageString(); got != want {
		t.Errorf("got:\n%s", got)
	}
	up, _, _ := root.Find([]string{"up"})
	if got := up.UsageString(); !strings.Contains(got, "\nFlags:\n      --dir") {
		t.Errorf("a subcommand has lost its own help:\n%s", got)
	}
}

func TestFaultsAreFound(t *testing.T) {
	want := []string{"stray has no group", "--loose has no group", "tool up --folder data: unknown flag: --folder", `tool down: unknown command "down" for "tool"`}
	if got := helptest.Faults(newTool); !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}
