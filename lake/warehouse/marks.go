package warehouse

// A program that does not know a table would read the lake without its rows. So it must refuse a lake that has any.

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/feature"
)

// upgradeNotice follows the number in the eachProperty of voids, once one of laterTables has rows. Releases up to 155ac92
// lack checkTablesKnown, but they fail at a malformed number, and their error quotes it.
const upgradeNotice = "; the lake has busts, cash adjustments, asset entries or changed ticks, which this release cannot read: upgrade it"

// laterTables are those whose rows call for upgradeNotice. bust_bases has rows only if busts has.
var laterTables = []*tables.Table{tables.Busts, tables.Adjustments, tables.AssetEntries, tables.PriceUnits, tables.PackedTexts}

// lifecycleProperty is set once the lake has a record of feature.Lifecycle. Such rows lie in tables that v0.5 knows, but would
// misread. It takes the property for that of an unknown table, and its refusal quotes the name.
const lifecycleProperty = eachProperty + "rows of feature level 5"

// asSentProperty is lifecycleProperty for feature.AsSent and v0.7.
const asSentProperty = eachProperty + "rows of feature level 7"

// asSentNotice follows the number in the moneyProperty of all tables, from the first export of feature.AsSent on. An exporter of
// v0.7 goes on compacting a lake that it refuses, and would drop the columns that restore those records. It fails at this number.
const asSentNotice = "; the lake has events with quantities or fields, which this release cannot read: upgrade it"

// addAsSentNotice adds asSentNotice to a change of a table's properties, if the records of the commit call for it.
func addAsSentNotice(change iceberg.Properties, t *table.Table, s State) {
	if s.Level >= feature.AsSent {
		change[moneyProperty] = strings.TrimSuffix(t.Properties()[moneyProperty], asSentNotice) + asSentNotice
	}
}

// parseMark reads the value of an eachProperty.
func parseMark(text string) (uint64, error) {
	return strconv.ParseUint(strings.TrimSuffix(text, upgradeNotice), 10, 64)
}

// WasExported reports whether the last table says that a finished export has committed to t.
func WasExported(last *table.Table, t *tables.Table) bool {
	return t == tables.TermsTable || last.Properties()[eachProperty+t.Name] != ""
}

// addUpgradeNotice adds upgradeNotice to a change of the last table's properties, if the lake then has rows that call for it.
func addUpgradeNotice(change, before iceberg.Properties) {
	mark := func(t *tables.Table) string {
		return cmp.Or(change[eachProperty+t.Name], before[eachProperty+t.Name], "0")
	}
	hasLifecycle := cmp.Or(change[lifecycleProperty], before[lifecycleProperty]) != ""
	if hasLifecycle || slices.ContainsFunc(laterTables, func(t *tables.Table) bool { return mark(t) != "0" }) {
		change[eachProperty+tables.Voids.Name] = strings.TrimSuffix(mark(tables.Voids), upgradeNotice) + upgradeNotice
	}
}

// checkTablesKnown fails if a later release has exported rows to a table that this one does not know.
func checkTablesKnown(last *table.Table) error {
	for key, mark := range last.Properties() {
		if key == lifecycleProperty || key == asSentProperty {
			continue
		}
		name, is := strings.CutPrefix(key, eachProperty)
		if is && mark != "0" && !slices.ContainsFunc(tables.All, func(t *tables.Table) bool { return t.Name == name }) {
			return fmt.Errorf("%w: the lake has the table %s, which this release cannot read: upgrade it", record.ErrVersion, name)
		}
	}
	return nil
}
