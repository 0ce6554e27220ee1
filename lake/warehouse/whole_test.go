package warehouse

import (
	"fmt"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/lake/tables"
)

func TestOnlyAWholeCopyPassesCheckEnd(t *testing.T) {
	l := open(t, t.TempDir())
	appendTrade(t, l, 1)
	newestList := appendTrade(t, l, 2).CurrentSnapshot().ManifestList
	checkEnd := func(copied *Lake) error {
		last, err := copied.Table(t.Context(), tables.TermsTable)
		must(t, err)
		return copied.CheckEnd(t.Context(), last)
	}
	must(t, checkEnd(copyOf(t, l)))

	must(t, l.Remove(t.Context(), newestList))
	if err := checkEnd(copyOf(t, l)); !strings.Contains(fmt.Sprint(err), "the copy is torn") {
		t.Errorf("a copy without its newest manifest list: %v", err)
	}
}
