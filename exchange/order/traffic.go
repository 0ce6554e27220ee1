package order

// Traffic sums up what was traded in an instrument.
type Traffic struct {
	Volume       int64 // lots traded since the last settlement
	Turnover     int64 // ticks × lots traded since the last settlement
	OpenInterest int64 // lots held, counted on one side
}

// Add counts a trade. closed is the number of lots that it closed, summed over both sides.
func (t *Traffic) Add(volume, price, closed int64) {
	t.Volume += volume
	t.Turnover += price * volume
	t.OpenInterest += volume - closed
}
