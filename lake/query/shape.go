package query

import (
	_ "embed"
	"fmt"
	"math"
	"math/bits"
	"regexp"
	"slices"
	"strings"
	"sync"
	"text/template"

	"github.com/countinghouse/countinghouse/lake/tables"
)

var (
	//go:embed notes.sql
	notesSQL string
	//go:embed foreign.sql
	foreignSQL string
	//go:embed public.sql
	publicSQL string
	//go:embed repeated.sql
	repeatedSQL string
	//go:embed views.sql
	viewsSQL string
	//go:embed audit.sql
	auditSQL string
	//go:embed book.sql
	bookSQL string
	//go:embed checkpoints.sql
	checkpointsSQL string
	//go:embed statement.sql
	statementSQL string
	//go:embed foreign_statement.sql
	foreignStatementSQL string
)

// The scripts are templates of a shape. Each statement ends with a semicolon at the end of a line.
var (
	notesScript = template.Must(template.New("notes").Parse(notesSQL + "{{if .Foreign}}" + foreignSQL + "{{end}}"))
	viewScript  = template.Must(template.New("views").Parse(publicSQL + repeatedSQL + viewsSQL + auditSQL + checkpointsSQL + bookSQL + foreignStatementSQL + "{{if not .Foreign}}" + statementSQL + "{{end}}"))
)

// viewMacros has the parameters of the views, which are the same for every shape.
var viewMacros = func() map[string]*macro {
	_, macros := definitions(shape{}.render(viewScript))
	return macros
}()

// shape is what the definitions of the views depend on. It rarely changes. A history pays only for what it has.
type shape struct {
	Common       bool   // the cluster is part of the common view
	Continues    bool   // it has imported trades that an engine may have too
	Borrows      bool   // it is such an engine, and the statement reads both; see shapeBeside
	HasLent      bool   // see WithLent
	OfImports    bool   // its markets stay listed if their import is hidden or taken back
	Foreign      bool   // another engine has written the records
	Currency     string // its currency, as an SQL literal
	Assets       bool   // it has stated amounts of named assets, which have more decimals than the currency
	Busts        bool   // a trade was busted
	LacksOwners  bool   // another engine has accounts, and an event of an order may name none
	Pairs        bool   // our exchange has listed an instrument that exchanges assets
	LateLots     bool   // a listing has added assets or a lot to an instrument
	Units        bool   // ticks of one instrument may count different units
	WideLots     bool   // a sum of lots may exceed BIGINT
	WideTurnover bool   // ticks times lots may exceed BIGINT

	AsSent bool // events may have a quantity instead of a volume, and may lack what the engine has not stated
	// With AsSent, the most decimals of those events' prices.
	StatedDecimals int
	// With AsSent or Pairs, the decimals with which quantities are shown.
	QuantityDecimals int
	// PartialLots means that a quantity may be no whole number of lots. Volumes then have LotDecimals.
	PartialLots bool
	LotDecimals int
	HasVolumes  bool // with PartialLots: some event was sent in lots, so a lot that is not stated counts as 1

	// Checkpoints means that the lake is large enough to have checkpoints of the present. Their rows need the types below.
	Checkpoints            bool
	OrderType, AccountType string
	MoneyDecimals          int

	idShape
}

// viewShape is the argument of a template that several views share.
type viewShape struct {
	shape
	View string
}

// For is called by the scripts.
func (s shape) For(view string) viewShape { return viewShape{s, view} }

func (c *cut) shape() shape {
	k := c.facts
	s := shape{
		Common: c.of.prefix != "", Continues: c.mayRepeat(), Foreign: k.foreign, Currency: quote(k.currency), Assets: k.foreign && k.namesAssets(), Units: k.units,
		Busts: k.lastBust > 0, LateLots: c.lots.anyLate,
		WideLots: overflows(k.lotsMax, c.through), WideTurnover: overflows(k.lotsMax, k.ticksMax), idShape: c.ids,
	}
	s.OfImports = c.isOfImports()
	s.LacksOwners = k.foreign && k.lacksOwners && c.ids.forms[accountID] != 0
	if k.foreign && k.asSent {
		s.AsSent, s.StatedDecimals, s.QuantityDecimals = true, int(k.stated.Price), c.quantityDecimals()
	}
	if k.stated.HasQuantities && (k.hasVolumes || c.lots.anySize) {
		s.PartialLots, s.HasVolumes, s.LotDecimals = true, k.hasVolumes, c.lots.decimalsOfVolumes(int(k.stated.Quantity), k.hasVolumes)
	}
	if !k.foreign && len(k.pairs) > 0 {
		s.Pairs, s.QuantityDecimals = true, k.baseDecimals
	}
	c.shapeCheckpoints(&s)
	return s
}

// overflows reports whether a product exceeds BIGINT.
func overflows(a, b uint64) bool {
	high, low := bits.Mul64(a, b)
	return high > 0 || low > math.MaxInt64
}

// render returns the statements of a script.
func (s shape) render(script *template.Template) []string {
	var text strings.Builder
	_ = script.Execute(&text, s) // it fails only for a field that shape lacks, and then every test does
	return strings.Split(text.String(), ";\n")
}

// script has a cluster's views and macros, by their names without the cluster's prefix. The tables are not in it.
// Each is compiled when it is first needed.
type script map[string]func() definition

// mention matches where a script defines or uses a name.
var mention = regexp.MustCompile(`(temp\.main\.|TEMP VIEW )\w+|\w+\(`)

// compile returns the script of a shape, in which all names begin with a prefix.
func (s shape) compile(prefix string) script {
	views, _ := definitions(s.linked(s.render(viewScript)))
	statements := slices.Concat(views, s.scopedWithoutCheckpoints(), s.render(notesScript), strings.Split(numericMacros, ";\n"))
	isOurs := map[string]bool{keyMacro: true, shownMacro: true, repeatedMacro: true, certainMacro: true, copiesMacro: true, overlapEndMacro: true, aliasMacro: true}
	for _, t := range tables.All {
		isOurs[storedName(t)] = true
	}
	all := make(script)
	for _, statement := range statements {
		if name, text := nameOf(statement); name != "" {
			isOurs[name] = true
			all[name] = sync.OnceValue(func() definition { return withPrefix(text, prefix, isOurs) })
		}
	}
	return all
}

// withPrefix returns the definition for a statement, with a prefix before each of our names.
func withPrefix(statement, prefix string, isOurs map[string]bool) definition {
	var uses []string
	text := mention.ReplaceAllStringFunc(statement, func(found string) string {
		at := strings.LastIndexAny(found, ". ") + 1
		used := strings.TrimSuffix(found[at:], "(")
		if !isOurs[used] {
			return found
		}
		uses = append(uses, prefix+used)
		return found[:at] + prefix + found[at:]
	})
	return definition{text: text, uses: uses}
}

// settleForm sets the form and the script of a new cut. before is the cluster's previous cut, or nil.
func (c *cut) settleForm(before *cut) {
	c.ids = c.idShape()
	s := c.shape()
	if before != nil && before.shape() == s {
		c.script = before.script
	} else {
		c.script = s.compile(c.of.prefix)
	}
	quoteDecimals := -1
	for _, a := range c.facts.quotes {
		quoteDecimals = max(quoteDecimals, a.decimals)
	}
	s.Currency = ""
	form := []any{s, c.facts.priceDecimals(), c.facts.large, quoteDecimals, c.facts.quotesErr != nil}
	for _, t := range tables.All {
		form = append(form, c.money[t], c.wide[t])
	}
	c.form = fmt.Sprint(form...)
}
