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

// mayMean reports whether a heading is a role's by custom or by the options.
func (o *Options) mayMean(r role, heading string) bool {
	given := o.Columns[r.name]
	isGivenByName := strings.Trim(given, "0123456789") != ""
	isGiven := isGivenByName && table.Key(given) == table.Key(heading)
	return isGiven || r.has(keyOf(heading))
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

func (o *Options) isKnown(heading string) bool {
	return slices.ContainsFunc(roles[:], func(r role) bool { return o.mayMean(r, heading) })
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
	names   []string
	keys    []string // keyOf each name, or of its last part if it is nested
	parents []string // the other parts
	sample  [][]string
	given   map[string]string // by the options, or by a known layout
	at      []int             // the cell of each role, or -1

	suffixes, ignored []int
}

func (c *columns) uses(cell int) bool {
	return slices.Contains(c.at, cell) || slices.Contains(c.suffixes, cell) || slices.Contains(c.ignored, cell)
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

// listOf returns nil for a role that takes one column.
func (c *columns) listOf(role int) *[]int {
	switch role {
	case suffix:
		return &c.suffixes
	case ignore:
		return &c.ignored
	}
	return nil
}

func cellOf(row []string, cell int) string {
	if cell < 0 || cell >= len(row) {
		return ""
	}
	return row[cell]
}

func (r *reader) columnsOf(head *table.Head) *columns {
	c := &columns{names: head.Names, sample: head.Sample, given: make(map[string]string), at: slices.Repeat([]int{-1}, len(roles))}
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

// assign places the given roles first, and looks for the others among the remaining columns.
func (c *columns) assign() (err error) {
	for i, role := range roles {
		heading := c.given[role.name]
		if heading == "" {
			continue
		}
		if err := c.place(i, heading); err != nil {
			return err
		}
	}
	for _, i := range []int{price, moment, quantity, date, instrument, id, side, makerSide, buyerIsMaker, action, zone, milliseconds} { // the price shows where a nested trade is
		_, isGiven := c.given[roles[i].name]
		isSecondSide := i >= side && i <= buyerIsMaker && max(c.at[side], c.at[makerSide], c.at[buyerIsMaker]) >= 0
		if isGiven || isSecondSide {
			continue
		}
		c.at[i], err = c.usualCell(i)
		if err != nil {
			return err
		}
	}
	c.findActions()
	return c.checkComplete()
}

func (c *columns) place(role int, given string) error {
	list, headings := c.listOf(role), []string{given}
	if list != nil && !slices.Contains(c.names, given) {
		headings = strings.Split(given, "+")
	}
	for _, heading := range headings {
		cell := cellNamed(c.names, heading)
		switch {
		case cell < 0, c.uses(cell):
			return c.explain(fmt.Errorf("--columns %s=%s: name one of %.200q, and each only once", roles[role].name, given, strings.Join(c.names, ",")))
		case list != nil:
			*list = append(*list, cell)
		default:
			c.at[role] = cell
		}
	}
	return nil
}

func (c *columns) checkComplete() error {
	lacks := slices.Index(c.at[:quantity+1], -1)
	if lacks < 0 {
		return nil
	}
	first := ""
	if len(c.sample) > 0 {
		first = strings.Join(c.sample[0], ",")
	}
	if len(c.names) > 0 && c.names[0] == "1" {
		return fmt.Errorf("the file has no header, and begins with %.200q: count its columns from 1, and give --columns time=NUMBER,price=NUMBER,quantity=NUMBER", first)
	}
	return c.explain(fmt.Errorf("no column is known as the %s among %.200q, which begin with %.200q: name it with --columns %[1]s=HEADING", roles[lacks].name, strings.Join(c.names, ","), first))
}

// explain replaces an error about headings if those are illegible.
func (c *columns) explain(err error) error {
	if !utf8.ValidString(strings.Join(c.names, ",")) {
		return fmt.Errorf("the header %s", needsEncoding)
	}
	return err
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

// usualCell looks first beside the price, and then in the envelope, whose id and action are no trade's. Only price, time and
// instrument may be anywhere else.
func (c *columns) usualCell(role int) (int, error) {
	home := cellOf(c.parents, c.at[price])
	cells := c.usualCells(role, func(parent string) bool { return parent == home })
	if len(cells) == 0 && role != id && role != action {
		cells = c.usualCells(role, func(parent string) bool { return strings.HasPrefix(home, parent) })
	}
	mayBeElsewhere := role == price || role == moment || role == instrument
	if len(cells) == 0 && mayBeElsewhere {
		cells = c.usualCells(role, func(string) bool { return true })
	}
	if role == quantity && len(cells) > 1 {
		cells = c.withoutValues(cells)
	}
	switch len(cells) {
	case 0:
		return -1, nil
	case 1:
		return cells[0], nil
	}
	return 0, fmt.Errorf("the %s may be in %.40q or in %.40q: give --columns %[1]s=%[4]d or %[1]s=%[5]d", roles[role].name, c.names[cells[0]], c.names[cells[1]], cells[0]+1, cells[1]+1)
}

func (c *columns) usualCells(role int, isWithin func(parent string) bool) (cells []int) {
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

// withoutValues drops the candidates for the quantity that are the price times another. At a price of 1 it cannot tell.
func (c *columns) withoutValues(cells []int) []int {
	return slices.DeleteFunc(slices.Clone(cells), func(cell int) bool {
		return slices.ContainsFunc(cells, func(other int) bool { return c.isValue(cell, other, 1) && !c.isValue(other, cell, 1) })
	})
}

func (c *columns) isGuessed(role int) bool {
	_, isGiven := c.given[roles[role].name]
	return c.at[role] >= 0 && !isGiven
}

func (c *columns) hasAll(keys string) bool {
	return !slices.ContainsFunc(strings.Fields(keys), func(key string) bool { return !slices.Contains(c.keys, key) })
}

// flag returns the flag that gives a role to a cell, or to none for -1.
func (c *columns) flag(role, cell int) string {
	if cell < 0 {
		return "--columns " + roles[role].name + "="
	}
	return "--columns " + roles[role].name + "=" + shell.Quote(c.spell([]int{cell}))
}

// listFlag returns the flag that adds cells to those of a role.
func (c *columns) listFlag(role int, cells ...int) string {
	return "--columns " + roles[role].name + "=" + shell.Quote(c.spell(slices.Concat(*c.listOf(role), cells)))
}

// spell names cells as --columns takes them.
func (c *columns) spell(cells []int) string {
	var names []string
	for _, cell := range cells {
		name := c.names[cell]
		isUsable := name != "" && !strings.ContainsAny(name, ",+") && cellNamed(c.names, name) == cell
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
		} else if name != "" && !slices.Contains(c.suffixes, cell) {
			f.Ignored = append(f.Ignored, name)
		}
	}
	if len(c.suffixes) > 0 {
		f.Columns[roles[suffix].name] = c.spell(c.suffixes)
	}
}
