package pgserver

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/lake/query"
)

const (
	databaseName = "countinghouse"
	// The server emulates the catalogs of this version. Clients that are older than their
	// server print a warning.
	serverVersion    = "14.0"
	serverVersionNum = "140000"
)

// reportedSettings are sent to clients when they connect and when a setting changes.
var reportedSettings = []string{
	"application_name", "client_encoding", "DateStyle", "default_transaction_read_only", "in_hot_standby", "integer_datetimes", "IntervalStyle",
	"is_superuser", "server_encoding", "server_version", "session_authorization", "standard_conforming_strings", "TimeZone",
}

// settings are what SHOW shows and SET changes. Only statement_timeout, timezone, dialect, skip_clusters and the isolation levels have an effect. The
// others exist because clients expect them.
type settings struct {
	config  Config
	values  map[string]string // by their names in lower case
	login   map[string]string // what the connection began with, and RESET returns to
	timeout time.Duration
	zones   zones
	// The end of the transaction restores one of these.
	committing, rollingBack undoable

	checkSkipped func(names string) error
}

// undoable has the settings, besides the time zone, that a transaction can undo.
type undoable struct{ dialect, skipped string }

func (s *settings) undoable() undoable { return undoable{s.get(dialect), s.get(query.SkipSetting)} }

func (s *settings) restore(u undoable) {
	s.values[dialect], s.values[query.SkipSetting] = u.dialect, u.skipped
}

// keep makes the value of one setting, or of all, outlast a commit.
func (s *settings) keep(name string) {
	switch strings.ToLower(name) {
	case "all":
		s.committing = s.undoable()
	case dialect:
		s.committing.dialect = s.get(name)
	case query.SkipSetting:
		s.committing.skipped = s.get(name)
	}
}

var defaultSettings = map[string]string{
	"application_name": "", "bytea_output": "hex", "client_encoding": "UTF8", "client_min_messages": "notice", "datestyle": "ISO, MDY",
	"default_transaction_isolation": "read committed", "default_transaction_read_only": "on", "extra_float_digits": "1", "in_hot_standby": "off",
	"integer_datetimes": "on", "intervalstyle": "postgres", "is_superuser": "off", "jit": "off", "lc_collate": "C", "lc_ctype": "C", "max_identifier_length": "63",
	"max_index_keys": "32", "row_security": "on", "search_path": `"$user", public`, "server_encoding": "UTF8", "server_version": serverVersion,
	"server_version_num": serverVersionNum, "session_authorization": "", "standard_conforming_strings": "on", "timezone": "UTC",
	"transaction_isolation": "read committed", "transaction_read_only": "on", dialect: ownDialect, query.SkipSetting: "",
}

// fixedSettings cannot be changed, because values are always sent in these formats.
var fixedSettings = map[string]string{
	"client_encoding": "Clients must use UTF8.", "datestyle": "Dates are written as ISO 8601.",
	"intervalstyle": "", "server_version": "", "server_version_num": "",
	"standard_conforming_strings": "Write E'' for a text with escapes.", "transaction_read_only": "", "default_transaction_read_only": "",
}

func newSettings(c Config, zone func(name string) (*time.Location, error)) *settings {
	s := &settings{config: c, values: maps.Clone(defaultSettings), login: defaultSettings, zones: zones{named: zone}}
	s.zones.login, _ = zone("") // the default never fails
	s.setZone(s.zones.login)
	s.setTimeout(c.StatementTimeout)
	return s
}

func (s *settings) setTimeout(d time.Duration) {
	if d <= 0 || d > s.config.StatementTimeoutMax {
		d = s.config.StatementTimeoutMax
	}
	s.timeout = d
	s.values["statement_timeout"] = strconv.FormatInt(d.Milliseconds(), 10) + "ms"
}

func (s *settings) get(name string) string { return s.values[strings.ToLower(name)] }

func (s *settings) names() []string { return slices.Sorted(maps.Keys(s.values)) }

// set changes a setting. Fixed settings keep their value without an error, because nearly
// every client sets its date style when it connects, and then reads it
// back.
func (s *settings) set(name, value string) error {
	name = strings.ToLower(name)
	if name == "statement_timeout" {
		d, err := parseDuration(value)
		if err != nil {
			return &failure{code: invalidValue, message: "statement_timeout can not be " + quoteName(value), hint: "Give milliseconds, or a text such as '30s' or '5min'."}
		}
		s.setTimeout(d)
		return nil
	}
	if name == "timezone" {
		z, err := s.zones.parse(value)
		if err != nil {
			return &failure{code: invalidValue, message: err.Error()}
		}
		s.setZone(z)
		return nil
	}
	if name == query.SkipSetting {
		if err := s.checkSkipped(value); err != nil {
			return &failure{code: invalidValue, message: err.Error()}
		}
	}
	if name == dialect {
		if value = strings.ToLower(value); value != ownDialect && value != postgresDialect {
			return &failure{code: invalidValue, message: "there is no dialect " + quoteName(value), hint: "Use postgresql or duckdb."}
		}
	}
	if (name == isolation || name == defaultIsolation) && !isLevel(value) {
		return noLevel(value)
	}
	if name == "client_encoding" {
		if !isUTF8(value) {
			return &failure{code: invalidValue, message: "the encoding " + value + " is not supported", hint: fixedSettings[name]}
		}
	}
	if _, fixed := fixedSettings[name]; !fixed {
		s.values[name] = value
	}
	return nil
}

func isUTF8(encoding string) bool {
	plain := strings.ToUpper(strings.Trim(strings.ReplaceAll(encoding, "-", ""), "'"))
	return plain == "UTF8" || plain == "UNICODE"
}

// reset restores the default of one setting, or of all.
func (s *settings) reset(name string) {
	name = strings.ToLower(name)
	switch value, ok := s.login[name]; {
	case name == "all":
		s.values = maps.Clone(s.login)
		s.setTimeout(s.config.StatementTimeout)
		s.setZone(s.zones.login)
	case name == "timezone", name == "time": // RESET TIME ZONE
		s.setZone(s.zones.login)
	case name == "statement_timeout":
		s.setTimeout(s.config.StatementTimeout)
	case ok:
		s.values[name] = value
	default:
		delete(s.values, name)
	}
	s.keep(name)
}

var durationUnits = map[string]time.Duration{
	"": time.Millisecond, "us": time.Microsecond, "ms": time.Millisecond, "s": time.Second, "min": time.Minute, "h": time.Hour, "d": 24 * time.Hour,
}

// parseDuration reads a duration as PostgreSQL writes it.
func parseDuration(s string) (time.Duration, error) {
	s = strings.TrimSpace(s)
	digits := strings.TrimRight(s, "abcdefghijklmnopqrstuvwxyz ")
	unit, ok := durationUnits[strings.TrimSpace(s[len(digits):])]
	n, err := strconv.ParseInt(digits, 10, 32)
	if err == nil && !ok {
		err = strconv.ErrSyntax
	}
	return time.Duration(n) * unit, err
}
