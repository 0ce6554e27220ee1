package pgserver

// DuckDB knows nothing of a session's settings. So the macros current_setting, set_config and pg_settings call back, by
// a key that each run of a statement gets anew.

import (
	"crypto/rand"
	"encoding/json"
	"slices"
	"strings"
	"sync"

	"github.com/countinghouse/countinghouse/lake/query"
)

// settingsKey stands for that key in a translated statement. No user's text has it by chance.
var settingsKey = rand.Text()

// misplacedSet stands for a call of set_config that the server refuses.
var misplacedSet = "misplaced_" + settingsKey

var errMisplacedSet = &failure{code: featureNotSupported, message: "set_config must be a column of the outermost SELECT"}

// settingUse is what one run of a statement does with the settings. DuckDB's threads call it, so it works on a copy.
type settingUse struct {
	end  func()
	rows map[string]string // see liveRows

	mu       sync.Mutex
	settings settings
	changes  []change // at most one for each setting
	made     int      // how many of the changes the session has made
	err      error    // the last refusal, of which DuckDB keeps only the text
}

// useSettings returns a translated statement with a key to the present settings. The caller ends the use.
func (c *session) useSettings(text string) (string, *settingUse) {
	u := &settingUse{settings: *c.settings, rows: c.liveRows(text)}
	var key string
	key, u.end = c.server.engine.Lend(u.answer)
	return strings.ReplaceAll(text, settingsKey, key), u
}

// settingCall is a call of current_setting or set_config, or for the rows of a view, as catalog.sql writes it.
type settingCall struct {
	Name, Value          *string
	MayLack, Sets, Local bool
	View                 string
}

func (u *settingUse) answer(argument string) (*string, error) {
	var call settingCall
	if err := json.Unmarshal([]byte(argument), &call); err != nil {
		return nil, err
	}
	if rows, isView := u.rows[call.View]; isView {
		return &rows, nil
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if call.Sets {
		if err := u.set(call); err != nil {
			u.err = err
			return nil, err
		}
	}
	if call.Name == nil {
		return nil, nil
	}
	name := strings.ToLower(*call.Name)
	if value, found := u.settings.values[name]; found {
		return &value, nil
	}
	if call.MayLack || call.Sets || idleSetting.MatchString(name) {
		return nil, nil
	}
	u.err = noSetting(name)
	return nil, u.err
}

func (u *settingUse) set(call settingCall) error {
	if call.Name == nil {
		return &failure{code: invalidValue, message: "set_config needs a name"}
	}
	k := change{name: strings.ToLower(*call.Name), resets: call.Value == nil, local: call.Local}
	if !k.resets {
		k.value = *call.Value
	}
	switch {
	case slices.Contains(u.changes, k):
		return nil
	case slices.ContainsFunc(u.changes, func(earlier change) bool { return earlier.name == k.name }): // DuckDB computes rows in any order
		return &failure{code: featureNotSupported, message: "a statement can give " + quoteName(k.name) + " only one value"}
	case len(u.changes) == settingsMax:
		return &failure{code: limitExceeded, message: "the statement changes too many settings"}
	}
	if err := u.settings.apply(k); err != nil {
		return err
	}
	u.changes = append(u.changes, k)
	return nil
}

// cause returns the refusal that has made a statement fail, or else err. u may be nil.
func (u *settingUse) cause(err error) error {
	if u == nil || err == nil {
		return err
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.err != nil && strings.Contains(err.Error(), u.err.Error()) {
		return u.err
	}
	return err
}

// source is what a statement that uses settings is prepared from.
type source struct {
	text  string // translated
	types []string
}

// withSettings returns the portal's query for the session's present settings.
func (p *portal) withSettings() (*query.Statement, error) {
	c, s := p.session, p.of
	if s.source == nil {
		return s.query, nil
	}
	var text string
	text, p.use = c.useSettings(s.source.text)
	return p.conn.Prepare(c.skipping(p.ctx), text, s.source.types)
}

// makeChanges does what the portal's calls of set_config have asked for so far.
func (p *portal) makeChanges() error {
	u := p.use
	if u == nil {
		return nil
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	for ; u.made < len(u.changes); u.made++ {
		if err := p.session.change(u.changes[u.made]); err != nil {
			return err
		}
	}
	return nil
}
