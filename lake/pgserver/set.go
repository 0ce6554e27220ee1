package pgserver

import (
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/countinghouse/countinghouse/lake/internal/sqlshape"
	"github.com/countinghouse/countinghouse/lake/query/sqltext"
)

// settingPhrases are the settings that SET, RESET and SHOW also know by keywords.
var settingPhrases = map[string]string{
	"time zone": "timezone", "transaction isolation level": isolation, "session authorization": sessionUser, "authorization": sessionUser,
	"names": "client_encoding", "schema": "search_path",
}

// settingName reads a name such as app.account or TIME ZONE, and returns the tokens after it.
func settingName(tokens []sqltext.Token) (name string, rest []sqltext.Token) {
	if len(tokens) == 0 {
		return "", nil
	}
	name, rest = tokens[0].Name(), tokens[1:]
	for len(rest) > 1 && rest[0].Is(".") {
		name, rest = name+"."+rest[1].Name(), rest[2:]
	}
	for phrase, setting := range settingPhrases {
		words := strings.Fields(phrase)
		if !isCustom(name) && len(tokens) >= len(words) && slices.EqualFunc(tokens[:len(words)], words, sqltext.Token.Is) {
			return setting, tokens[len(words):]
		}
	}
	return strings.ToLower(name), rest
}

var errSetSyntax = &failure{code: syntaxError, message: "SET needs a name and a value", hint: "A value is a word, a number, or a text in plain quotes."}

// set parses the tokens after SET: SESSION or LOCAL, a name, TO or =, and a value.
func (c *session) set(tokens []sqltext.Token) (*command, error) {
	if len(tokens) < 2 {
		return nil, errSetSyntax
	}
	first, _ := settingName(tokens)
	local := first == "local"
	if local || first == "session" {
		tokens = tokens[1:]
	}
	name, value := settingName(tokens)
	if len(value) > 0 && slices.ContainsFunc([]string{"=", "to"}, value[0].Is) {
		value = value[1:]
	}
	k := &command{tag: "SET"}
	switch {
	case len(value) == 0:
		return nil, errSetSyntax
	case name == "transaction" && value[0].Is("snapshot"):
		return nil, &failure{code: featureNotSupported, message: "connections cannot share a snapshot", hint: "Give their queries the same bound on global_seq."}
	case tokens[0].Is("transaction") && !isCustom(name):
		k.run = func() error { return c.setLevel(isolation, levelIn(tokens)) }
	case name == "characteristics":
		k.run = func() error { return c.setLevel(defaultIsolation, levelIn(tokens)) }
	case name == "constraints": // there are none
	case len(value) == 1 && value[0].Is("default"):
		k.run = func() error { return c.change(change{name: name, local: local, resets: true}) }
	default:
		text, ok := settingText(name, value)
		if !ok {
			return nil, errSetSyntax
		}
		k.run = func() error { return c.change(change{name: name, value: text, local: local}) }
	}
	return k, nil
}

// settingText returns the value of a SET, which may be a list.
func settingText(name string, value []sqltext.Token) (text string, ok bool) {
	if name == "timezone" {
		return zoneText(value), true
	}
	var parts []string
	for _, part := range splitArguments(value) {
		sign := ""
		if len(part) == 2 && part[0].Is("-") {
			sign, part = "-", part[1:]
		}
		if len(part) != 1 {
			return "", false
		}
		if text, ok = constantText(part[0]); !ok {
			return "", false
		}
		if name == searchPath && text == "$user" { // tools look for it in quotes
			text = quoteName(text)
		}
		parts = append(parts, sign+text)
	}
	return strings.Join(parts, ", "), true
}

// constantText returns what a word, a number or a string without escapes stands for.
func constantText(t sqltext.Token) (text string, ok bool) {
	switch t.Kind {
	case sqltext.Word, sqltext.Quoted:
		return t.Name(), true
	case sqltext.String:
		if !strings.Contains(t.Text, `\`) {
			t.Text = strings.TrimLeft(t.Text, "eE")
		}
		return plain(t), strings.HasPrefix(t.Text, "'")
	}
	return t.Text, t.Kind == sqltext.Number
}

// reset parses the tokens after RESET.
func (c *session) reset(tokens []sqltext.Token) (*command, error) {
	name, rest := settingName(tokens)
	if name == "" || len(rest) > 0 {
		return nil, &failure{code: syntaxError, message: "RESET needs one name, or ALL"}
	}
	return &command{tag: "RESET", run: func() error { return c.change(change{name: name, resets: true}) }}, nil
}

// change changes a setting, and tells the client what it must know.
func (c *session) change(k change) error {
	if k.name == isolation && c.pinned != nil && !strings.EqualFold(k.value, c.settings.get(isolation)) {
		return &failure{code: activeTransaction, message: "the isolation level must be set before any query"}
	}
	if err := c.settings.apply(k); err != nil {
		return err
	}
	c.reportSettings()
	now := c.settings.get(k.name)
	fixed := fixedSettings[k.name]
	keepsStyle := fixed.warns && !strings.HasPrefix(strings.ToLower(now), strings.ToLower(k.value))
	keepsPath := k.name == searchPath && k.value == catalogPath
	if keepsStyle || keepsPath {
		warning := failure{code: plainWarning, message: k.name + " stays " + now, hint: fixed.hint}
		c.backend.Send((*pgproto3.NoticeResponse)(warning.response("WARNING")))
	}
	return nil
}

// reportSettings sends the reportedSettings that have changed since the last call.
func (c *session) reportSettings() {
	s := c.settings
	for _, name := range reportedSettings {
		if s.reported.values == nil || s.reported.get(name) != s.get(name) {
			c.backend.Send(&pgproto3.ParameterStatus{Name: name, Value: s.get(name)})
		}
	}
	s.reported = s.snapshot
}

func splitArguments(tokens []sqltext.Token) (each [][]sqltext.Token) {
	groups, begin := sqlshape.Groups(tokens), 0
	for i := 0; i < len(tokens); i = max(i, groups[i]) + 1 {
		if tokens[i].Is(",") {
			each, begin = append(each, tokens[begin:i]), i+1
		}
	}
	return append(each, tokens[begin:])
}
