package tradefile

import (
	"fmt"
	"iter"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/countinghouse/countinghouse/internal/cli/shell"
	"github.com/countinghouse/countinghouse/internal/cli/table"
)

// What a column can mean. A file needs the first three.
const (
	moment = iota
	price
	quantity
	date // if the moment is only a time of day
	instrument
	id
	side
	makerSide
	buyerIsMaker
	action
	zone
	milliseconds // to add to the moment
	// The last two take several columns, joined by "+".
	suffix // of the instrument's name, such as its exchange
	ignore // raises no doubt
)

type role struct{ name, headings string }

func (r role) has(key string) bool {
	return key != "" && strings.Contains(" "+r.headings+" ", " "+key+" ")
}

// roles has the usual headings of each, as table.Key reduces them. The earliest that a file has counts, except for the
// quantity: its names also stand for a trade's value, or the day's total.
var roles = [...]role{
	moment: {"time", "exchangetimestamp exchangetime timeexchange tsevent transacttime tradetime exectime executedat timens timeus timems " +
		"timestampns timestampus timestampms microtimestamp timestamp unixtime unix datetime time timeutc ts createdtime createdat 成交时间 时间 date dateutc linestart"},
	price:        {"price", "price tradeprice execprice px 成交价格 成交价 价格"},
	quantity:     {"quantity", "quantity qty size volume vol amount sz execqty shares 成交数量 成交量 数量"},
	date:         {"date", "actionday date tradedate 日期 自然日"},
	instrument:   {"instrument", "instrument symbol instrumentname pair currencypair ticker sym productid product instid contract market coin instrumentid"},
	id:           {"id", "tradeid aggtradeid trdmatchid execid matchid tid txid id"},
	side:         {"side", "takerside aggressorside aggressor side direction bs标志 bsflag tradebsflag tickbsflag"},
	makerSide:    {"maker-side", "makerside"},
	buyerIsMaker: {"buyer-is-maker", "isbuyermaker buyerismaker buyermaker"},
	action:       {"action", "action event eventtype"},
	zone:         {"zone", "timezone tz"},
	milliseconds: {"milliseconds", "updatemillisec millisec"},
	suffix:       {"suffix", ""},
	ignore:       {"ignore", ""},
}

// Roles returns the keys of Options.Columns.
func Roles() (names []string) {
	for _, role := range roles {
		names = append(names, role.name)
	}
	return names
}

// bilingual matches a heading like price/价格.
var bilingual = regexp.MustCompile(`^([\w ]+)/[^\x00-\x7f]`)

// keyOf is table.Key without a heading's translation or its zone.
func keyOf(heading string) string {
	if parts := bilingual.FindStringSubmatch(heading); parts != nil && utf8.ValidString(heading) {
		heading = parts[1]
	}
	return table.Key(zoneInHeading.ReplaceAllString(heading, ""))
}

// isKnown reports whether a heading is a role's by custom or by the options.
func (o *Options) isKnown(heading string) bool {
	return slices.ContainsFunc(roles[:], func(r role) bool {
		given := o.Columns[r.name]
		isGiven := strings.Trim(given, "0123456789") != "" && table.Key(given) == table.Key(heading)
		return isGiven || r.has(keyOf(heading))
	})
}

func (o *Options) isPrice(field string) bool {
	if given := o.Columns[roles[price].name]; given != "" {
		return table.Key(given) == table.Key(field)
	}
	_, name := splitField(field)
	return roles[price].has(table.Key(name))
}

// splitField cuts a name like data.price after its last point.
func splitField(field string) (parent, name string) {
	i := strings.LastIndexByte(field, '.') + 1
	return field[:i], field[i:]
}

// columns finds out what a file's columns mean.
type columns struct {
	head    *table.Head
	names   []string
	keys    []string // keyOf each name, or of its last part if it is nested
	parents []string // the other parts
	sample  [][]string
	given   map[string]string // by the options, or by a known layout
	at      []int             // the cell of each role, or -1
	lists   map[int][]int     // the cells of suffix and of ignore
	proof   int               // the cell that was the value of a vague quantity, or -1
	only    [][]string        // by cell: the words of the rows that are read, or nil for any
}

