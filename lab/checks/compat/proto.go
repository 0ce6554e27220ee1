package main

import (
	"errors"
	"os/exec"
	"regexp"
	"strings"
)

// bufFoundBreaks is buf's exit code when it has printed findings.
const bufFoundBreaks = 100

var position = regexp.MustCompile(`:\d+:\d+:`)

// protoBreaks returns the findings of buf breaking, without line numbers.
func protoBreaks(r release) ([]string, error) {
	buf := func(args ...string) ([]byte, error) {
		return output(".", "tools/buf", args...)
	}
	// Compare images, because buf refuses to compare workspaces with different numbers of modules.
	released, current := r.tree+".binpb", r.tree+".current.binpb"
	for tree, image := range map[string]string{r.tree: released, ".": current} {
		if _, err := buf("build", tree, "--output", image); err != nil {
			return nil, err
		}
	}
	out, err := buf("breaking", current, "--against", released, "--config", `{"version":"v2","breaking":{"use":["FILE"]}}`)
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != bufFoundBreaks {
		return nil, err
	}
	return strings.Split(position.ReplaceAllString(strings.TrimSpace(string(out)), ": "), "\n"), nil
}
