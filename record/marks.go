package record

// This file tells what a foreign engine has left out from what it has stated as zero. An offset, a kind, a time in force or a
// reason that was left out is 0 in its record.

// NoCurrency is the currency of a cluster for which nobody has named one. It is ISO 4217's code for that.
const NoCurrency = "XXX"

// UnstatedDecimals are the decimals of an amount in an AssetEntry that was left out. Its units are 0.
const UnstatedDecimals = AssetDecimalsMax + 1

// Marks say what an event's own record cannot. The usual case needs none: a fee of 0 was left out, and a balance of 0 was stated.
type Marks uint32

// The marks. Their numbers are part of the format.
const (
	ZeroMakerFee  Marks = 1 << 0 // it was stated as 0, in the cluster's currency
	ZeroTakerFee  Marks = 1 << 1
	LacksMakerFee Marks = 1 << 2 // only its asset was stated
	LacksTakerFee Marks = 1 << 3
	NoTaker       Marks = 1 << 4 // see TradeExecuted.HasNoTaker
	UnknownSide   Marks = 1 << 5

	LacksBalance  Marks = 1 << 6 // of an AccountUpdate
	LacksFrozen   Marks = 1 << 7
	LacksMargin   Marks = 1 << 8
	LacksRealised Marks = 1 << 9
	LacksFees     Marks = 1 << 10
	LacksLong     Marks = 1 << 11
	LacksShort    Marks = 1 << 12

	LacksPhase Marks = 1 << 13 // of a TradingState
)

// The text of TopicMarks has one letter for each mark, from firstMark on.
const firstMark, marksMax = 'a', 26

// Has reports whether m has a mark.
func (m Marks) Has(mark Marks) bool { return m&mark != 0 }

// If returns m if a condition holds, and otherwise no marks.
func (m Marks) If(holds bool) Marks {
	if holds {
		return m
	}
	return 0
}

// AddMarks adds the marks of an event, if it has any.
func (p *Packer) AddMarks(m Marks) {
	if m == 0 {
		return
	}
	letters := make([]byte, 0, marksMax)
	for i := range byte(marksMax) {
		if m.Has(1 << i) {
			letters = append(letters, firstMark+i)
		}
	}
	p.AddTagged(TopicMarks, string(letters))
}

// Marks returns the event's marks.
func (d *Details) Marks() (m Marks) {
	for _, letter := range d.Text(TopicMarks) {
		m |= 1 << (letter - firstMark)
	}
	return m
}

// HasNoTaker reports whether a trade or a bust is known to have no taker. Without a mark that takes both accounts: a writer
// refuses such a trade unless it says what it means.
func (b *TradeExecuted) HasNoTaker(m Marks) bool {
	if b.TakerSide != 0 || m.Has(UnknownSide) {
		return false
	}
	namesBoth := b.MakerAccount != 0 && b.TakerAccount != 0
	return namesBoth || m.Has(NoTaker)
}
