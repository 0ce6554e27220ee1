package up

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/writer/sidecar"
	"github.com/countinghouse/countinghouse/writer/updir"
)

// engineTerms is one --engine of up.
type engineTerms struct {
	name, currency, minorUnit string
	instruments               []string
}

// parseEngines reads the parts of all --engine flags. A part with = belongs to the name before it.
func parseEngines(parts []string) ([]engineTerms, error) {
	var all []engineTerms
	for _, part := range parts {
		key, value, isTerm := strings.Cut(part, "=")
		isName := !isTerm && part != ""
		switch {
		case isName && indexOfEngine(all, part) >= 0:
			return nil, fmt.Errorf("--engine %s is given twice: each engine needs its own name", part)
		case isName:
			all = append(all, engineTerms{name: part})
			continue
		case len(all) == 0, value == "":
			return nil, errEngineForm(part)
		}
		switch last := &all[len(all)-1]; {
		case key == "currency" && last.currency == "":
			last.currency = value
		case key == "minor-unit" && last.minorUnit == "":
			last.minorUnit = value
		case key == "instrument":
			last.instruments = append(last.instruments, value)
		default:
			return nil, errEngineForm(part)
		}
	}
	return all, nil
}

func errEngineForm(part string) error {
	return fmt.Errorf("--engine: %q: give the name, and then perhaps one currency, one minor unit and instruments, "+
		"like spot,currency=USDT,minor-unit=0.0001,instrument=ABC=0.01", part)
}

func indexOfEngine(all []engineTerms, name string) int {
	return slices.IndexFunc(all, func(t engineTerms) bool { return t.name == name })
}

// applyTo adds the engine's own terms to those that the flags give to every engine.
func (t engineTerms) applyTo(f *sidecar.WriterFlags) {
	f.Engine = t.name
	f.Currency, f.MinorUnitText = cmp.Or(t.currency, f.Currency), cmp.Or(t.minorUnit, f.MinorUnitText)
	f.Listings = slices.Concat(f.Listings, t.instruments)
}

// engineIn returns the engine of a directory, with the terms that its cluster has.
func (u *up) engineIn(dir, name string) *localEngine {
	e := &localEngine{log: u.log, stderr: u.stderr, keepHot: u.keepHot, hasMetrics: u.hasMetrics}
	e.Dir, e.Engine, e.Log = dir, name, u.Log
	if name != "" {
		e.label, e.Log = name+": ", u.Log.With("engine", name)
	}
	return e
}

// configuredEngine is engineIn with the terms of the command line. If that names engines, it is only about them.
func (u *up) configuredEngine(dir, name string) (*localEngine, error) {
	e, i := u.engineIn(dir, name), indexOfEngine(u.given, name)
	if i >= 0 || len(u.given) == 0 {
		e.Currency, e.MinorUnitText, e.Listings = u.Currency, u.MinorUnitText, u.Listings
	}
	if i >= 0 {
		u.given[i].applyTo(&e.WriterFlags)
	}
	if dir == u.Dir {
		e.FormerEngine = u.FormerEngine
	}
	if dir == u.Dir && i < 0 { // its name may be only that of its entry
		e.Engine = ""
	}
	if dir == u.Dir && u.isRootImplied {
		e.label = ""
	}
	if err := e.ParseTerms(!updir.MayHaveRecords(dir)); err != nil {
		return nil, usage(err)
	}
	return e, nil
}
