package pgserver

import (
	"fmt"
	"maps"
	"math"
	"regexp"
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

// snapshot has the values of all settings at one moment. Its map is never changed, so snapshots can share it.
type snapshot struct {
	values  map[string]string // by their names in lower case
	timeout time.Duration
	zone    *time.Location
}

func (s snapshot) get(name string) string { return s.values[strings.ToLower(name)] }

func (s snapshot) names() []string { return slices.Sorted(maps.Keys(s.values)) }

func (s *snapshot) put(name, value string) {
	if old, found := s.values[name]; !found || old != value {
		s.values = maps.Clone(s.values)
		s.values[strings.Clone(name)] = strings.Clone(value) // not a part of a long statement
	}
}

// take gives one setting the value that it has in another snapshot.
func (s *snapshot) take(name string, from snapshot) {
	s.put(name, from.values[name])
	switch name {
	case "timezone":
		s.zone = from.zone
	case "statement_timeout":
		s.timeout = from.timeout
	}
}

// settings are what SHOW shows and SET changes. Only the timeouts, timezone, dialect, skip_clusters and the
// isolation levels affect statements.
type settings struct {
	snapshot
	login     snapshot // after RESET
	committed snapshot // after ROLLBACK
	lasting   snapshot // after COMMIT; SET LOCAL does not change it
	reported  snapshot // what the client was told last
	westward  string   // an offset that was read as in POSIX, until the client is warned

	config       Config
	user         string
	namedZone    func(name string) (*time.Location, error)
	checkSkipped func(names string) error
}

const (
	settingsMax     = 256     // of a session
	settingBytesMax = 8 << 10 // of a name with its value
	sessionUser     = "session_authorization"
)

var defaultSettings = map[string]string{
	"application_name": "", "bytea_output": "hex", "client_encoding": "UTF8", "client_min_messages": "notice", "datestyle": "ISO, MDY",
	"default_transaction_isolation": "read committed", "default_transaction_read_only": "on", "extra_float_digits": "1", "in_hot_standby": "off",
	"integer_datetimes": "on", "intervalstyle": "postgres", "is_superuser": "off", "jit": "off", "lc_collate": "C", "lc_ctype": "C", "max_identifier_length": "63",
	"max_index_keys": "32", "row_security": "on", "search_path": `"$user", public`, "server_encoding": "UTF8", "server_version": serverVersion,
	"server_version_num": serverVersionNum, "session_authorization": "", "standard_conforming_strings": "on", "timezone": "UTC",
	"transaction_isolation": "read committed", "transaction_read_only": "on", dialectSetting: ownDialect, query.SkipSetting: "",
	lockTimeout: "0", idleTimeout: "0", idleTransactionTimeout: "0", "transaction_timeout": "0", "temp_file_limit": "-1",
}

var on = regexp.MustCompile(`(?i)^(on|t|true|y|yes|1)$`)

// fixedSettings keep their values. Each accepts what drivers send when they connect, and refuses the rest.
var fixedSettings = map[string]struct {
	accepts *regexp.Regexp
	warns   bool // if the value differs from the one that stays
	hint    string
}{
	"client_encoding":             {accepts: regexp.MustCompile(`(?i)^'?(utf-?8|unicode)'?$`), hint: "Clients must use UTF8."},
	"datestyle":                   {accepts: regexp.MustCompile(`(?i)^(iso|mdy|dmy|ymd|us|[, ])+$`), warns: true, hint: "Dates are written as ISO 8601."},
	"intervalstyle":               {accepts: regexp.MustCompile(`(?i)^(postgres|iso_8601)$`), warns: true},
	"bytea_output":                {accepts: regexp.MustCompile(`(?i)^(hex|escape)$`), warns: true},
	"standard_conforming_strings": {accepts: on, hint: "Write E'' for a text with escapes."},
	"transaction_timeout":         {accepts: regexp.MustCompile(`^0+ *[a-z]*$`), hint: "Set statement_timeout and " + idleTransactionTimeout + "."},
	"temp_file_limit":             {accepts: regexp.MustCompile(`^-1$`), hint: "All sessions share the server's bound."},
	"transaction_read_only":       {accepts: onOrOff}, "default_transaction_read_only": {accepts: onOrOff},

	"server_version": {}, "server_version_num": {}, "server_encoding": {}, "integer_datetimes": {}, "in_hot_standby": {}, "is_superuser": {},
	"lc_collate": {}, "lc_ctype": {}, "max_identifier_length": {}, "max_index_keys": {},
}

func isUTF8(encoding string) bool {
	return fixedSettings["client_encoding"].accepts.MatchString(encoding)
}

var onOrOff = regexp.MustCompile(on.String() + `|^(off|f|false|n|no|0)$`)

// idleSetting matches the settings of PostgreSQL that change no answer here: those of its planner, memory, locks, logs
// and writes. A session only remembers them.
var idleSetting = regexp.MustCompile(`^(enable_\w*(scan|join|loop|agg|aggregate|sort|material|memoize|merge|append|hash|pruning)|` +
	`(jit|geqo|log|track|tcp|ssl|lc|wal|effective|parallel|max_parallel|min_parallel|default_table|xml)\w*|\w+_(cost|collapse_limit|buffers|deferrable)|` +
	`(maintenance_)?work_mem|hash_mem_multiplier|temp_tablespaces|deadlock_timeout|client_connection_check_interval|` +
	`plan_cache_mode|cursor_tuple_fraction|constraint_exclusion|synchronous_commit|synchronize_seqscans|check_function_bodies|escape_string_warning|` +
	`backslash_quote|default_(statistics_target|text_search_config|with_oids)|session_replication_role|max_connections|block_size|role)$`)

// isCustom reports whether a setting is an application's own variable, such as app.account.
func isCustom(name string) bool { return strings.Contains(name, ".") }

func noSetting(name string) error {
	return &failure{code: undefinedObject, message: "there is no setting " + quoteName(name), hint: "SHOW ALL lists them. A variable of your own needs a dot, as in SET app.account = 7."}
}

func newSettings(c Config, zone func(name string) (*time.Location, error)) *settings {
	s := &settings{config: c, snapshot: snapshot{values: defaultSettings}, namedZone: zone}
	z, _ := zone("") // the default never fails
	s.setZone(z)
	s.setTimeout(c.StatementTimeout)
	s.login = s.snapshot
	return s
}

// logIn takes the settings of a connection's first message. Clients read the fixed ones back, so of these only the
// encoding must fit.
func (s *settings) logIn(given map[string]string) error {
	for name, value := range given {
		name = strings.ToLower(name)
		if _, isFixed := fixedSettings[name]; isFixed && name != "client_encoding" {
			continue
		}
		if err := s.set(name, value); err != nil {
			return err
		}
	}
	s.login, s.lasting, s.committed = s.snapshot, s.snapshot, s.snapshot
	return nil
}

func (s *settings) setTimeout(d time.Duration) {
	if d <= 0 || d > s.config.StatementTimeoutMax {
		d = s.config.StatementTimeoutMax
	}
	s.timeout = d
	s.put("statement_timeout", strconv.FormatInt(d.Milliseconds(), 10)+"ms")
}

// change is what a SET, a RESET or a call of set_config asks for.
type change struct {
	name, value string // the name is in lower case
	resets      bool
	local       bool // it ends with the transaction
}

func (s *settings) apply(k change) error {
	_, exists := s.values[k.name]
	switch {
	case k.resets && k.name == "all":
		s.resetAll()
		return nil
	case !exists && !isCustom(k.name) && !idleSetting.MatchString(k.name):
		return noSetting(k.name)
	case k.resets && !exists:
		return nil
	case k.resets:
		s.take(k.name, s.login)
	default:
		if err := s.set(k.name, k.value); err != nil {
			return err
		}
	}
	if !k.local {
		s.lasting.take(k.name, s.snapshot)
	}
	return nil
}

func (s *settings) resetAll() {
	level := s.get(isolation)
	s.restore(s.login)
	s.put(isolation, level)
	s.lasting = s.snapshot
}

// restore returns to an earlier snapshot. As in PostgreSQL, a variable that has been set since stays, and is empty.
func (s *settings) restore(earlier snapshot) {
	for name := range s.values {
		if isCustom(name) {
			earlier.put(name, earlier.values[name])
		}
	}
	s.snapshot = earlier
}

// endTransaction undoes SET LOCAL, and without a commit also SET.
func (s *settings) endTransaction(commit bool) {
	if commit {
		s.committed = s.lasting
	}
	s.restore(s.committed)
	s.lasting, s.committed = s.snapshot, s.snapshot
}

// set checks a value, and makes it the present one.
func (s *settings) set(name, value string) error {
	if err := s.checkRoom(name, value); err != nil {
		return err
	}
	if fixed, isFixed := fixedSettings[name]; isFixed {
		if fixed.accepts == nil || !fixed.accepts.MatchString(value) {
			return &failure{code: invalidValue, message: name + " stays " + s.get(name) + ", and cannot be " + quoteName(value), hint: fixed.hint}
		}
		return nil
	}
	switch name {
	case "statement_timeout", lockTimeout, idleTimeout, idleTransactionTimeout:
		return s.setDuration(name, value)
	case searchPath:
		if value == catalogPath {
			return nil
		}
		if err := checkPath(value); err != nil {
			return err
		}
	case "timezone":
		z, err := s.parseZone(value)
		if err != nil {
			return &failure{code: invalidValue, message: err.Error()}
		}
		s.setZone(z)
		return nil
	case query.SkipSetting:
		if err := s.checkSkipped(value); err != nil {
			return &failure{code: invalidValue, message: err.Error()}
		}
	case dialectSetting:
		if value = strings.ToLower(value); value != ownDialect && value != postgresDialect {
			return &failure{code: invalidValue, message: "there is no dialect " + quoteName(value), hint: "Use postgresql or duckdb."}
		}
	case isolation, defaultIsolation:
		if value = strings.ToLower(value); !isLevel(value) {
			return noLevel(value)
		}
	case "role", sessionUser:
		if value != s.user && value != "none" {
			return &failure{code: featureNotSupported, message: "a session cannot become " + quoteName(value), hint: "There are no roles: every user reads all rows."}
		}
	}
	s.put(name, value)
	return nil
}

func (s *settings) checkRoom(name, value string) error {
	_, exists := s.values[name]
	isFull := !exists && len(s.values) >= settingsMax
	if isFull || len(name)+len(value) > settingBytesMax {
		return &failure{code: limitExceeded, message: fmt.Sprintf("a session has at most %d settings of %d bytes each", settingsMax, settingBytesMax)}
	}
	return nil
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
	if err == nil && n > int64(math.MaxInt64/unit) {
		err = strconv.ErrRange
	}
	return time.Duration(n) * unit, err
}
