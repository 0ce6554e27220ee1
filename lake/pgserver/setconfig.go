package pgserver

// DuckDB knows nothing of a session's settings. So current_setting, set_config and pg_settings become constants, and a
// statement that has them is translated again each time that it runs.

import (
	"slices"
	"strconv"
	"strings"

	"github.com/countinghouse/countinghouse/lake/query"
	"github.com/countinghouse/countinghouse/lake/query/sqltext"
)

// settingUse is what one translation of a statement does with the settings.
type settingUse struct {
	values  []*string // of the parameters; nil until the statement runs
	after   *settings // a copy with the changes so far; nil if the statement uses no setting
	changes []change  // the session makes them when the statement returns a row
	err     error
}

// used returns the settings that the statement sees at this point.
func (t *translator) used() *settings {
	if t.use.after == nil {
		copied := *t.settings
		t.use.after = &copied
	}
	return t.use.after
}

// settingArguments reads the arguments of the next call, if all are constants or parameters. A NULL is nil. mention is
// an expression that keeps the parameters in the statement, with the given types.
func (t *translator) settingArguments(types ...string) (values []*string, mention string, ok bool) {
	n := t.call()
	if n < 4 {
		return nil, "", false
	}
	for i, argument := range splitArguments(t.in[t.at+2 : t.at+n-1]) {
		if len(argument) == 3 && argument[1].Is("::") && slices.ContainsFunc([]string{"text", "varchar", "bool", "boolean"}, argument[2].Is) {
			argument = argument[:1]
		}
		if len(argument) != 1 || i == len(types) {
			return nil, "", false
		}
		var value *string
		switch text, isConstant := constantText(argument[0]); {
		case argument[0].Kind == sqltext.Parameter:
			mention += ", " + text + "::" + types[i] + "::VARCHAR"
			if number, _ := strconv.Atoi(text[1:]); number > 0 && number <= len(t.use.values) {
				value = t.use.values[number-1]
			}
		case argument[0].Is("null"):
		case argument[0].Is("true"), argument[0].Is("false"), isConstant && argument[0].Name() == "":
			value = &text
		default:
			return nil, "", false
		}
		values = append(values, value)
	}
	return values, mention, true
}

func isTrue(value *string) bool { return value != nil && on.MatchString(*value) }

// currentSetting translates a call of current_setting.
func (t *translator) currentSetting() {
	s := t.used()
	arguments, mention, ok := t.settingArguments("VARCHAR", "BOOLEAN")
	if !ok {
		t.put(2, catalogSchema+".setting_in("+s.asMap()+",")
		t.clauses = append(t.clauses, "")
		return
	}
	result := "NULL::VARCHAR"
	if arguments[0] != nil {
		name := strings.ToLower(*arguments[0])
		mayLack := len(arguments) == 2 && isTrue(arguments[1])
		if value, found := s.values[name]; found {
			result = literal(value)
		} else if !mayLack && !idleSetting.MatchString(name) {
			t.use.err = noSetting(name)
		}
	}
	if mention != "" {
		result = catalogSchema + ".current_setting([" + result + mention + "])"
	}
	t.put(t.call(), result)
}

// setConfig translates a call of set_config.
func (t *translator) setConfig() {
	s, result := t.used(), "NULL::VARCHAR"
	arguments, mention, _ := t.settingArguments("VARCHAR", "VARCHAR", "BOOLEAN")
	isColumn := slices.Equal(t.clauses, []string{"select"}) && slices.ContainsFunc([]string{"select", ","}, t.last().Is)
	if !isColumn || len(arguments) != 3 || arguments[0] == nil {
		t.use.err = &failure{code: featureNotSupported, message: "set_config must be a column of the outermost SELECT, and takes three constants or parameters"}
	} else {
		k := change{name: strings.ToLower(*arguments[0]), resets: arguments[1] == nil, local: isTrue(arguments[2])}
		if !k.resets {
			k.value = *arguments[1]
		}
		if err := s.apply(k); err != nil {
			t.use.err = err
		}
		t.use.changes, result = append(t.use.changes, k), literal(s.get(k.name))
	}
	t.put(t.call(), catalogSchema+".set_config(["+result+mention+"])")
}

// settingsView translates pg_settings in FROM.
func (t *translator) settingsView() {
	call, next := catalogSchema+".pg_settings("+t.used().asMap()+")", t.peek(1).Name()
	isAlias := next != "" && !keywords[next]
	if !isAlias && next != "as" {
		call += " AS pg_settings"
	}
	t.put(1, call)
}

// asMap returns the settings as an SQL expression.
func (s snapshot) asMap() string {
	var entries []string
	for _, name := range s.names() {
		entries = append(entries, literal(name)+": "+literal(s.values[name]))
	}
	return "MAP {" + strings.Join(entries, ", ") + "}"
}

// withSettings returns the portal's query for the session's present settings.
func (p *portal) withSettings() (*query.Statement, error) {
	c, s := p.session, p.of
	if s.source == nil {
		return s.query, nil
	}
	use := settingUse{values: p.values}
	text := c.translate(sqltext.Tokens(s.source.text), &use)
	p.changes = use.changes
	if use.err != nil || text == s.source.translated {
		return s.query, use.err
	}
	return p.conn.Prepare(c.skipping(p.ctx), text, s.source.types)
}

// source is what a statement that uses settings is prepared from.
type source struct {
	text       string
	types      []string
	translated string
}

// makeChanges does what the portal's calls of set_config ask for.
func (p *portal) makeChanges() error {
	for _, k := range p.changes {
		if err := p.session.change(k); err != nil {
			return err
		}
	}
	p.changes = nil
	return nil
}
