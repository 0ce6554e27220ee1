package exchange

import (
	"fmt"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/listing"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/rebuild"
	"github.com/countinghouse/countinghouse/recorder"
)

// resume returns the rebuilt exchange. If the first release wrote its records, this records the upgrade, and with it
// the currency, for good. So it first refuses instruments that are not those of the history.
func (r *recovery) resume(b *rebuild.Rebuilder, gw *gateway.Gateway) (*core.Exchange, error) {
	set, end := &r.config.Instruments, gw.Published()
	if b.Money() == (order.Asset{}) && !r.keepsTerms() {
		if _, err := listing.Difference(listing.Opening{Exchange: b.Watch(gw)}, set.Instruments, false); err != nil {
			return nil, err
		}
		if r.config.InstrumentFile == "" { // perhaps it was forgotten
			if err := checkFirstCharges(b.Snapshot(), set); err != nil {
				return nil, err
			}
		}
	}
	ex, err := b.Exchange(gw)
	if gw.Published() > end {
		r.config.Log.Info("recorded the upgrade from the first release, which cannot read the records any more",
			"after", end, "currency", set.Currency, "decimals", set.Decimals)
	}
	return ex, err
}

// checkFirstCharges returns an error if set has other margins or fees than the first release recorded.
func checkFirstCharges(s *core.Snapshot, set *order.Set) error {
	if !s.FirstRelease {
		return nil
	}
	for _, want := range set.Instruments {
		for i := range s.Markets {
			have := &s.Markets[i].Terms
			want.Closing, want.Stated = have.Closing, have.Stated // that release had no such terms
			if have.Symbol == want.Symbol && !have.SameCharges(&want) {
				return fmt.Errorf("%w: %s was traded with other margins or fees, and this start would record the currency %s for good: name the instrument file with --instruments",
					recorder.ErrConfig, want.Symbol, set.Currency)
			}
		}
	}
	return nil
}
