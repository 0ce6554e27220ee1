package importer

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/internal/cli/output"
)

// listed is what --list shows of an import. Of those that v0.6 has stored, only the rows are known.
type listed struct {
	Number      int      `json:"number"`
	State       string   `json:"state"`
	At          string   `json:"at,omitempty"`
	File        string   `json:"file,omitempty"`
	Rows        int64    `json:"rows"`
	Instruments []string `json:"instruments,omitempty"`
	First       string   `json:"first,omitempty"`
	Last        string   `json:"last,omitempty"`
}

func (e *entry) state() string {
	switch {
	case e.isUndone():
		return "undone"
	case !e.stands():
		return "partly undone"
	case !e.run.isFinished:
		return "partly stored"
	}
	return "stored"
}

func (e *entry) label() string { return cmp.Or(e.Path, "the files of an earlier release") }

func (e *entry) listed() listed {
	l := listed{Number: e.number, State: e.state(), File: e.Path, Rows: e.Rows}
	if e.run.isUnlisted {
		return l
	}
	l.At, l.First, l.Last = e.run.at.UTC().Format(time.RFC3339), timeText(e.span().First), timeText(e.span().Last)
	for _, c := range e.Claims {
		l.Instruments = append(l.Instruments, c.Instrument)
	}
	return l
}

// someOf shortens a list of instruments.
func someOf(names []string) string {
	const namesShown = 3
	if len(names) <= namesShown {
		return strings.Join(names, ",")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:namesShown], ","), len(names)-namesShown)
}

func (j *job) showList() error {
	all := []listed{}
	var rows [][]string
	for _, e := range j.ledger.entries {
		l := e.listed()
		all, rows = append(all, l), append(rows, []string{strconv.Itoa(l.Number), l.State, l.At, output.Count(l.Rows), someOf(l.Instruments), l.First, l.Last, e.label()})
	}
	if j.print.Format == output.JSON {
		return j.print.JSON(map[string]any{"cluster": j.engine, "imports": all})
	}
	j.print.Table([]string{"IMPORT", "STATE", "AT", "ROWS", "INSTRUMENTS", "FIRST", "LAST", "FILE"}, rows)
	if others := j.neighbours(); others != nil {
		j.print.Line("These are the imports of %s. --engine chooses another cluster: %s.", j.engine, strings.Join(others, ", "))
	}
	return nil
}
