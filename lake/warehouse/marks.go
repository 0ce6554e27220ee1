package warehouse

// A program that does not know a table would read the lake without its rows. So it must refuse a lake that has any.

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/record"
)

// asSentProperty is set once the lake has a record of feature.AsSent. It is named like the mark of a table, but is none.
const asSentProperty = eachProperty + "rows of feature level 7"

// oneFormProperty is asSentProperty for feature.OneForm. It stops v0.8, which would restore other bytes, and show no fees.
const oneFormProperty = eachProperty + "rows of feature level 8"

// Lakes of v0.4 to v0.8 may have these, which stopped the releases before them. They are only read.
const (
	// upgradeNotice follows the number in the eachProperty of voids.
	upgradeNotice = "; the lake has busts, cash adjustments, asset entries or changed ticks, which this release cannot read: upgrade it"
	// asSentNotice follows the number in the moneyProperty.
	asSentNotice      = "; the lake has events with quantities or fields, which this release cannot read: upgrade it"
	lifecycleProperty = eachProperty + "rows of feature level 5"
)

// parseMark reads the value of an eachProperty.
func parseMark(text string) (uint64, error) {
	return strconv.ParseUint(strings.TrimSuffix(text, upgradeNotice), 10, 64)
}

// checkTablesKnown fails if a later release has exported rows to a table that this one does not know.
func checkTablesKnown(last *table.Table) error {
	for key, mark := range last.Properties() {
		if key == lifecycleProperty || key == asSentProperty || key == oneFormProperty {
			continue
		}
		name, is := strings.CutPrefix(key, eachProperty)
		if is && mark != "0" && !slices.ContainsFunc(tables.All, func(t *tables.Table) bool { return t.Name == name }) {
			return fmt.Errorf("%w: the lake has the table %s, which this release cannot read: upgrade it", record.ErrVersion, name)
		}
	}
	return nil
}
