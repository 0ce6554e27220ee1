package exchange

import (
	"strings"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/record"
)

// notePromotion records who has promoted this site, as the first transaction of the new branch.
func (r *recovery) notePromotion(ex *core.Exchange, now int64) {
	if p := r.started.Promotion; p != nil {
		by := record.Act{Author: p.Author, Credential: p.Credential, Via: p.Via, Reason: strings.TrimSuffix("promoted this site: "+p.Reason, ": ")}
		ex.Note(now, record.Symbol{}, by.Notes())
	}
}
