package sites

import (
	"testing"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

func TestRecordsThatCountAgainAreNotReportedAsGivenUp(t *testing.T) {
	for history, isGivenUp := range map[string]bool{trunk: true, branch: false} {
		d, site := replicaWith(Config{}), &storagepb.Site{Replica: true, Abandonment: &storagepb.Abandonment{History: history, Fork: 10, Last: 12}}
		if d.storePromotion(site, &promotion{own: d.own}, 2, record.Act{}); isGivenUp != (site.Abandonment != nil) {
			t.Errorf("records of %s: %v", history, site)
		}
	}
}
