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

func (s *settings) setZone(z *time.Location) {
	name := z.String()
	if ahead := strings.TrimPrefix(name, "GMT"); strings.Contains(ahead, ":") { // in the form of POSIX; see parseZone
		name = "<" + ahead + ">" + strings.NewReplacer("+", "-", "-", "+").Replace(ahead)
	}
	s.zone = z
	s.put("timezone", name)
}

// utcOffset matches a distance from UTC, such as 8, +08:00 or GMT-8.
var utcOffset = regexp.MustCompile(`(?i)^(interval |utc|gmt|<[^>]*>)?([+-]?)(\d\d?)(?::(\d\d)(?::00)?)?$`)

// parseZone reads a time zone as PostgreSQL does. A number or an interval counts eastwards. Every other offset follows
// POSIX and counts westwards.
func (s *settings) parseZone(text string) (*time.Location, error) {
	if strings.EqualFold(text, "local") || strings.EqualFold(text, "default") {
		return s.login.zone, nil
	}
	m := utcOffset.FindStringSubmatch(text)
	if m == nil {
		return s.namedZone(text)
	}
	hours, _ := strconv.Atoi(m[3])
	minutes, _ := strconv.Atoi(m[4]) // 0 if there are none
	minutes += 60 * hours
	if eastwards := m[1] == "" && m[4] == "" || strings.EqualFold(m[1], "interval "); eastwards == (m[2] == "-") {
		minutes = -minutes
	}
	if minutes != 0 && (m[1] == "" && m[4] != "" || strings.EqualFold(m[1], "utc")) { // drivers write GMT, and mean it
		s.westward = text
	}
	return query.OffsetZone(minutes)
}

// zoneText returns the value of SET TIME ZONE for parseZone.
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

// enter changes the state of the transaction. Statements outside BEGIN form one too, until the client is told that the
// server is ready.
func (c *session) enter(state byte, commit bool) {
	if state == idle {
		c.settings.endTransaction(commit)
		c.began = time.Time{}
	} else {
		c.noteBegin()
	}
	if c.state == idle || state == idle {
		c.unpin()
	}
	if c.state != idle && state == idle {
		c.endCursors(commit)
		c.savepoints = nil
	}
	c.state = state
}

// noteBegin fixes now() until the transaction ends.
func (c *session) noteBegin() {
	if c.began.IsZero() {
		c.began = time.Now()
	}
}

// warnOfZone tells the client if its time zone may not be what it meant.
func (c *session) warnOfZone() {
	s := c.settings
	if s.westward != "" {
		warning := failure{
			code: plainWarning, message: "the time zone " + s.westward + " counts westwards, as in PostgreSQL: + is behind UTC, and - is ahead",
			hint: "Use a name such as Asia/Shanghai.",
		}
		s.westward = ""
		c.backend.Send((*pgproto3.NoticeResponse)(warning.response("WARNING")))
	}
}
