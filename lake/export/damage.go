package export

// This file has what the exporter knows of the lake's damage. The checks, the scrub and upkeep add to it.

import (
	"errors"
	"fmt"
	"strings"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

func (o *obstacles) change(change func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	change()
}

func (o *obstacles) noteFinding(t *tables.Table, found finding) {
	for _, f := range found.files {
		o.noteDamage(f.File, f.Damage)
	}
	o.change(func() {
		if o.findings == nil {
			o.findings = make(map[*tables.Table]finding)
		}
		o.findings[t] = found
	})
}

func (o *obstacles) noteCheckpoint(damage error) { o.change(func() { o.checkpoint = damage }) }
func (o *obstacles) noteEarlier(problem string)  { o.change(func() { o.earlier = problem }) }
func (o *obstacles) noteUnmended(cause error)    { o.change(func() { o.unmended = cause }) }
func (o *obstacles) noteUnreadable(cause error)  { o.change(func() { o.unreadable = cause }) }

// isBroken reports whether a table's metadata is damaged.
func (o *obstacles) isBroken(t *tables.Table) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.findings[t].metadata != nil
}

func (o *obstacles) hasDamagedCheckpoint() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.checkpoint != nil
}

// hasDamageIn is also true while the findings of an earlier exporter are not checked.
func (o *obstacles) hasDamageIn(t *tables.Table) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, f := range o.damaged {
		if f.Table() == t {
			return true
		}
	}
	return o.findings[t].count > 0 || o.findings[t].metadata != nil || o.earlier != ""
}

// all returns the number of damaged files, and one of them.
func (o *obstacles) all() (count int, named error) {
	files := o.damagedFiles()
	o.mu.Lock()
	defer o.mu.Unlock()
	var checked int // these may be among files too
	for _, t := range tables.All {
		found := o.findings[t]
		checked += found.count
		if found.count > 0 && named == nil {
			named = found.named
		}
	}
	if len(files) > 0 {
		named = files[0].damage
	}
	count = max(checked, len(files))
	if o.checkpoint != nil {
		count, named = count+1, o.checkpoint
	}
	for _, t := range tables.All {
		if err := o.findings[t].metadata; err != nil {
			count, named = count+1, err
		}
	}
	return count, named
}

// countDamaged is at least 1 while damage says anything.
func (o *obstacles) countDamaged() int {
	count, _ := o.all()
	if count == 0 && o.damage() != "" {
		return 1
	}
	return count
}

// damage returns what a status says about the lake's damage, or "".
func (o *obstacles) damage() string {
	count, named := o.all()
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case count == 0 && o.unreadable != nil:
		return "the scrub cannot read the lake: " + firstLine(o.unreadable)
	case count == 0:
		return o.earlier
	}
	text := "the lake is damaged: " + strings.TrimSuffix(firstLine(named), ": "+warehouse.ErrDamaged.Error())
	if count > 1 {
		text += fmt.Sprintf("; so are %d more files, which the exporter's log names", count-1)
	}
	if o.unmended == nil {
		return text + "; the exporter tries to mend it"
	}
	return text + "; put it back from a copy, because it was not mended: " + firstLine(o.unmended)
}

// Damage returns an error while the lake is known to be damaged. It is safe for concurrent use.
func (x *Exporter) Damage() error {
	if damage := x.obstacles.damage(); damage != "" {
		return errors.New(damage)
	}
	return nil
}
