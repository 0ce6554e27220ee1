package importer

import (
	"fmt"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/internal/cli/shell"
	"github.com/countinghouse/countinghouse/up/tradefile"
)

// Two zones differ by a multiple of zoneStep, up to zoneMax.
const zoneStep, zoneMax = int64(15 * time.Minute), int64(21 * time.Hour)

// twins finds a file whose trades are known at other times, because one of two files was read in a wrong zone. Where two files
// overlap, the overlap begins and ends with the first or last trade of one of them. So only those are looked for.
type twins struct {
	ends  map[twinKey][]*end
	found []twin
}

type twinKey struct {
	market int32
	tradefile.Trade
}

// end is the first or last trade of a file, stored or not.
type end struct {
	row
	counts bool // it is new, or stored and stays
}

// twin is another file's trade that equals an end but for the zone.
type twin struct {
	*end
	other row
}

// These bound the work for files in which the same amounts come every quarter of an hour.
const twinsMax, alikeEndsMax = 1 << 16, 1 << 8

func keyOf(r row) twinKey {
	r.Time %= zoneStep
	return twinKey{r.market, bare(r.Trade)}
}

func isZoneShift(shift int64) bool {
	return shift != 0 && shift%zoneStep == 0 && max(shift, -shift) <= zoneMax
}

func (w *twins) watch(r row) {
	key := keyOf(r)
	isWatched := slices.ContainsFunc(w.ends[key], func(e *end) bool { return e.series == r.series && e.Time == r.Time && e.line == r.line })
	if !isWatched && len(w.ends[key]) < alikeEndsMax {
		w.ends[key] = append(w.ends[key], &end{row: r})
	}
}

// note takes a trade that is new, or stored and stays.
func (w *twins) note(r row) {
	for _, e := range w.ends[keyOf(r)] {
		if e.series == r.series {
			e.counts = e.counts || e.Trade == r.Trade
			continue
		}
		shifted := r.Trade
		shifted.Time = e.Time
		if isZoneShift(r.Time-e.Time) && agree(shifted, e.Trade) && len(w.found) < twinsMax {
			w.found = append(w.found, twin{e, r})
		}
	}
}

// checkZones refuses a file of which two trades are known with the same shift. One is enough if it has its id there too.
func (j *job) checkZones() error {
	type shifted struct {
		series int32
		by     int64
	}
	first := make(map[shifted]tradefile.Trade)
	for _, t := range j.twins.found {
		own, other := t.row, t.other
		if own.series < other.series {
			own, other = other, own
		}
		s, key := j.series[own.series], shifted{own.series, other.Time - own.Time}
		hasSameID := own.ID != "" && own.ID == other.ID
		isPossible := hasSameID || s.market.mayBeShifted
		if !t.counts || !isPossible {
			continue
		}
		earlier, hasEarlier := first[key]
		isSecond := hasEarlier && earlier != own.Trade
		if hasSameID || isSecond || s.opener == s.closer {
			return j.errZone(s, other, key.by)
		}
		first[key] = own.Trade
	}
	return nil
}

func (j *job) errZone(s *series, other row, shift int64) error {
	return fmt.Errorf("%s: its trades of %s are also in %s, shifted by %v: check --time-zone. %sIf these are further trades, give --merge",
		s.file, s.market.name, j.placeOf(other), time.Duration(shift), j.undoAdvice(other, "had the wrong zone"))
}

// noteOtherName takes the digestOf a trade of the store or of a file. A file that is named after its instrument may have been renamed.
func (j *job) noteOtherName(instrument string, digest uint64) {
	for _, s := range j.namedByFile[digest] {
		if s.market.name != instrument {
			s.misnamed = fmt.Errorf("%s: by its name it has %s, but it begins with a trade of %s: give --instrument %s. If the name is right, give --instrument %s",
				s.file, s.market.name, instrument, shell.Quote(instrument), shell.Quote(s.market.name))
		}
	}
}

// checkRereading refuses the bytes of an earlier import if they now give other trades, as after a flag was corrected.
// If it only gives fewer, the others would stay unnoticed.
func (j *job) checkRereading() error {
	for _, f := range j.files {
		now := f.entry()
		staying := those(j.ledger.entries, func(e *entry) bool { return e.stands() && !slices.Contains(j.undone, e) })
		same := those(staying, now.hasSameTrades)
		if now.Details != 0 && len(same) > 0 && same[0].Details != now.Details {
			return fmt.Errorf("%s: import %d of %s has these trades without the same accounts, orders, fees and fields. To replace them, give --undo %s",
				f.Name, same[0].number, same[0].label(), numbersOf(same))
		}
		earlier := those(staying, func(e *entry) bool { return e.Checksum == now.Checksum && !j.merge })
		if len(earlier) > 0 && !slices.ContainsFunc(earlier, now.hasSameTrades) {
			return fmt.Errorf("%s: import %d of %s has read the same bytes as other trades. If it was wrong, give --undo %s, and this reading replaces it. If both are meant, give --merge",
				f.Name, earlier[0].number, earlier[0].label(), numbersOf(earlier))
		}
	}
	return nil
}
