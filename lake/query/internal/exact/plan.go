package exact

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

const digitsMax = 38 // of a DECIMAL

// decimal is a DECIMAL type. An integer type is the zero value.
type decimal struct{ width, scale int }

func (d decimal) wholeDigits() int { return d.width - d.scale }
func (d decimal) String() string   { return fmt.Sprintf("DECIMAL(%d,%d)", d.width, d.scale) }

// loss is a cast that drops decimals.
type loss struct{ from, to decimal }

// findings are what a plan does with decimals.
type findings struct {
	losses        []loss
	types         []decimal       // all that occur
	between       string          // a function that computes a decimal between two others, or ""
	decimalFields map[string]bool // of structs; see callsOnDecimals
	inFloats      map[string]bool // the functions that make a float of a decimal
	rounds        bool            // it rounds a number as asked
}

var (
	// nonFinite matches what DuckDB writes for some floats, although JSON does not allow it.
	nonFinite = regexp.MustCompile(`"value":(-?Infinity|NaN)`)
	// decimalArgument matches in each plan that casts a decimal, or passes one to a function.
	decimalArgument = regexp.MustCompile(`"arguments":\[\{"id":"(DECIMAL|LIST|ARRAY|STRUCT|TUPLE|MAP|UNION)"|WINDOW_FILL`)
)

// inspect reads a statement's plan before the optimizer has folded its constants.
func (db Database) inspect(statement string) (*findings, error) {
	f := &findings{inFloats: make(map[string]bool), decimalFields: make(map[string]bool)}
	for _, fill := range db.Fillings {
		text, err := db.Text("FROM repeat(json_serialize_plan($1::VARCHAR, optimize := false, skip_null := true, skip_empty := true, skip_default := true)::VARCHAR, 1)", fill(statement))
		if err != nil {
			return nil, err
		}
		if strings.HasPrefix(text, `{"error":false`) && !decimalArgument.MatchString(text) {
			return f, nil
		}
		plan, err := decode(nonFinite.ReplaceAllString(text, `"value":null`))
		if !errors.Is(err, errRefused) {
			walk(plan, f.read)
			return f, err
		}
	}
	return nil, errRefused
}

func (f *findings) read(n node) {
	if d, ok := decimalOf(n); ok && !slices.Contains(f.types, d) {
		f.types = append(f.types, d)
	}
	if child(n, "second")["id"] == "DECIMAL" {
		f.decimalFields[fmt.Sprint(n["first"])] = true
	}
	switch n["type"] {
	case "WINDOW_FILL":
		if returnsDecimals(n) {
			f.between = "fill"
		}
	case "OPERATOR_CAST":
		if !keepsConstant(n) {
			f.compare(castFrom(n), child(n, "return_type"))
		}
	case "LOGICAL_RECURSIVE_CTE", "WINDOW_LAG", "WINDOW_LEAD": // they take the type of their first value
		walk(n, f.readCastToInteger)
	}
	if path, _ := child(n, "qname")["path"].([]any); len(path) > 0 {
		f.readCall(fmt.Sprint(path[len(path)-1]), n)
	}
}

func (f *findings) readCall(name string, call node) {
	_, isDecimal := decimalOf(child(call, "return_type"))
	switch {
	case slices.Contains([]string{"round", "trunc", "floor", "ceil", "ceiling"}, name), isDecimal && castFrom(call)["id"] == "DOUBLE":
		f.rounds = true
	case slices.Contains(interpolating, name) && returnsDecimals(call):
		f.between = name
	case child(call, "return_type")["id"] == "DOUBLE":
		f.readFloatCall(name, nodes(call["children"]))
	}
}

// returnsDecimals reports whether an expression is a decimal, or a list of them.
func returnsDecimals(n node) bool {
	result := child(n, "return_type")
	return result["id"] == "DECIMAL" || child(result, "type_info", "child_type")["id"] == "DECIMAL"
}

func (f *findings) readFloatCall(name string, arguments []node) {
	var decimals []decimal
	for _, argument := range arguments {
		for _, t := range []node{castFrom(argument), child(argument, "return_type")} {
			if d, ok := decimalOf(t); ok {
				decimals, f.inFloats[name] = append(decimals, d), true
			}
		}
	}
	isRemainder := name == "%" || name == "mod"
	if isRemainder && len(decimals) == 2 { // DuckDB takes floats if no decimal holds both
		slices.SortFunc(decimals, func(a, b decimal) int { return b.scale - a.scale })
		f.losses = append(f.losses, loss{decimals[0], decimals[1]})
	}
}

func (f *findings) readCastToInteger(n node) {
	from, _ := decimalOf(castFrom(n))
	to, _ := child(n, "return_type")["id"].(string)
	if from.scale > 0 && strings.Contains(to, "INT") && !keepsConstant(n) {
		f.losses = append(f.losses, loss{from: from})
	}
}

// compare notes the losses of a cast, also within lists and structs.
func (f *findings) compare(from, to node) {
	if from == nil || to == nil {
		return
	}
	source, _ := decimalOf(from)
	if target, ok := decimalOf(to); ok && target.scale < source.scale {
		f.losses = append(f.losses, loss{source, target})
	}
	from, to = child(from, "type_info"), child(to, "type_info")
	f.compare(child(from, "child_type"), child(to, "child_type"))
	targets := nodes(to["child_types"])
	for at, field := range nodes(from["child_types"]) {
		name, _ := field["first"].(string)
		if named := slices.IndexFunc(targets, func(t node) bool { return t["first"] == name }); name != "" && named >= 0 {
			at = named
		}
		if at < len(targets) {
			f.compare(child(field, "second"), child(targets[at], "second"))
		}
	}
}

// castFrom returns the type that a cast converts, and nil for other nodes.
func castFrom(n node) node {
	if types := nodes(n["arguments"]); n["type"] == "OPERATOR_CAST" && len(types) > 0 {
		return types[0]
	}
	return nil
}

// keepsConstant reports whether a cast drops only zeros of a constant.
func keepsConstant(cast node) bool {
	from, _ := decimalOf(castFrom(cast))
	to, _ := decimalOf(child(cast, "return_type"))
	zeros := strings.Repeat("0", max(from.scale-to.scale, 0))
	return slices.ContainsFunc(each(cast["children"], "value"), func(constant node) bool {
		digits, isSmall := constant["value"].(json.Number)
		return isSmall && strings.HasSuffix(zeros+digits.String(), zeros)
	})
}

func decimalOf(sqlType node) (d decimal, ok bool) {
	if sqlType["id"] != "DECIMAL" {
		return d, false
	}
	number := func(key string) int {
		text, _ := child(sqlType, "type_info")[key].(json.Number)
		n, _ := text.Int64() // DuckDB leaves out a 0
		return int(n)
	}
	return decimal{number("width"), number("scale")}, true
}
