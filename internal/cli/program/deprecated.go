package program

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// adviceKey is the annotation of a deprecated flag. pflag has a mark of its own, but cobra prints its notice to the
// command's output, where it would precede a server's address or a JSON result.
const adviceKey = "deprecated"

// Renamed adds old as a deprecated spelling of the flag name, which must be bound already.
func Renamed(fs *pflag.FlagSet, old, name string) {
	f := fs.Lookup(name)
	fs.VarPF(f.Value, old, "", f.Usage).NoOptDefVal = f.NoOptDefVal
	Deprecate(fs, old, "use --"+name)
}

// Deprecate hides a bound flag from the help. If the flag is given, Execute prints advice to standard error.
func Deprecate(fs *pflag.FlagSet, name, advice string) {
	f := fs.Lookup(name)
	f.Hidden, f.Annotations = true, map[string][]string{adviceKey: {advice}}
}

func noteDeprecated(cmd *cobra.Command) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		for _, advice := range f.Annotations[adviceKey] {
			cmd.PrintErrf("%s: --%s is deprecated: %s\n", cmd.CommandPath(), f.Name, advice)
		}
	})
}