func (c *columns) uses(cell int) bool {
	return slices.Contains(c.at, cell) || slices.Contains(c.lists[suffix], cell) || slices.Contains(c.lists[ignore], cell)
}

// unused yields the cells without a role, and their keys.
func (c *columns) unused() iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		for cell, key := range c.keys {
			if !c.uses(cell) && !yield(cell, key) {
				return
			}
		}
	}
}

func cellOf(row []string, cell int) string {
	if cell < 0 || cell >= len(row) {
		return ""
	}
	return strings.TrimSpace(row[cell])
}

// texts returns a column of the sample.
func (c *columns) texts(cell int) (all []string) {
	for _, row := range c.sample {
		all = append(all, cellOf(row, cell))
	}
	return all
}

func (r *reader) columnsOf(head *table.Head) *columns {
	c := &columns{head: head, proof: -1, names: head.Names, sample: head.Sample, given: make(map[string]string), at: slices.Repeat([]int{-1}, len(roles)), lists: make(map[int][]int)}
	switch {
	case c.names == nil:
		for i := range head.Sample[0] {
			c.names = append(c.names, strconv.Itoa(i+1))
		}
		known := dumpOf(r.found.Name, head.Sample[0])
		r.found.Dump = known.name
		maps.Copy(c.given, known.columns)
	case slices.Equal(c.names, bybitSpot):
		head.Spare = 1
	case slices.Equal(c.names, krakenHeader):
		c.names, head.Spare = krakenColumns, 1
		r.found.Dump, c.given["side"] = "Kraken quarterly", "Type"
	}
	maps.Copy(c.given, r.Columns)
	for _, name := range c.names {
		parent := ""
		if head.Nests {
			parent, name = splitField(name)
		}
		c.keys, c.parents = append(c.keys, keyOf(name)), append(c.parents, parent)
	}
	return c
}

func (c *columns) placeGiven() error {
	for i, role := range roles {
		given := c.given[role.name]
		headings := []string{given}
		if i >= suffix && !slices.Contains(c.names, given) {
			headings = strings.Split(given, "+")
		}
		for _, heading := range headings {
			switch cell := cellNamed(c.names, heading); {
			case given == "":
			case cell < 0, c.uses(cell):
				return fmt.Errorf("--columns %s=%s: name one of %.200q, and each only once", role.name, given, strings.Join(c.names, ","))
			case i >= suffix:
				c.lists[i] = append(c.lists[i], cell)
			default:
				c.at[i] = cell
			}
		}
	}
	return nil
}

// placeUsual looks for the other roles among the remaining columns. Its error names all that are in doubt.
func (c *columns) placeUsual() error {
	var questions []error
	for _, i := range []int{price, moment, quantity, date, instrument, id, side, makerSide, buyerIsMaker, action, zone, milliseconds} { // the price shows where a nested trade is
		isSecondSide := i >= side && i <= buyerIsMaker && c.hasSide()
		if c.isGiven(i) || isSecondSide {
			continue
		}
		cells := c.usualCells(i)
		if len(cells) > 1 {
			questions = append(questions, fmt.Errorf("the %s may be in %.40q or in %.40q: give --columns %[1]s=%[4]d or %[1]s=%[5]d",
				roles[i].name, c.names[cells[0]], c.names[cells[1]], cells[0]+1, cells[1]+1))
		}
		if len(cells) > 0 {
			c.at[i] = cells[0]
		}
	}
	c.findActions()
	return allOf(questions...)
}

// checkComplete names all columns that are missing. A time of day needs a date too.
func (r *reader) checkComplete() error {
	c := r.columns
	var lacks []string
	for i, cell := range c.at[:quantity+1] {
		if cell < 0 {
			lacks = append(lacks, roles[i].name)
		}
	}
	first := strings.Join(slices.Concat(c.sample[:min(len(c.sample), 1)]...), ",")
	if lacks == nil {
		return nil
	}
	if c.at[date] < 0 && r.Date == "" && timeOfDay.MatchString(first) {
		lacks = append(lacks, roles[date].name)
	}
	if cellOf(c.names, 0) == "1" {
		return fmt.Errorf("the file has no header, and begins with %.200q: count its columns from 1, and give --columns %s=NUMBER", first, strings.Join(lacks, "=NUMBER,"))
	}
	return fmt.Errorf("no column is known as the %s among %.200q, which begin with %.200q: give --columns %s=HEADING",
		strings.Join(lacks, " or the "), strings.Join(c.names, ","), first, strings.Join(lacks, "=HEADING,"))
}

