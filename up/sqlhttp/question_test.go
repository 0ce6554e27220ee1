package sqlhttp

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestLinesThatCurlHasJoinedAreRefused(t *testing.T) {
	for statement, isRefused := range map[string]bool{
		"select count(*) from trades -- only onewhere instrument = 'A'":   true,
		"select 1 /* it's */ -- one, isn't it":                            true,
		"select count(*) from trades -- only one\nwhere instrument = 'A'": false,
		`select 'it''s --' as "--" /* -- */, 1 - -1`:                      false,
	} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/v1/sql", strings.NewReader(statement))
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		if _, err := questionOf(httptest.NewRecorder(), r); (err != nil) != isRefused {
			t.Errorf("%q: %v", statement, err)
		}
	}
}
