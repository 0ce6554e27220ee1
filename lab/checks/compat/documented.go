package main

import (
	"os"
	"regexp"
	"slices"
	"strings"
)

// packagesPage says which Go packages and names last.
const packagesPage = "docs/clients/packages.md"

// promise is what packagesPage lists.
type promise struct {
	folders []string            // such as ./record
	names   map[string][]string // by folder, for a package of which only some names last
}

var (
	packageRow = regexp.MustCompile(`(?m)^\| \[.*?\]\(\.\./\.(\./.*?)\) \|`)
	namesItem  = regexp.MustCompile("(?m)^- `(.*?)`: `(.*)`$")
)

func parsePromise(page string) promise {
	p := promise{names: map[string][]string{}}
	for _, row := range packageRow.FindAllStringSubmatch(page, -1) {
		p.folders = append(p.folders, strings.TrimSuffix(row[1], "/doc.go"))
	}
	for _, item := range namesItem.FindAllStringSubmatch(page, -1) {
		p.names["./"+item[1]] = strings.Split(item[2], "`, `")
	}
	return p
}

var withoutReceiverMarks = strings.NewReplacer("(*", "", ")", "")

// covers reports whether a line of apidiff, such as "./record.(*Record).Check: removed", concerns a name that lasts.
func (p promise) covers(line string) bool {
	subject, _, _ := strings.Cut(withoutReceiverMarks.Replace(line), ":")
	for folder, names := range p.names {
		if changed, isThere := strings.CutPrefix(subject, folder+"."); isThere {
			return slices.ContainsFunc(names, func(name string) bool { return isWithin(changed, name) || isWithin(name, changed) })
		}
	}
	return true
}

// isWithin reports whether name is outer, or one of its fields or methods.
func isWithin(name, outer string) bool { return strings.HasPrefix(name+".", outer+".") }

// documentedBreaks compares what packagesPage lists.
func documentedBreaks(r release) ([]string, error) {
	page, err := os.ReadFile(packagesPage)
	if err != nil {
		return nil, err
	}
	promised := parsePromise(string(page))
	released, err := loadAPI(r.tree, promised.folders...)
	if err != nil {
		return nil, err
	}
	current, err := loadAPI(".", promised.folders...)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(goBreaks(released, current), func(line string) bool { return !promised.covers(line) }), nil
}
