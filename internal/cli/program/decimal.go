package program

import (
	"errors"
	"flag"
	"regexp"
	"strings"

	"github.com/spf13/pflag"
)

var (
	// Lists of int and uint are decimal already.
	numericType   = regexp.MustCompile(`^(count|u?int|(u?int|float)\d+(Slice)?)$`)
	decimalNumber = regexp.MustCompile(`^([-+]?)(?:0_?)*((?:\d(?:_?\d)*\.?\d*|\.\d+)(?:[eE][-+]?\d+)?)$`)
)

// Decimal makes the numeric flags of a set read base 10 only. By themselves they read 0100 as 64. Execute does this for
// all commands.
func Decimal(fs *pflag.FlagSet) {
	fs.VisitAll(func(f *pflag.Flag) {
		if _, done := f.Value.(decimal); !done && numericType.MatchString(f.Value.Type()) {
			f.Value = decimal{f.Value}
		}
	})
}

// DecimalStandard is Decimal for the flags of the standard library.
func DecimalStandard(fs *flag.FlagSet) {
	fs.VisitAll(func(f *flag.Flag) {
		if v := pflag.PFlagFromGoFlag(f).Value; numericType.MatchString(v.Type()) {
			f.Value = decimal{v}
		}
	})
}

// decimal gives a flag its numbers without leading zeros.
type decimal struct{ pflag.Value }

// Set implements pflag.Value.
func (d decimal) Set(text string) error {
	numbers := strings.Split(text, ",")
	for i := range numbers {
		m := decimalNumber.FindStringSubmatch(numbers[i])
		if m == nil || i > 0 && !strings.HasSuffix(d.Type(), "Slice") {
			return errors.New("use a decimal number, such as 1000")
		}
		numbers[i] = m[1] + m[2]
	}
	return d.Value.Set(strings.Join(numbers, ","))
}

// String implements pflag.Value. For its help, package flag calls it on the zero value too.
func (d decimal) String() string {
	if d.Value == nil {
		return "0"
	}
	return d.Value.String()
}
