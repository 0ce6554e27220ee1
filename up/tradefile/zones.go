package tradefile

// A file can name its zone in a heading, in a column, or after each time. An offset or a place counts as it is. An abbreviation
// needs --time-zone, because CST is in both Chicago and Shanghai.

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const zoneAdvice = "give --time-zone ZONE, such as America/New_York"

var (
	zoneInHeading = regexp.MustCompile(`[ _]*[(\[ _]((?i:utc|gmt) ?[+-][\d:]+|(?i:utc|gmt)|[A-Z][a-z]+/[A-Z][\w/]+_?[a-z]|[ECMP][SD]?T|CES?T|[BIJKM]ST|HKT|SGT|MSK)[)\]]?$`)
	offsetForm    = regexp.MustCompile(`^(?i:utc|gmt)? ?([+-])(0?\d|1[0-4])(?::?([0-5]\d))?$`)
)

// zoneNamed returns nil unless a text is an offset or a place.
func zoneNamed(text string) *time.Location {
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

// findZone reads the headings of the time and the date. Unix times need no zone.
func (r *reader) findZone() error {
	c := r.columns
	isWritten := c.hasAny(c.at[moment], func(text string) bool { return strings.Contains(text, ":") || isCompact(text) })
	if !isWritten && r.TimeFormat == nil {
		return nil
	}
	for _, role := range []int{date, moment} {
		parts := zoneInHeading.FindStringSubmatch(cellOf(c.names, c.at[role]))
		if parts == nil {
			continue
		}
		r.Zone = cmp.Or(zoneNamed(parts[1]), r.Zone)
		if r.Zone == nil {
			return fmt.Errorf("the heading %.40q says that the times are not in UTC: %s", c.names[c.at[role]], zoneAdvice)
		}
	}
	return nil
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
		exact = zoneNamed(named)
	}
	if !isCached && exact != nil {
		r.zones[strings.Clone(named)] = exact
	}
	place := cmp.Or(exact, r.Zone, time.UTC)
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
	if r.Zone == nil {
		r.ask(moment, "%.40q may stand for several zones: %s", abbreviation, zoneAdvice)
		return wall
	}
	for _, shift := range [...]time.Duration{-24 * time.Hour, 24 * time.Hour} {
		if name, seconds := wall.Add(shift).In(r.Zone).Zone(); name == abbreviation {
			return wall.Add(-time.Duration(seconds) * time.Second)
		}
	}
	r.ask(moment, "%s has no time named %.40q on this day: give another --time-zone, or take that word out", r.Zone, abbreviation)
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
