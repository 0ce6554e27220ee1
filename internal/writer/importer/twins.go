package importer

import (
	"fmt"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/internal/writer/tradefile"
)

// Zones differ from UTC by multiples of zoneStep, up to zoneMax.
const zoneStep, zoneMax = int64(15 * time.Minute), int64(14 * time.Hour)

// twins finds a file whose trades are known under another instrument because it was renamed, or at other times because it
// was read in another zone. It has the series by the keys of their first and last trades.
type twins map[tradefile.Trade][]*series

// likeness is what twins knows of a series.
type likeness struct {
	isNamedByFile bool
	slack         int64 // how far its times may be off

	otherName                  string  // an instrument that has its first trade
	openerShifts, closerShifts []int64 // by how much equal trades are later
}

func twinKey(t tradefile.Trade) tradefile.Trade {
	t.Time %= zoneStep
	return bare(t)
}

func (w twins) watch(s *series, file tradefile.Found) {
	s.isNamedByFile = file.Instrument != ""
	if file.LacksZone {
		s.slack = zoneMax
	}
	for _, end := range []tradefile.Trade{s.opener, s.closer} {
		w[twinKey(end)] = append(w[twinKey(end)], s)
	}
}

// note takes a trade of the store or of a file.
func (w twins) note(instrument string, t tradefile.Trade) {
	for _, s := range w[twinKey(t)] {
		if s.market.name == instrument {
			s.openerShifts, s.closerShifts = s.withShift(s.openerShifts, s.opener, t), s.withShift(s.closerShifts, s.closer, t)
		} else if s.isNamedByFile && agree(s.opener, t) {
			s.otherName = instrument
		}
	}
}

func (s *series) withShift(shifts []int64, own, other tradefile.Trade) []int64 {
	shift := other.Time - own.Time
	other.Time = own.Time
	isZone := shift != 0 && shift%zoneStep == 0 && max(shift, -shift) <= s.slack
	if isZone && agree(own, other) && !slices.Contains(shifts, shift) {
		return append(shifts, shift)
	}
	return shifts
}

func (s *series) checkTwins() error {
	if s.otherName != "" {
		return fmt.Errorf("%s: by its name it has %s, but it begins with a trade of %s: say which it is with --instrument", s.file, s.market.name, s.otherName)
	}
	for _, shift := range s.openerShifts {
		if slices.Contains(s.closerShifts, shift) {
			return fmt.Errorf("%s: the store or another file has its first and last trade of %s, shifted by %v: check --time-zone; if these are further trades, give --merge",
				s.file, s.market.name, time.Duration(shift))
		}
	}
	return nil
}
