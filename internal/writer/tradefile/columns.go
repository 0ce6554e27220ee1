package tradefile

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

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
)

// roles has the usual headings of each, as table.Key reduces them. The earliest that a file has counts, except for the
// quantity: its names also stand for a trade's value, or the day's total.
var roles = [...]struct{ name, headings string }{
	moment: {"time", "exchangetimestamp exchangetime timeexchange tsevent transacttime tradetime exectime executedat timens timeus timems " +
		"timestampns timestampus timestampms microtimestamp timestamp unixtime unix datetime time timeutc ts createdtime createdat date dateutc linestart"},
	price:        {"price", "price tradeprice execprice px"},
	quantity:     {"quantity", "quantity qty size volume vol amount sz execqty shares"},
	date:         {"date", "date"},
	instrument:   {"instrument", "instrument symbol instrumentname pair currencypair ticker sym productid product instid contract market coin instrumentid"},
	id:           {"id", "tradeid aggtradeid trdmatchid execid matchid tid txid id"},
	side:         {"side", "takerside aggressorside aggressor side direction"},
	makerSide:    {"maker-side", "makerside"},
	buyerIsMaker: {"buyer-is-maker", "isbuyermaker buyerismaker buyermaker"},
	action:       {"action", "action event eventtype"},
}

// Roles returns the keys of Options.Columns.
func Roles() (names []string) {
	for _, role := range roles {
		names = append(names, role.name)
	}
	return names
}

func (r *reader) isKnown(heading string) bool {
	key := table.Key(heading)
	for _, role := range roles {
		if slices.Contains(strings.Fields(role.headings), key) {
			return true
		}
		given := r.Columns[role.name]
		if strings.Trim(given, "0123456789") != "" && table.Key(given) == key {
			return true
		}
	}
	return false
}

// locate returns the cell of each role, or -1.
func (r *reader) locate(head *table.Head) ([]int, error) {
	names, given := head.Names, make(map[string]string)
	if names == nil {
		for i := range head.First {
			names = append(names, strconv.Itoa(i+1))
		}
		known := dumpOf(r.found.Name, head.First)
		r.found.Dump = known.name
		maps.Copy(given, known.columns)
	}
	if slices.Equal(names, bybitSpot) {
		head.Spare = 1
	}
	if slices.Equal(names, krakenHeader) {
		names, head.Spare = krakenColumns, 1
		r.found.Dump, given["side"] = "Kraken quarterly", "Type"
	}
	maps.Copy(given, r.Columns)
	at, err := assign(names, given)
	if err != nil {
		return nil, err
	}
	if lacks := slices.Index(at[:quantity+1], -1); lacks >= 0 {
		return nil, errLacks(head, roles[lacks].name)
	}
	r.found.Columns = make(map[string]string)
	for cell, name := range names {
		if role := slices.Index(at, cell); role >= 0 {
			r.found.Columns[roles[role].name] = name
		} else if name != "" {
			r.found.Ignored = append(r.found.Ignored, name)
		}
	}
	return at, nil
}

func errLacks(head *table.Head, role string) error {
	if head.Names == nil {
		return fmt.Errorf("the file has no header, and begins with %.200q: say where the columns are, as in --columns time=1,price=2,quantity=3", strings.Join(head.First, ","))
	}
	return fmt.Errorf("no column is known as the %s among %.200q: name it with --columns %[1]s=HEADING", role, strings.Join(head.Names, ","))
}

// assign places the given roles first, and looks for the others among the remaining columns.
func assign(names []string, given map[string]string) (at []int, err error) {
	at = slices.Repeat([]int{-1}, len(roles))
	keys := make([]string, len(names))
	for i, name := range names {
		keys[i] = table.Key(name)
	}
	for i, role := range roles {
		heading := given[role.name]
		if heading == "" {
			continue
		}
		cell := cellNamed(names, heading)
		if cell < 0 || slices.Contains(at, cell) {
			return nil, fmt.Errorf("--columns %s=%s: name one of %.200q, and each only once", role.name, heading, strings.Join(names, ","))
		}
		at[i], keys[cell] = cell, ""
	}
	for i, role := range roles {
		_, isGiven := given[role.name]
		isSecondSide := i >= side && i <= buyerIsMaker && max(at[side], at[makerSide], at[buyerIsMaker]) >= 0
		if isGiven || isSecondSide {
			continue
		}
		if at[i], err = usualCell(i, names, keys); err != nil {
			return nil, err
		}
		if at[i] >= 0 {
			keys[at[i]] = ""
		}
	}
	return at, nil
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

func usualCell(role int, names, keys []string) (int, error) {
	found := -1
	for heading := range strings.FieldsSeq(roles[role].headings) {
		for cell, key := range keys {
			if key != heading {
				continue
			}
			if found >= 0 {
				return 0, fmt.Errorf("the %s may be in %.40q or in %.40q: choose with --columns %[1]s=%[4]d or %[1]s=%[5]d", roles[role].name, names[found], names[cell], found+1, cell+1)
			}
			found = cell
		}
		if found >= 0 && role != quantity {
			break
		}
	}
	return found, nil
}
