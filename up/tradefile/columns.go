package tradefile

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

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
	zone
	milliseconds // to add to the moment
	// Then come the roles of the parties; see details.go.
	firstOfParties
	// The last three take several columns, joined by "+".
	suffix = firstOfParties + 4*partyRoles // of the instrument's name, such as its exchange
	fields = suffix + 1
	ignore = suffix + 2
)

// role has headings as table.Key reduces them.
type role struct {
	name  string
	plain []string       // these can mean nothing else
	like  *regexp.Regexp // these are only proposed; nil for none
}

func newRole(name, plain, like string) role {
	r := role{name: name, plain: strings.Fields(plain)}
	if like != "" {
		r.like = regexp.MustCompile(like)
	}
	return r
}

func (r role) resembles(key string) bool {
	return slices.Contains(r.plain, key) || r.like != nil && r.like.MatchString(key)
}

var roles = slices.Concat([]role{
	moment:       newRole("time", "time timestamp datetime tradetime timems timeus timens timestampms timestampus timestampns 时间 成交时间", `time|时间`),
	price:        newRole("price", "price tradeprice execprice px 价格 成交价 成交价格", `price|prc|px|^(p|rate)$|价`),
	quantity:     newRole("quantity", "quantity qty size sz shares execqty 数量 成交数量", `qty|quant|size|vol|amount|shares|units|^(q|v|filled|executed)$|量`),
	date:         newRole("date", "date 日期", `date|day|日`),
	instrument:   newRole("instrument", "instrument symbol ticker pair", `symbol|ticker|pair|instrument|^(s|sym|instid|isin|market|coin|asset|stock|(product|contract|security)(id)?|code|name)$|代码`),
	id:           newRole("id", "id tradeid", `^(t|tx|exec|execution|fill|deal|.*trade|.*match)(id|no|number)$|^(i|uuid)$|^tradeid|成交编号`),
	side:         newRole("side", "takerside aggressorside", `side|aggressor|^direction$|^bs|bsflag|方向`),
	makerSide:    newRole("maker-side", "makerside", ""),
	buyerIsMaker: newRole("buyer-is-maker", "isbuyermaker buyerismaker buyermaker", `maker|^m$`),
	zone:         newRole("zone", "timezone tz", ""),
	milliseconds: newRole("milliseconds", "", `millisec$`),
}, rolesOfParties(), []role{{name: "suffix"}, {name: "fields"}, {name: "ignore"}})

// Roles returns the keys of Options.Columns. The last three take lists.
func Roles() (names []string) {
	for _, role := range roles {
		names = append(names, role.name)
	}
	return names
}

// keyOf is table.Key without a heading's zone.
func keyOf(heading string) string { return table.Key(zoneInHeading.ReplaceAllString(heading, "")) }

// isKnown reports whether a heading is likely to be a role's.
func (o *Options) isKnown(heading string) bool {
	isOneWord := len(heading) > 1 && !strings.ContainsAny(heading, ",;\t|") // and not several that another separator divides
	isVital := isOneWord && slices.ContainsFunc(roles[:quantity+1], func(r role) bool { return r.resembles(keyOf(heading)) })
	return isVital || slices.ContainsFunc(roles, func(r role) bool {
		given := o.Columns[r.name]
		isGiven := strings.Trim(given, "0123456789") != "" && table.Key(given) == table.Key(heading)
		return isGiven || slices.Contains(r.plain, keyOf(heading))
	})
}

func (o *Options) isPrice(field string) bool {
	if given := o.Columns[roles[price].name]; given != "" {
		return table.Key(given) == table.Key(field)
	}
	return slices.Contains(roles[price].plain, table.Key(lastPart(field)))
}

// lastPart returns the price of data.price.
func lastPart(field string) string { return field[strings.LastIndexByte(field, '.')+1:] }

// columns says what a file's columns mean.
type columns struct {
	names  []string
	keys   []string // keyOf each name, or of its last part if it is nested
	sample [][]string
	given  map[string]string // by the options, or by a known layout
	at     []int             // the cell of each role, or -1
	lists  map[int][]int     // the cells of suffix, fields and ignore
	only   [][]string        // by cell: the words of the rows that are read, or nil for any
}

func cellOf(row []string, cell int) string {
	if cell < 0 || cell >= len(row) {
		return ""
	}
	return strings.TrimSpace(row[cell])
}

func (r *reader) columnsOf(head *table.Head) *columns {
	c := &columns{sample: head.Sample, given: make(map[string]string), at: slices.Repeat([]int{-1}, len(roles)), lists: make(map[int][]int)}
	first := head.Names
	for _, name := range first {
		c.names = append(c.names, PlainName(name))
	}
	if first == nil {
		first = head.Sample[0]
		for i := range first {
			c.names = append(c.names, strconv.Itoa(i+1))
		}
	}
	known := dumpOf(r.found.Name, first)
	if known.name == krakenQuarterly {
		c.names = slices.Insert(c.names, 4, "Order Type")
	}
	for pair := range strings.FieldsSeq(known.columns) {
		role, cell, _ := strings.Cut(pair, "=")
		c.given[role] = cell
	}
	if r.Columns[roles[makerSide].name] != "" {
		delete(c.given, roles[side].name)
	}
	maps.Copy(c.given, r.Columns)
	r.found.Dump, r.found.Venue, head.Spare = known.name, known.venue, known.spare
	for _, name := range c.names {
		if head.Nests {
			name = lastPart(name)
		}
		c.keys = append(c.keys, keyOf(name))
	}
	return c
}

