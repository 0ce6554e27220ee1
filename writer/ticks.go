//go:build linux

package writer

import (
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/recorder/catalog"
)

// Both a writer's options and its engine can set a tick. The options decide, until the engine changes the tick. From then on
// they count only with a tick that they have not had before. So a rollback of the options takes effect, but neither a restart
// nor a standby that still has the previous options undoes the engine's change. The catalog holds what this rule needs.

// lister says who gives a listing.
type lister int

const (
	byEngine lister = iota
	byOptions
	byEvent // one that needs no listing
)

// optionTicksMax is how many of the options' ticks an instrument remembers, beside its first tick.
const optionTicksMax = 4

// tickAfter returns the tick that is in force after a listing, and where it comes from.
func (t terms) tickAfter(given Decimal, by lister) (Decimal, catalog.Origin) {
	origin := t.stated.Origin
	if !isStated(given) {
		return t.tick, origin
	}
	differs := given.Cmp(t.tick) != 0
	if by == byEngine {
		origin.ByOptions = origin.ByOptions && !differs
		return given, origin
	}
	units, scale := shortest(given.Units, given.Scale)
	text := Decimal{Units: units, Scale: scale}.String()
	earlier := strings.Fields(origin.OptionTicks)
	isFirst := given.Cmp(t.first) == 0
	isKnown := isFirst || slices.Contains(earlier, text)
	if isKnown && !origin.ByOptions {
		return t.tick, origin
	}
	if !isFirst {
		ticks := append(slices.DeleteFunc(earlier, func(tick string) bool { return tick == text }), text)
		origin.OptionTicks = strings.Join(ticks[max(0, len(ticks)-optionTicksMax):], " ")
	}
	origin.ByOptions = origin.ByOptions || differs
	return given, origin
}
