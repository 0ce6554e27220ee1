package pgserver

import (
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/countinghouse/countinghouse/lake/query"
	"github.com/countinghouse/countinghouse/lake/query/sqltext"
)

// zones are the time zones of a session.
type zones struct {
	now       *time.Location
	login     *time.Location // after RESET
	committed *time.Location // after ROLLBACK
	lasting   *time.Location // after COMMIT; SET LOCAL does not change it
	reported  *time.Location // what the client was told last
	westward  string         // an offset that was read as in POSIX, until the client is warned

	named func(name string) (*time.Location, error)
}

func (s *settings) setZone(z *time.Location) {
	s.zones.now, s.zones.lasting, s.values["timezone"] = z, z, z.String()
	if ahead := strings.TrimPrefix(z.String(), "GMT"); strings.Contains(ahead, ":") { // in the form of POSIX; see parse
		s.values["timezone"] = "<" + ahead + ">" + strings.NewReplacer("+", "-", "-", "+").Replace(ahead)
	}
}

// setFor is set. If local, a time zone lasts only until the end of the transaction.
func (s *settings) setFor(local bool, name, value string) error {
	lasting := s.zones.lasting
	err := s.set(name, value)
	if local {
		s.zones.lasting = lasting
	} else {
		s.keep(name)
	}
	return err
}

// utcOffset matches a distance from UTC, such as 8, +08:00 or GMT-8.
var utcOffset = regexp.MustCompile(`(?i)^(interval |utc|gmt|<[^>]*>)?([+-]?)(\d\d?)(?::(\d\d)(?::00)?)?$`)

// parse reads a time zone as PostgreSQL does. A number or an interval counts eastwards. Every other offset follows
// POSIX and counts westwards.
func (z *zones) parse(text string) (*time.Location, error) {
	if strings.EqualFold(text, "local") || strings.EqualFold(text, "default") {
		return z.login, nil
	}
	m := utcOffset.FindStringSubmatch(text)
	if m == nil {
		return z.named(text)
	}
	hours, _ := strconv.Atoi(m[3])
	minutes, _ := strconv.Atoi(m[4]) // 0 if there are none
	minutes += 60 * hours
	if eastwards := m[1] == "" && m[4] == "" || strings.EqualFold(m[1], "interval "); eastwards == (m[2] == "-") {
		minutes = -minutes
	}
	if minutes != 0 && (m[1] == "" && m[4] != "" || strings.EqualFold(m[1], "utc")) { // drivers write GMT, and mean it
		z.westward = text
	}
	return query.OffsetZone(minutes)
}

// zoneText returns the value of SET TIME ZONE for parse.
func zoneText(value []sqltext.Token) string {
	if len(value) > 1 && value[0].Is("interval") { // HOUR TO MINUTE may follow
		return "interval " + plain(value[1])
	}
	var text strings.Builder
	for _, t := range value {
		text.WriteString(plain(t))
	}
	return text.String()
}

// enter changes the state of the transaction. Its end undoes SET LOCAL of the time zone and the undoable settings, and a rollback also SET.
func (c *session) enter(state byte, commit bool) {
	s := c.settings
	if c.state == idle || state == idle {
		c.unpin()
	}
	if c.state != idle && state == idle {
		c.endCursors(commit)
		c.savepoints = nil
	}
	switch {
	case c.state == idle:
		s.zones.committed, s.committing, s.rollingBack = s.zones.lasting, s.undoable(), s.undoable()
	case state == idle && commit:
		s.setZone(s.zones.lasting)
		s.restore(s.committing)
	case state == idle:
		s.setZone(s.zones.committed)
		s.restore(s.rollingBack)
	}
	c.state = state
}

// reportZone tells the client if its time zone has changed.
func (c *session) reportZone() {
	z := &c.settings.zones
	if c.state == idle {
		c.settings.setZone(z.lasting)
	}
	if z.westward != "" {
		warning := failure{
			code: plainWarning, message: "the time zone " + z.westward + " counts westwards, as in PostgreSQL: + is behind UTC, and - is ahead",
			hint: "Use a name such as Asia/Shanghai.",
		}
		z.westward = ""
		c.backend.Send((*pgproto3.NoticeResponse)(warning.response("WARNING")))
	}
	if z.now != z.reported {
		z.reported = z.now
		c.backend.Send(&pgproto3.ParameterStatus{Name: "TimeZone", Value: c.settings.get("timezone")})
	}
}
