package program

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
)

// parseBytes reads a number of bytes such as "512MiB".
func parseBytes(s string) (int64, error) {
	digits, shift := s, 0
	for i, unit := range []string{"KiB", "MiB", "GiB", "TiB"} {
		if cut, ok := strings.CutSuffix(s, unit); ok {
			digits, shift = cut, 10*(i+1)
		}
	}
	n, err := strconv.ParseInt(strings.TrimSpace(digits), 10, 64)
	if err != nil || n <= 0 || n > 1<<62>>shift {
		return 0, fmt.Errorf("%q is not a size: use a number of bytes above zero, or one with KiB, MiB, GiB or TiB", s)
	}
	return n << shift, nil
}

// Sizes binds flags for numbers of bytes.
type Sizes struct{ *pflag.FlagSet }

// BytesVar is Int64Var for a flag that also accepts KiB, MiB, GiB and TiB.
func (s Sizes) BytesVar(p *int64, name string, value int64, usage string) {
	*p = value
	s.Var((*size)(p), name, usage)
}

type size int64

// Set implements pflag.Value.
func (s *size) Set(text string) error {
	n, err := strconv.ParseInt(text, 10, 64) // zero and negative numbers have meanings of their own
	if err != nil {
		n, err = parseBytes(text)
	}
	*s = size(n)
	return err
}

// String implements pflag.Value.
func (s *size) String() string {
	if *s > 0 && *s%(1<<30) == 0 {
		return fmt.Sprintf("%dGiB", *s>>30)
	}
	if *s > 0 && *s%(1<<20) == 0 {
		return fmt.Sprintf("%dMiB", *s>>20)
	}
	return strconv.FormatInt(int64(*s), 10)
}

// Type implements pflag.Value.
func (*size) Type() string { return "size" }
