package tradefile

// A file can name its zone in a heading, in a column, or after each time. An offset or a place counts as it is. An abbreviation
// needs --time-zone, because CST is in both Chicago and Shanghai.

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"
	"time"
)

var nameZone = fill("ZONE is that of the clocks, such as UTC, +08:00 or America/New_York", "--time-zone", "", "ZONE")

var (
	zoneInHeading = regexp.MustCompile(`[ _]*[(\[ _]((?i:utc|gmt) ?[+-][\d:]+|(?i:utc|gmt)|[A-Z][a-z]+/[A-Z][\w/]+_?[a-z]|[ECMP][SD]?T|CES?T|[BIJKM]ST|HKT|SGT|MSK)[)\]]?$`)
	offsetForm    = regexp.MustCompile(`^(?i:utc|gmt)? ?([+-])(0?\d|1[0-4])(?::?([0-5]\d))?$`)
)

// ZoneNamed returns nil unless a text is an offset or a place.
func ZoneNamed(text string) *time.Location {
	if parts := offsetForm.FindStringSubmatch(text); parts != nil {
		hours, _ := strconv.Atoi(parts[1] + parts[2])
		minutes, _ := strconv.Atoi(parts[1] + cmp.Or(parts[3], "0"))
		return time.FixedZone(strings.Clone(text), (hours*60+minutes)*60)
	}
	if strings.EqualFold(text, "UTC") || strings.EqualFold(text, "GMT") {
		return time.UTC
	}
	if !strings.Contains(text, "/") {
		return nil
	}
	place, _ := time.LoadLocation(text) // nil after an error
	return place
}

// findZone reads the headings of the date and the time.
func (r *reader) findZone() {
	for _, role := range []int{date, moment} {
		if parts := zoneInHeading.FindStringSubmatch(cellOf(r.columns.names, r.columns.at[role])); parts != nil {
			r.Zone = cmp.Or(ZoneNamed(parts[1]), r.Zone)
		}
	}
}

// cutAbbreviation takes a word like EST off a time.
func cutAbbreviation(text string) (rest, abbreviation string) {
	i := strings.LastIndexByte(text, ' ')
	endsLikeZone := strings.HasSuffix(text, "T") || strings.HasSuffix(text, "MSK")
	if i < 0 || !endsLikeZone {
		return text, ""
	}
	return text[:i], text[i+1:]
}

// inRowsZone returns when the clocks of the row's zone show what wall shows in UTC.
func (r *reader) inRowsZone(wall time.Time, abbreviation string) time.Time {
	named := cmp.Or(abbreviation, r.Text(zone))
	exact, isCached := r.zones[named]
	if !isCached {
		exact = ZoneNamed(named)
	}
	if !isCached && exact != nil {
		r.zones[strings.Clone(named)] = exact
	}
	place := cmp.Or(exact, r.Zone)
	if place == nil {
		r.ask(moment, "does not say in which zone it is", nameZone)
		return wall
	}
	if !r.found.LacksZone {
		r.found.Times, r.found.LacksZone = cmp.Or(r.found.Times, "dates in "+place.String()), true
	}
	if named != "" && exact == nil {
		return r.abbreviated(wall, named)
	}
	at, isUnique := inZone(wall, place)
	if !isUnique {
		r.Fail(moment, "%.40q is skipped or repeated when the clocks of %s change: write its offset, like +01:00", r.Text(moment), place)
	}
	return at
}

// abbreviated takes the offset that has this name in Options.Zone around that day. So it also settles a repeated hour.
func (r *reader) abbreviated(wall time.Time, abbreviation string) time.Time {
	for _, shift := range [...]time.Duration{-24 * time.Hour, 24 * time.Hour} {
		if name, seconds := wall.Add(shift).In(r.Zone).Zone(); name == abbreviation {
			return wall.Add(-time.Duration(seconds) * time.Second)
		}
	}
	r.ask(moment, "names a time that "+r.Zone.String()+" does not have on this day", nameZone)
	return wall
}

// inZone returns when a zone's clocks show what wall shows in UTC, and whether they do so exactly once.
func inZone(wall time.Time, zone *time.Location) (time.Time, bool) {
	if zone == time.UTC {
		return wall, true
	}
	offsetAt := func(t time.Time) time.Duration {
		_, seconds := t.In(zone).Zone()
		return time.Duration(seconds) * time.Second
	}
	before, after := offsetAt(wall.Add(-24*time.Hour)), offsetAt(wall.Add(24*time.Hour))
	fitsAfter := before != after && offsetAt(wall.Add(-after)) == after
	if offsetAt(wall.Add(-before)) == before {
		return wall.Add(-before), !fitsAfter
	}
	return wall.Add(-after), fitsAfter
}