const needsEncoding = "is not in UTF-8: give --encoding NAME, such as gbk, shift_jis or windows-1252"

func cellNamed(names []string, heading string) int {
	if n, err := strconv.Atoi(heading); err == nil && n >= 1 && n <= len(names) {
		return n - 1
	}
	if i := slices.Index(names, heading); i >= 0 { // JSON may have both t and T
		return i
	}
	return slices.IndexFunc(names, func(name string) bool { return table.Key(name) == table.Key(heading) })
}

// usualCells looks first beside the price, and then in the envelope, whose id and action are no trade's. Only price, time and
// instrument may be anywhere else.
func (c *columns) usualCells(role int) []int {
	home := cellOf(c.parents, c.at[price])
	cells := c.cellsWithin(role, func(parent string) bool { return parent == home })
	if len(cells) == 0 && role != id && role != action {
		cells = c.cellsWithin(role, func(parent string) bool { return strings.HasPrefix(home, parent) })
	}
	mayBeElsewhere := role == price || role == moment || role == instrument
	if len(cells) == 0 && mayBeElsewhere {
		cells = c.cellsWithin(role, func(string) bool { return true })
	}
	if role != quantity {
		return cells
	}
	return slices.DeleteFunc(slices.Clone(cells), func(cell int) bool {
		return slices.ContainsFunc(cells, func(other int) bool { return c.isValueOf(cell, other) })
	})
}

func (c *columns) cellsWithin(role int, isWithin func(parent string) bool) (cells []int) {
	for heading := range strings.FieldsSeq(roles[role].headings) {
		for cell, key := range c.keys {
			if key == heading && isWithin(c.parents[cell]) && !c.uses(cell) {
				cells = append(cells, cell)
			}
		}
		if len(cells) > 0 && role != quantity {
			break
		}
	}
	return cells
}

func (c *columns) isGiven(role int) bool {
	_, isGiven := c.given[roles[role].name]
	return isGiven
}

// isDeclined reports whether the options say that no column has a role.
func (c *columns) isDeclined(role int) bool {
	return c.isGiven(role) && c.given[roles[role].name] == ""
}

func (c *columns) isGuessed(role int) bool { return c.at[role] >= 0 && !c.isGiven(role) }

func (c *columns) hasSide() bool { return max(c.at[side], c.at[makerSide], c.at[buyerIsMaker]) >= 0 }

func (c *columns) hasAll(keys string) bool {
	return !slices.ContainsFunc(strings.Fields(keys), func(key string) bool { return !slices.Contains(c.keys, key) })
}

// flag returns the flag that gives a role to cells, or adds them to its list.
func (c *columns) flag(role int, cells ...int) string {
	return "--columns " + roles[role].name + "=" + shell.Quote(c.spell(slices.Concat(c.lists[role], cells)...))
}

// onlyFlag returns the flag that chooses rows by a cell.
func (c *columns) onlyFlag(cell int) string {
	return "--only " + shell.Quote(c.spell(cell)+"=WORD,...")
}

// spell names cells as --columns and --only take them.
func (c *columns) spell(cells ...int) string {
	var names []string
	for _, cell := range cells {
		name := c.names[cell]
		isUsable := name != "" && !strings.ContainsAny(name, ",+=") && cellNamed(c.names, name) == cell
		if !isUsable {
			name = strconv.Itoa(cell + 1)
		}
		names = append(names, name)
	}
	return strings.Join(names, "+")
}

func (c *columns) describe(f *Found) {
	f.Columns = make(map[string]string)
	for cell, name := range c.names {
		if role := slices.Index(c.at, cell); role >= 0 {
			f.Columns[roles[role].name] = name
		} else if name != "" && !slices.Contains(c.lists[suffix], cell) {
			f.Ignored = append(f.Ignored, name)
		}
	}
	if len(c.lists[suffix]) > 0 {
		f.Columns[roles[suffix].name] = c.spell(c.lists[suffix]...)
	}
}
