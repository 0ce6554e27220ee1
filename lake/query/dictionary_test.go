package query

import (
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/lake/internal/dictionary"
)

// The common view has the columns of every kind of cluster.
func TestTheDictionaryDescribesAllAndNothingElse(t *testing.T) {
	t.Parallel()
	_, _, entry := tradingCluster(t, "spot", "USD", "0.01", 7)
	c, _ := commonView(t, entry)
	isColumn := make(map[string]bool)
	for name, r := range relations() {
		if strings.HasPrefix(name, constantPrefix) {
			continue
		}
		described := dictionary.Of(usersNames.Replace(name))
		if described.Text == "" || described.IsFunction != (r.macro != nil) {
			t.Errorf("dictionary.txt lacks %s", name)
		}
		if r.macro != nil {
			continue
		}
		for _, column := range must(c.commonColumns(t.Context(), r)) {
			isColumn[column.Name] = true
			if described.Column(column.Name) == "" {
				t.Errorf("dictionary.txt lacks %s.%s", name, column.Name)
			}
		}
	}
	for _, e := range dictionary.All() {
		if _, exists := relations()[ViewOf(e.Name)]; !exists && e.Name != dictionary.Shared {
			t.Errorf("there is no %s", e.Name)
		}
		for column := range e.Columns {
			if !isColumn[column] {
				t.Errorf("there is no %s.%s", e.Name, column)
			}
		}
	}
}
