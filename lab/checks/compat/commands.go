package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// programs is a folder of built programs. Every call passes --help, so a program parses its flags and does nothing else.
type programs string

// hidden lists the commands that no help names, but that pods and local clusters run.
var hidden = map[string][]string{"countinghouse": {"exchange", "gateway", "idle", "node"}}

// buildPrograms builds the programs of a tree into dir, and removes all other files from dir.
func buildPrograms(tree, dir string) (programs, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	built := map[string]bool{}
	for _, module := range []string{tree, filepath.Join(tree, "lake")} {
		if _, err := output(module, "go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", dir+"/", "./cmd/..."); err != nil {
			return "", err
		}
		packages, err := goList(module, "./cmd/...")
		if err != nil {
			return "", err
		}
		for _, p := range packages {
			if p.Name == "main" {
				built[filepath.Base(p.Dir)] = true
			}
		}
	}
	files, err := os.ReadDir(dir)
	for _, f := range files {
		if err == nil && !built[f.Name()] {
			err = os.Remove(filepath.Join(dir, f.Name()))
		}
	}
	return programs(dir), err
}

func (p programs) help(command []string, flags ...string) (string, error) {
	out, err := output(string(p), filepath.Join(string(p), command[0]), slices.Concat(command[1:], []string{"--help"}, flags)...)
	return string(out), err
}

func (p programs) accepts(command []string, flags ...string) bool {
	_, err := p.help(command, flags...)
	return err == nil
}

// has reports whether a command exists. For an unknown subcommand, cobra prints the parent's help and succeeds.
func (p programs) has(command []string) bool {
	own, err := p.help(command)
	if err != nil || len(command) == 1 {
		return err == nil
	}
	parent, err := p.help(command[:len(command)-1])
	return err == nil && own != parent
}

// breaks returns the commands and flags in the lines of record that the programs refuse.
func (p programs) breaks(lines []string) (breaks []string) {
	for _, line := range lines {
		name, rest, _ := strings.Cut(line, ":")
		command, flags := strings.Fields(name), strings.Fields(rest)
		if !p.has(command) {
			breaks = append(breaks, name+": removed")
			continue
		}
		// A switch that has come to need a value would swallow the next flag, so switches are always tried alone.
		allAccepted := p.accepts(command, flags...)
		for _, f := range flags {
			if (!allAccepted || !strings.Contains(f, "=")) && !p.accepts(command, f) {
				breaks = append(breaks, name+" "+f+": refused")
			}
		}
	}
	return breaks
}

// record returns a line such as "countinghouse tail: --follow -f --last=1" for every command.
func (p programs) record() (lines []string, err error) {
	files, err := os.ReadDir(string(p))
	if err != nil {
		return nil, err
	}
	var queue [][]string
	for _, f := range files {
		queue = append(queue, []string{f.Name()})
		for _, name := range hidden[f.Name()] {
			if command := []string{f.Name(), name}; p.has(command) {
				queue = append(queue, command)
			}
		}
	}
	for ; len(queue) > 0; queue = queue[1:] {
		command := queue[0]
		help, err := p.help(command)
		if err != nil {
			return nil, err
		}
		usage := listsOf(help)
		flags, err := p.flags(command, usage)
		if err != nil {
			return nil, err
		}
		lines = append(lines, strings.TrimSpace(strings.Join(command, " ")+": "+strings.Join(flags, " ")))
		for _, name := range subcommands(usage) {
			queue = append(queue, append(slices.Clone(command), name))
		}
	}
	slices.Sort(lines)
	return lines, nil
}

// listsOf returns the sections of a help that list commands or flags, whatever their titles are.
func listsOf(help string) (usage string) {
	_, help, _ = strings.Cut(help, "Usage:\n")
	for _, section := range strings.Split(help, "\n\n")[1:] {
		title, body, _ := strings.Cut(section, ":\n")
		if title != "Aliases" && title != "Examples" {
			usage += body + "\n"
		}
	}
	return usage
}

var commandLine = regexp.MustCompile(`(?m)^  (\w[\w-]*)`)

// subcommands returns the commands that a usage text lists, except for cobra's own.
func subcommands(usage string) (names []string) {
	for _, m := range commandLine.FindAllStringSubmatch(usage, -1) {
		if name := m[1]; name != "help" && name != "completion" {
			names = append(names, name)
		}
	}
	return names
}

var (
	flagLine = regexp.MustCompile(`(?m)^  (?:(-\w), |    )(--[\w-]+)( \S+)?.*?(?:\(default "?([^\s"]+)"?\))?$`)
	// samples are tried in this order, so that a flag is recorded with a value that a narrower type would refuse.
	samples = []string{"x", "1MiB", "1s", "0.5", "-1", "1", "2025-01-02T03:04:05Z", "x=x", "time=x", "UTC", "gbk", "price=1e-9", "%d.%m.%Y"}
)

// flags returns each flag of a usage text, in its long and short form, with a value that the command accepts.
func (p programs) flags(command []string, usage string) (flags []string, err error) {
	for _, m := range flagLine.FindAllStringSubmatch(usage, -1) {
		short, long, value := m[1], m[2], ""
		if long == "--help" {
			continue
		}
		if m[3] != "" {
			values := append(slices.Clone(samples), m[4])
			i := slices.IndexFunc(values, func(v string) bool { return v != "" && p.accepts(command, long+"="+v) })
			if i < 0 {
				return nil, fmt.Errorf("%s %s accepts none of %q: add a value to samples", strings.Join(command, " "), long, values)
			}
			value = "=" + values[i]
		}
		flags = append(flags, long+value)
		if short != "" {
			flags = append(flags, short+value)
		}
	}
	return flags, nil
}
