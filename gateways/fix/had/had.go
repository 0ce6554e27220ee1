// Package had reads which execution reports a FIX client has that begins a new session.
package had

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/gateways/fix/tags"
	"github.com/countinghouse/countinghouse/gateways/fix/wire"
	"github.com/countinghouse/countinghouse/record"
)

// lateMax is how much later a shard may have had its records than others. A client that has a report of one may lack older
// ones of another.
const lateMax = time.Minute

// Reports are those that a client has. They are zero if it does not say.
type Reports struct {
	Until time.Time         // all before, of instruments that are not in Read
	Read  map[string]uint64 // all up to this record of the instrument's stream
	sure  time.Time         // zero, or since when the client has no others
}

// execID matches the ExecID of a report that a record has made.
var execID = regexp.MustCompile(`^(.+)-([0-9]+)(-[mt])?$`)

// By reads RawData of a Logon.
func By(logon wire.Message) (has Reports, err error) {
	fields := strings.Fields(logon.Get(tags.RawData))
	if len(fields) == 0 {
		return has, nil
	}
	if has.Until, err = time.Parse("20060102-15:04:05", fields[0]); err != nil {
		return has, fmt.Errorf("RawData (96): %.40q: begin with the TransactTime (60) of your last report, or leave it out", fields[0])
	}
	has.Until, has.Read = has.Until.Add(-lateMax), map[string]uint64{}
	for _, id := range fields[1:] {
		has.add(id)
	}
	return has, nil
}

// Note returns a text for Told. It says that a session reports on an account since a time, and which reports its client had then.
func Note(account uint64, since time.Time, has Reports) string {
	if has.Until.IsZero() {
		has.Until = since.Add(-lateMax)
	}
	note := fmt.Appendf(nil, "%d %d %d", account, since.UnixMicro(), has.Until.UnixMicro())
	for instrument, seq := range has.Read {
		note = fmt.Appendf(note, " %s-%d", instrument, seq)
	}
	return string(note)
}

// Told returns which reports the client of a session has, by account. cursors has the last record that
// the session has reported, by names like "1000 IF2501".
func Told(notes []string, cursors map[string]uint64) map[uint64]Reports {
	all := map[uint64]Reports{}
	for _, note := range notes {
		var account uint64
		var since, until int64
		if _, err := fmt.Sscanf(note, "%d %d %d", &account, &since, &until); err != nil {
			continue
		}
		has := Reports{Until: time.UnixMicro(until), Read: map[string]uint64{}, sure: time.UnixMicro(since)}
		fields := strings.Fields(note)
		for _, id := range fields[3:] {
			has.add(id)
		}
		for stream, seq := range cursors {
			if instrument, own := strings.CutPrefix(stream, fields[0]+" "); own {
				has.Read[instrument] = seq
			}
		}
		all[account] = has
	}
	return all
}

// add notes that the client has a report and all before it of the same instrument.
func (h *Reports) add(id string) {
	parts := execID.FindStringSubmatch(id)
	if parts == nil { // it is of an answer that no record has made
		return
	}
	if seq, err := strconv.ParseUint(parts[2], 10, 64); err == nil { // else no record has such a number
		h.Read[parts[1]] = max(h.Read[parts[1]], seq)
	}
}

// Doubtful reports whether the client may have the report of a record that it may lack.
func (h *Reports) Doubtful(r *record.Record) bool {
	_, known := h.Read[r.Instrument.String()]
	return h.sure.IsZero() || !known && time.Unix(0, r.Time).Before(h.sure)
}

// Lack reports whether the client may lack the report of a record.
func (h *Reports) Lack(r *record.Record) bool {
	if last, known := h.Read[r.Instrument.String()]; known {
		return r.Seq > last
	}
	return !time.Unix(0, r.Time).Before(h.Until)
}
