package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"
)

// object is a JSON or YAML mapping.
type object = map[string]any

// at returns the mapping that the keys lead to, or nil.
func at(v any, keys ...string) object {
	o, _ := v.(object)
	for _, key := range keys {
		o, _ = o[key].(object)
	}
	return o
}

// list returns the elements of a sequence. A single value counts as a sequence of one.
func list(v any) []any {
	if l, ok := v.([]any); ok || v == nil {
		return l
	}
	return []any{v}
}

// without returns the elements of a that b lacks.
func without(a, b any) []any {
	return slices.DeleteFunc(slices.Clone(list(a)), func(x any) bool {
		return slices.ContainsFunc(list(b), func(y any) bool { return reflect.DeepEqual(x, y) })
	})
}

// documents returns a guard that compares each released file that matches pattern with the working tree's.
func documents(pattern string, compare func(released, current object) []string) guard {
	return func(r release) (breaks []string, err error) {
		if names, _ := filepath.Glob(pattern); len(names) == 0 {
			return nil, fmt.Errorf("no file matches %s", pattern)
		}
		names, err := fs.Glob(os.DirFS(r.tree), pattern)
		for _, name := range names {
			var released, current object
			if err := errors.Join(readYAML(filepath.Join(r.tree, name), &released), readYAML(name, &current)); err != nil {
				return nil, err
			}
			breaks = append(breaks, compare(released, current)...)
		}
		return breaks, err
	}
}

func readYAML(path string, into *object) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if err := yaml.Unmarshal(text, into); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

func chartBreaks(released, current object) []string { return schemaBreaks("values", released, current) }

// routeBreaks returns the operations that an OpenAPI document has lost. buf checks their messages, but not their paths.
func routeBreaks(released, current object) (breaks []string) {
	for path, methods := range at(released, "paths") {
		for method := range at(methods) {
			if at(current, "paths", path)[method] == nil {
				breaks = append(breaks, strings.ToUpper(method)+" "+path+": removed")
			}
		}
	}
	return breaks
}

func crdBreaks(released, current object) (breaks []string) {
	was, is := at(released, "spec"), at(current, "spec")
	if was["scope"] != is["scope"] {
		breaks = append(breaks, "scope: changed")
	}
	for key, names := range at(was, "names") {
		for _, name := range without(names, at(is, "names")[key]) {
			breaks = append(breaks, fmt.Sprintf("%s %v: removed", key, name))
		}
	}
	versions := servedVersions(is)
	for name, version := range servedVersions(was) {
		breaks = append(breaks, schemaBreaks(name, at(version, "schema", "openAPIV3Schema"), at(versions[name], "schema", "openAPIV3Schema"))...)
		for sub := range at(version, "subresources") {
			if at(versions[name], "subresources", sub) == nil {
				breaks = append(breaks, name+"/"+sub+": removed")
			}
		}
	}
	return breaks
}

func servedVersions(spec object) object {
	served := object{}
	for _, v := range list(spec["versions"]) {
		if at(v)["served"] == true {
			served[fmt.Sprint(at(v)["name"])] = v
		}
	}
	return served
}

// schemaBreaks returns where the current JSON schema may refuse, drop or default differently what the released one accepted.
func schemaBreaks(path string, released, current object) (breaks []string) {
	if current == nil {
		return []string{path + ": removed"}
	}
	for name, below := range at(released, "properties") {
		breaks = append(breaks, schemaBreaks(path+"."+name, at(below), at(current, "properties", name))...)
	}
	// Dropping any other keyword only widens a schema.
	for _, key := range []string{"default", "nullable", "x-kubernetes-int-or-string", "x-kubernetes-preserve-unknown-fields"} {
		if released[key] != nil && current[key] == nil {
			breaks = append(breaks, path+": lost "+key)
		}
	}
	for key, is := range current {
		if (key == "items" || key == "additionalProperties") && at(is) != nil {
			breaks = append(breaks, schemaBreaks(path+"[]", at(released, key), at(is))...)
			continue
		}
		for _, what := range narrowed(key, released[key], is) {
			breaks = append(breaks, path+": "+what)
		}
	}
	return breaks
}

// narrowed describes how a keyword's new value accepts less. If it cannot tell, as for a pattern, any change counts.
func narrowed(key string, was, is any) (how []string) {
	before, bounded := was.(float64)
	after, _ := is.(float64)
	switch {
	case key == "description", key == "title", key == "deprecated", key == "properties", reflect.DeepEqual(was, is):
	case bounded && strings.HasPrefix(key, "min") && after < before, bounded && strings.HasPrefix(key, "max") && after > before:
	case (key == "type" || key == "enum") && was != nil:
		for _, v := range without(was, is) {
			how = append(how, fmt.Sprintf("no longer accepts %v", v))
		}
	case key == "required":
		for _, name := range without(is, was) {
			how = append(how, fmt.Sprintf("now requires %v", name))
		}
	case key == "x-kubernetes-validations":
		for _, rule := range without(rules(is), rules(was)) {
			how = append(how, fmt.Sprintf("new rule %v", rule))
		}
	default:
		how = append(how, fmt.Sprintf("%s changed from %v to %v", key, was, is))
	}
	return how
}

func rules(validations any) (all []any) {
	for _, v := range list(validations) {
		all = append(all, at(v)["rule"])
	}
	return all
}