// pricesByKey matches the price of one among many trades that are the fields of an object, as in price.0 and trades.T-1.price.
var pricesByKey = regexp.MustCompile(`(?i)(^|\.)price\.\d+$|\.[^.]*[\d-][^.]*\.price$`)

// checkOneTradeEach refuses an object that holds many trades without a list. Any choice of its fields would read only one.
func (c *columns) checkOneTradeEach() error {
	if len(c.cellsWhere(func(cell int) bool { return pricesByKey.MatchString(c.names[cell]) })) > 1 {
		return errors.New(`the JSON holds many trades in one object: make them lines, as with jq -c '.trades[]', or in pandas with orient="records"`)
	}
	return nil
}

func (c *columns) cellsWhere(fits func(cell int) bool) (cells []int) {
	for cell := range c.names {
		if fits(cell) {
			cells = append(cells, cell)
		}
	}
	return cells
}

// placeGiven lets fields and ignore name columns that have another role, and ignore those that only other files have.
func (c *columns) placeGiven() error {
	for i, role := range roles {
		given := c.given[role.name]
		headings := []string{given}
		if i >= suffix && !slices.Contains(c.names, given) {
			headings = strings.Split(given, "+")
		}
		for _, heading := range headings {
			cell := cellNamed(c.names, heading)
			isTaken := cell >= 0 && slices.Contains(c.at[:firstOfParties], cell)
			isSpare := cell < 0 && i == ignore || cell >= 0 && slices.Contains(c.at, cell)
			isInName := i == suffix && cell >= 0 && cell == c.at[instrument]
			switch {
			case heading == "", i >= fields && isSpare, isInName, slices.Contains(c.lists[i], cell):
			case cell < 0, isTaken:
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

// placePlain gives each other role the one column that is plainly its own. The heading side is so once its words are named.
func (c *columns) placePlain(namesSides bool) {
	for i, role := range roles[:suffix] {
		cells := c.cellsWhere(func(cell int) bool {
			isSide := i == side && namesSides && c.keys[cell] == role.name
			hasOtherUnit := strings.ContainsFunc(c.names[cell], func(sign rune) bool { return sign == '%' || i == quantity && unicode.Is(unicode.Sc, sign) })
			return !c.uses(cell) && !hasOtherUnit && (isSide || slices.Contains(role.plain, c.keys[cell]))
		})
		isSecondSide := i >= side && i <= buyerIsMaker && c.hasSide()
		isDateAlone := i == date && c.at[moment] < 0 // it may be the time
		if len(cells) == 1 && !c.isGiven(i) && !isSecondSide && !isDateAlone {
			c.at[i] = cells[0]
		}
	}
}

func (c *columns) uses(cell int) bool {
	return slices.Contains(c.at, cell) || slices.Contains(slices.Concat(c.lists[suffix], c.lists[fields], c.lists[ignore]), cell)
}

// isOpen reports whether nothing says what becomes of a column. One without a heading and without values is none.
func (c *columns) isOpen(cell int) bool {
	isPassedOver := slices.ContainsFunc(roles[:suffix], func(r role) bool {
		_, isGiven := c.given[r.name]
		return isGiven && (c.keys[cell] == r.name || slices.Contains(r.plain, c.keys[cell]))
	})
	isBlank := c.names[cell] == "" && len(c.values(cell)) == 0
	return !c.uses(cell) && c.only[cell] == nil && !isPassedOver && !isBlank
}

// values returns a column of the sample, without its empty cells.
func (c *columns) values(cell int) (all []string) {
	for _, row := range c.sample {
		if text := cellOf(row, cell); text != "" {
			all = append(all, text)
		}
	}
	return all
}

func cellNamed(names []string, heading string) int {
	if n, err := strconv.Atoi(heading); err == nil && n >= 1 && n <= len(names) {
		return n - 1
	}
	if i := slices.Index(names, heading); i >= 0 { // JSON may have both t and T
		return i
	}
	return slices.IndexFunc(names, func(name string) bool { return table.Key(name) == table.Key(heading) })
}

func (c *columns) isGiven(role int) bool {
	_, isGiven := c.given[roles[role].name]
	return isGiven
}

func (c *columns) hasSide() bool { return max(c.at[side], c.at[makerSide], c.at[buyerIsMaker]) >= 0 }

// flag returns the arguments that give a role to cells.
func (c *columns) flag(role int, cells ...int) []string {
	return []string{"--columns", roles[role].name + "=" + c.spell(cells...)}
}

// spell names cells as --columns and --only take them.
func (c *columns) spell(cells ...int) string {
	var names []string
	for _, cell := range cells {
		name := c.names[cell]
		isOdd := name == "" || strings.ContainsAny(name, ",+=") || strings.ContainsFunc(name, unicode.IsControl)
		if isOdd || cellNamed(c.names, name) != cell {
			name = strconv.Itoa(cell + 1)
		}
		names = append(names, name)
	}
	return strings.Join(names, "+")
}

func (c *columns) describe(f *Found) {
	f.Columns = make(map[string]string)
	for i, role := range roles[:ignore] {
		if c.at[i] >= 0 {
			f.Columns[role.name] = c.names[c.at[i]]
		} else if len(c.lists[i]) > 0 {
			f.Columns[role.name] = c.spell(c.lists[i]...)
		}
	}
	for cell, name := range c.names {
		if name != "" && c.roleOf(cell) == roles[ignore].name {
			f.Ignored = append(f.Ignored, name)
		}
	}
}

func (c *columns) roleOf(cell int) string {
	for i, role := range roles {
		if c.at[i] == cell || slices.Contains(c.lists[i], cell) {
			return role.name
		}
	}
	return roles[ignore].name
}
