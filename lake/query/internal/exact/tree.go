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

// forms are expressions that a change may put into a parse tree.
type forms struct{ call, toText, orNull, half, halfFromEnd, no, yes, text, zero node }

const formsQuery = "SELECT f(), CAST(0 AS VARCHAR), coalesce(0, NULL), 0.5, -0.5, false, true, '', 0"

// rewrite returns a statement after change has seen each node of its parse tree.
func (db Database) rewrite(statement string, change func(node, forms)) (string, error) {
	text, err := db.Text("SELECT json_serialize_sql($1::VARCHAR)::VARCHAR", formsQuery+";"+statement)
	if err != nil {
		return "", err
	}
	tree, err := decode(text)
	if err != nil {
		return "", err
	}
	both := nodes(tree["statements"])
	list := nodes(child(both[0], "node")["select_list"])
	f := forms{list[0], list[1], list[2], list[3], list[4], list[5], list[6], list[7], list[8]}
	walk(both[1], func(n node) { change(n, f) })
	tree["statements"] = both[1:]
	changed, err := json.Marshal(tree)
	if err != nil {
		return "", err
	}
	return db.Text("SELECT json_deserialize_sql($1::VARCHAR::JSON)", string(changed))
}

// throughField returns an expression that puts a value into a struct, and takes it out again.
func (f forms) throughField(name string, value node) node {
	field := with(f.orNull, node{"children": []any{maps.Clone(value), nodes(f.orNull["children"])[1]}})
	packed := calling(f.call, "struct_pack", field)
	nodes(packed["arguments"])[0]["name"] = name
	return calling(f.call, "struct_extract", packed, with(f.text, node{"literal": with(child(f.text, "literal"), node{"text": name})}))
}

// with returns a copy of a node with other values for some keys.
func with(n, values node) node {
	n = maps.Clone(n)
	maps.Copy(n, values)
	return n
}

// calling returns a copy of a call with another function and other arguments.
func calling(like node, function string, arguments ...node) node {
	var list []any
	for _, argument := range arguments {
		list = append(list, node{"name": "", "expression": maps.Clone(argument)})
	}
	return with(like, node{"function_name": function, "qualified_name": node{"path": []any{function}}, "arguments": list, "alias": ""})
}

func replace(n, by node) {
	clear(n)
	maps.Copy(n, by)
}

// replaceCall keeps the alias of the call.
func replaceCall(call, by node) { replace(call, with(by, node{"alias": call["alias"]})) }

func argumentsOf(call node) []node { return each(call["arguments"], "expression") }

// calledName returns the function or operator that a node of a parse tree calls, or "".
func calledName(n node) string {
	name, _ := n["function_name"].(string)
	return strings.ToLower(name)
}
