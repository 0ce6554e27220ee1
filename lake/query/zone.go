package query

import (
	"context"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/lake/internal/dialect"
	"github.com/countinghouse/countinghouse/lake/query/internal/clock"
)

// Zone returns the time zone with an IANA name, in upper or lower case. The empty name stands for Config.TimeZone.
func (e *Engine) Zone(name string) (*time.Location, error) {
	if name == "" {
		return e.zone, nil
	}
	if zone, err := clock.Zone(name); err == nil {
		return zone, nil
	}
	if spelled, ok := e.zoneNames()[strings.ToLower(name)]; ok {
		name = spelled
	}
	return clock.Zone(name)
}

// listZones returns the names of all time zones, by their lower case.
func (e *Engine) listZones() map[string]string {
	var all string
	_ = e.db.QueryRow("SELECT string_agg(name, ' ') FROM pg_timezone_names()").Scan(&all) // without it, only exact names are found
	names := make(map[string]string)
	for name := range strings.FieldsSeq(all) {
		names[strings.ToLower(name)] = name
	}
	return names
}

// OffsetZone returns the time zone that is always so many minutes ahead of UTC.
func OffsetZone(minutes int) (*time.Location, error) {
	return clock.Zone(dialect.OffsetZone(minutes))
}

// SetZone sets the time zone in which the connection reads and shows times, and begins days. No result may be open.
func (c *Conn) SetZone(ctx context.Context, zone *time.Location) error {
	if zone == c.zone {
		return nil
	}
	// An interrupt would leave it unknown whether the zone was set.
	if err := c.execute(context.WithoutCancel(ctx), "SET SESSION TimeZone = "+quote(zone.String())); err != nil {
		return err
	}
	c.zone = zone
	return nil
}

// Zone returns the time zone in which a result shows values of the type.
func (t *Type) Zone() *time.Location {
	if t.zone == nil {
		return time.UTC
	}
	return t.zone
}
