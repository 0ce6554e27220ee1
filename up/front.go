package up

import (
	"net/http"

	"github.com/countinghouse/countinghouse/up/console"
	"github.com/countinghouse/countinghouse/up/sqlhttp"
	"github.com/countinghouse/countinghouse/writer/sidecar"
)

// front returns what up serves over HTTP beyond a sidecar.
func (v *venue) front() sidecar.Front {
	sql := sqlhttp.New(v.up.ownSQL)
	return sidecar.Front{
		Routes: map[string]http.Handler{"POST " + sqlhttp.Path: sql, "GET " + overviewPath: &overseer{venue: v, checkSQL: sql.Check}},
		Page:   console.Handler(),
	}
}
