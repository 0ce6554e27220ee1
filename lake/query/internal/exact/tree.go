package exact

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// node is a part of a parse tree or of a plan, as DuckDB writes it in JSON.
type node = map[string]any

// child follows a path of keys. It returns nil if the path ends early.
func child(n node, path ...string) node {
	for _, key := range path {
		n, _ = n[key].(node)
	}
	return n
}

// nodes returns the nodes of a list.
func nodes(list any) (all []node) {
	elements, _ := list.([]any)
	for _, element := range elements {
		if n, ok := element.(node); ok {
			all = append(all, n)
		}
	}
	return all
}

// each returns one child of each node of a list.
func each(list any, key string) []node {
	all := nodes(list)
	for i, n := range all {
		all[i] = child(n, key)
	}
	return all
}

// walk visits each node after its children, always in the same order.
func walk(tree any, visit func(node)) {
	switch tree := tree.(type) {
	case []any:
		for _, element := range tree {
			walk(element, visit)
		}
	case node:
		for _, key := range slices.Sorted(maps.Keys(tree)) {
			walk(tree[key], visit)
		}
		visit(tree)
	}
}

// errRefused means that DuckDB cannot parse, bind or write out a statement.
var errRefused = errors.New("DuckDB cannot analyze the statement")

// treeBytesMax bounds the JSON of a tree, which takes ten times as much memory when it is decoded.
const treeBytesMax = 16 << 20

func decode(text string) (tree node, err error) {
	if len(text) > treeBytesMax {
		return nil, errors.New("the statement is too large to be checked for rounding: pass long lists as parameters")
	}
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(&tree); err != nil {
		return nil, fmt.Errorf("the statement cannot be checked for rounding: %w", err)
	}
	if tree["error"] == true {
		return nil, fmt.Errorf("%w: %v", errRefused, tree["error_message"])
	}
	return tree, nil
}

// rewrite returns a statement after change has seen each node of its parse tree. forms is a select list, whose
// expressions change may put into the tree.
func (db Database) rewrite(statement, forms string, change func(n node, forms []node)) (string, error) {
	text, err := db.Text("SELECT json_serialize_sql($1::VARCHAR)::VARCHAR", "SELECT "+forms+";"+statement)
	if err != nil {
		return "", err
	}
	tree, err := decode(text)
	if err != nil {
		return "", err
	}
	both := nodes(tree["statements"])
	parsedForms := nodes(child(both[0], "node")["select_list"])
	walk(both[1], func(n node) { change(n, parsedForms) })
	tree["statements"] = both[1:]
	changed, err := json.Marshal(tree)
	if err != nil {
		return "", err
	}
	return db.Text("SELECT json_deserialize_sql($1::VARCHAR::JSON)", string(changed))
}

// filled returns a copy of a form with a value in place of the column "hole".
func filled(form, value node) node {
	var fill func(part any) any
	fill = func(part any) any {
		switch part := part.(type) {
		case []any:
			out := make([]any, len(part))
			for i := range part {
				out[i] = fill(part[i])
			}
			return out
		case node:
			if part["class"] == "COLUMN_REF" {
				return maps.Clone(value)
			}
			out := make(node, len(part))
			for key := range part {
				out[key] = fill(part[key])
			}
			return out
		}
		return part
	}
	return fill(form).(node)
}

func replace(n, with node) {
	clear(n)
	maps.Copy(n, with)
}

// literalKind returns the kind of a constant in a parse tree, such as INTEGER, and "" for other expressions.
func literalKind(n node) string {
	kind, _ := child(n, "literal")["kind"].(string)
	return kind
}

// calledName returns the function or operator that a node of a parse tree calls, or "".
func calledName(n node) string {
	name, _ := n["function_name"].(string)
	return strings.ToLower(name)
}
