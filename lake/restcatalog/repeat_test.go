package restcatalog

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

// A client that is told "failed" removes the files of its snapshot, so a repeated commit must not get that answer.
func TestARepeatedCommitIsNotCalledFailed(t *testing.T) {
	lake, err := warehouse.Open(t.Context(), t.TempDir(), warehouse.Options{})
	if err != nil {
		t.Fatal(err)
	}
	made, err := lake.Make(t.Context(), tables.Trades, 2)
	if err != nil {
		t.Fatal(err)
	}
	h, err := New(lake, Options{})
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct{ snapshot, status int }{{7, http.StatusOK}, {7, http.StatusInternalServerError}, {8, http.StatusConflict}} {
		body := fmt.Sprintf(`{"requirements": [{"type": "assert-ref-snapshot-id", "ref": "work", "snapshot-id": null}], "updates": [
			{"action": "add-snapshot", "snapshot": {"snapshot-id": %d, "sequence-number": 1, "timestamp-ms": %d,
				"manifest-list": "%s/metadata/%[1]d.avro", "summary": {"operation": "replace"}}},
			{"action": "set-snapshot-ref", "ref-name": "work", "type": "branch", "snapshot-id": %[1]d}]}`,
			step.snapshot, time.Now().UnixMilli(), made.Location())
		answer := httptest.NewRecorder()
		h.ServeHTTP(answer, httptest.NewRequest(http.MethodPost, "/v1/namespaces/exchange/tables/trades", strings.NewReader(body)))
		if answer.Code != step.status {
			t.Errorf("%+v: %d %s", step, answer.Code, answer.Body)
		}
	}
}
