package succession

import (
	"cmp"
	"errors"
	"testing"

	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/recorder/ordered"
)

func TestTheDecisionTable(t *testing.T) {
	own, other := lineage.New(1, 0), lineage.New(2, 0)
	branch, _ := own.Branch(3, 50)
	unsound := func(f *facts) { f.stored.sound = false }
	empty := func(f *facts) { f.label, f.published, f.base = Label{}, 0, 0 }
	unnamed := func(f *facts) { f.label, f.baseHistory, f.stored.history = Label{}, "", "" }
	for name, c := range map[string]struct {
		change func(*facts)
		want   plan
		err    error
	}{
		"restart":                     {change: func(*facts) {}, want: plan{route: resume}},
		"no storage":                  {change: func(f *facts) { f.stored = nil }, want: plan{route: offline}},
		"no storage after a crash":    {change: func(f *facts) { f.stored, f.crashed = nil, true }, err: ErrShards},
		"no storage, two histories":   {change: func(f *facts) { f.stored, f.baseHistory = nil, other }, err: ErrShards},
		"no storage, no name":         {change: func(f *facts) { unnamed(f); f.stored = nil }, err: ErrShards},
		"a journal without a name":    {change: unnamed, want: plan{route: establish, branches: true}},
		"a takeover without a name":   {change: func(f *facts) { unnamed(f); f.takeover, f.crashed = true, true }, err: errAwaitsMigration},
		"foreign outbox":              {change: func(f *facts) { f.label.History, f.acceptLoss = other, true }, err: lineage.ErrForeign},
		"outbox beyond the fork":      {change: func(f *facts) { f.stored.history = branch }, err: lineage.ErrForeign},
		"outbox before the fork":      {change: func(f *facts) { f.stored.history, f.published, f.crashed = branch, 50, true }, want: plan{route: resume, history: branch}},
		"journal from before a fork":  {change: func(f *facts) { unsound(f); f.label.History = branch }, want: plan{route: establish, history: branch}},
		"init over records":           {change: func(f *facts) { empty(f); f.init = true }, err: journal.ErrDiverged},
		"overtaken":                   {change: func(f *facts) { f.published = 80 }, err: journal.ErrDiverged},
		"outbox lost its end":         {change: func(f *facts) { f.published, f.crashed = 80, true }, want: plan{route: resume}},
		"wiped storage inherits":      {change: func(f *facts) { f.stored = new(stored) }, want: plan{route: establish}},
		"restore without the outbox":  {change: func(f *facts) { unsound(f); empty(f) }, want: plan{route: establish, branches: true}},
		"final records are gone":      {change: func(f *facts) { unsound(f); f.stored.final = 120 }, err: ordered.ErrGap},
		"and a person accepts it":     {change: func(f *facts) { unsound(f); f.stored.final, f.acceptLoss = 120, true }, want: plan{route: establish, cuts: true, branches: true}},
		"a takeover cuts no journal":  {change: func(f *facts) { unsound(f); f.takeover, f.crashed = true, true }, want: plan{route: establish, branches: true}},
		"a checkpoint beyond the end": {change: func(f *facts) { f.base = 120 }, err: ordered.ErrGap},
	} {
		f := facts{
			label: Label{History: own}, published: 100, base: 40, baseHistory: own,
			stored: &stored{sound: true, history: own, end: 90, final: 90},
		}
		c.change(&f)
		if f.label.History != "" || f.stored != nil && f.stored.history != "" {
			c.want.history = cmp.Or(c.want.history, own)
		}
		if got, err := f.decide(); !errors.Is(err, c.err) || err == nil && got != c.want {
			t.Errorf("%s: %+v, %v; want %+v, %v", name, got, err, c.want, c.err)
		}
	}
}
