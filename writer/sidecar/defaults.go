package sidecar

import (
	"errors"

	"github.com/spf13/pflag"

	"github.com/countinghouse/countinghouse/record/decimal"
)

// bindDefaults adds the flags by which the chart hands one currency to several engines.
func (f *flags) bindDefaults(fs *pflag.FlagSet) {
	fs.StringVar(&f.DefaultCurrency, "default-currency", "", "--currency for a new cluster only: one that has records keeps its own")
	fs.Func("default-minor-unit", "the same for the `amount` of --minor-unit (default: 0.01)", func(text string) (err error) {
		f.DefaultMinorUnit, err = decimal.Parse(text)
		if err != nil || f.DefaultMinorUnit.Units == 0 {
			return errors.New("write it like 0.01")
		}
		return nil
	})
}
