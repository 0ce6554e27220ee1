// Package params reads the parameters of calls.
package params

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/gateways/fapi/errcode"
)

// Values are a call's parameters by name.
type Values map[string]string

// Text returns a required parameter.
func (v Values) Text(name string) (string, error) {
	if text := v[name]; text != "" {
		return text, nil
	}
	return "", errcode.Fail(errcode.Missing, "%s: is required", name)
}

// Integer returns a parameter between two bounds, or its default.
func (v Values) Integer(name string, lo, hi, fallback int64) (int64, error) {
	text := v[name]
	if text == "" {
		return fallback, nil
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < lo || n > hi {
		return 0, errcode.Fail(errcode.Invalid, "%s: %q: use %d to %d", name, text, lo, hi)
	}
	return n, nil
}

// Lots returns a volume, which may be written like 2.000.
func (v Values) Lots(name string) (int64, error) {
	text, err := v.Text(name)
	if err != nil {
		return 0, err
	}
	whole, fraction, _ := strings.Cut(text, ".")
	if whole == "" || strings.Trim(fraction, "0") != "" {
		return 0, errcode.Fail(errcode.Precision, "%s: %.40q: use whole lots", name, text)
	}
	if n, err := strconv.ParseInt(whole, 10, 64); err == nil && n <= 0 {
		return 0, errcode.Fail(errcode.NoVolume, "%s: %q: use 1 or more", name, text)
	}
	return Values{name: whole}.Integer(name, 1, math.MaxInt64, 0)
}

// Bool returns a boolean parameter, false if it is absent.
func (v Values) Bool(name string) (bool, error) {
	switch strings.ToLower(v[name]) {
	case "true":
		return true, nil
	case "false", "":
		return false, nil
	}
	return false, errcode.Fail(errcode.Invalid, "%s: %q: use true or false", name, v[name])
}

// OneOf returns an error if a parameter is present and has none of some values.
func (v Values) OneOf(name string, values ...string) error {
	if v[name] == "" || slices.Contains(values, v[name]) {
		return nil
	}
	return errcode.Fail(errcode.Invalid, "%s: %.40q: use %s", name, v[name], strings.Join(values, " or "))
}

// Millis returns a time parameter in Unix nanoseconds, or its default.
func (v Values) Millis(name string, fallback int64) (int64, error) {
	ms, err := v.Integer(name, 0, 1<<43, -1)
	if err != nil || ms < 0 {
		return fallback, err
	}
	return ms * int64(time.Millisecond), nil
}

// List returns the elements of the first named parameter that is present. It must be a JSON list of strings and
// numbers.
func (v Values) List(names ...string) ([]string, error) {
	for _, name := range names {
		if v[name] == "" {
			continue
		}
		var all []any
		err := decode(v[name], &all)
		out := make([]string, len(all))
		for i := range all {
			var plain bool
			if out[i], plain = textOf(all[i]); !plain {
				err = errList
			}
		}
		if err != nil {
			return nil, errcode.Fail(errcode.Invalid, "%s: %.60q: use a JSON list like [1, 2]", name, v[name])
		}
		return out, nil
	}
	return nil, nil
}

// Objects returns a parameter that is a JSON list of objects. Each has parameters of its own.
func (v Values) Objects(name string) ([]Values, error) {
	var all []map[string]any
	err := decode(v[name], &all)
	out := make([]Values, len(all))
	for i := range all {
		out[i] = Values{}
		for field, value := range all[i] {
			var plain bool
			if out[i][field], plain = textOf(value); !plain {
				err = errList
			}
		}
	}
	if err != nil || len(out) == 0 {
		return nil, errcode.Fail(errcode.Invalid, `%s: %.60q: use a JSON list like [{"symbol": "IF2501"}]`, name, v[name])
	}
	return out, nil
}

var errList = errors.New("an element is a list or an object")

func decode(text string, to any) error {
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber() // keep numbers as written
	return d.Decode(to)
}

// textOf returns a JSON scalar as a parameter's text.
func textOf(value any) (text string, plain bool) {
	switch value.(type) {
	case string, json.Number, bool:
		return fmt.Sprint(value), true
	}
	return "", false
}
