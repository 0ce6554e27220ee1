package query

// A venue's history and its engine change each other's views, in a statement that reads both.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

// ofSharedTrades has the relations whose rows depend on the trades that history and an engine share, or on the terms of their markets.
var ofSharedTrades = []string{"trades", "fills", "busts", "bars", "daily_bars", "statement", "asset_statement", "order_life", "find_order", "audit_trail"}

func (cl *cluster) isHistory() bool { return cl.entry.Name == clusters.ImportsName }

// mayAffect reports whether a cluster can change another one's rows of a relation, so that a condition on the cluster must not leave it out.
func (cl *cluster) mayAffect(other *cluster, relation string, all []*cluster) bool {
	relation = strings.TrimPrefix(relation, constantPrefix)
	isEngine, isOtherEngine := !cl.entry.IsForImports(), !other.entry.IsForImports()
	switch {
	case relation == "instruments": // only history's listing gives way
		return isEngine && other.isHistory()
	case !slices.Contains(ofSharedTrades, relation):
		return false
	case isEngine && isOtherEngine: // a market that two engines have stays apart
		return isOfBars(relation) && slices.ContainsFunc(all, (*cluster).isHistory)
	case isEngine:
		return other.isHistory()
	}
	return cl.isHistory() && isOtherEngine
}

// shapeBeside returns a cut's shape among some others. An engine's has room for what it borrows. History has the engines' currency.
func (c *cut) shapeBeside(cuts []*cut) shape {
	s := c.shape()
	if c.mayRepeat() {
		s.Currency = currencyOf(enginesAmong(cuts), s.Currency)
	}
	o, borrows := c.lenderAmong(cuts)
	if !borrows {
		return s
	}
	s.Borrows, s.Assets = true, s.Assets || o.history.shape().Assets
	for _, kind := range []idKind{accountID, orderID} {
		if s.lacksID.some(func(id idColumn) bool { return id.table == tables.Trades && id.kind() == kind }) {
			s.forms[kind] |= o.history.ids.forms[kind]
		}
	}
	return s
}

// currencyOf returns the currency that all of some cuts have, or else another one.
func currencyOf(cuts []*cut, other string) string {
	differs := func(c *cut) bool { return c.facts.currency != cuts[0].facts.currency }
	if len(cuts) == 0 || slices.ContainsFunc(cuts, differs) {
		return other
	}
	return cuts[0].shape().Currency
}

// shapedScript is a script with the shape that it was compiled for.
type shapedScript struct {
	shape  shape
	script script
}

// finderBeside returns the finder of the definitions that a cut has only among some others.
func (c *cut) finderBeside(cuts []*cut) finder {
	if c.of.entry == nil || !slices.ContainsFunc(cuts, (*cut).mayRepeat) {
		return func(string) *definition { return nil }
	}
	s := c.shapeBeside(cuts)
	o, _ := c.lenderAmong(cuts)
	var changed script
	if s != c.shape() {
		changed = c.of.scriptBeside(s)
	}
	return func(name string) *definition {
		switch own, isOwn := strings.CutPrefix(name, c.of.prefix); {
		case !isOwn:
		case s.Continues && own == repeatedMacro:
			return c.repeated(cuts)
		case s.Continues && own == certainMacro:
			return c.certain(cuts)
		case s.Continues && own == aliasMacro:
			return c.alias(cuts)
		case s.Borrows && own == copiesMacro:
			return o.copies()
		case s.Borrows && own == overlapEndMacro:
			return &definition{text: createMacro + name + "() AS " + o.before}
		case changed[own] != nil:
			d := changed[own]()
			d.form = fmt.Sprint(c.form, s)
			return &d
		}
		return nil
	}
}

// scriptBeside compiles a shape, unless it is the same as the last time.
func (cl *cluster) scriptBeside(s shape) script {
	last := cl.beside.Load()
	if last == nil || last.shape != s {
		last = &shapedScript{s, s.compile(cl.prefix)}
		cl.beside.Store(last)
	}
	return last.script
}
