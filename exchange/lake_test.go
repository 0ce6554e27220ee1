package exchange

import (
	"testing"

	"github.com/countinghouse/countinghouse/internal/recovery/journal"
	"github.com/countinghouse/countinghouse/internal/recovery/lakehead"
	"github.com/countinghouse/countinghouse/internal/testkit/long"
)

func TestALakeThatIsAheadStopsAStartUntilTheLossIsAccepted(t *testing.T) {
	long.Scenario(t)
	config := testConfig(t, startStorage(t, 1).Map())
	x := open(t, config)
	fund(t, x)
	lake := lakehead.Head{History: x.Client().History(), End: closeDrained(t, x).GlobalSeq + 1000}
	config.MayContinue = lake.MayContinue
	mustRefuse(t, config, journal.ErrDiverged, "countinghouse restore")
	for _, config.AcceptLoss = range []bool{true, false} {
		x = open(t, config)
		if got := x.Client().History(); got == lake.History || !got.Continues(lake.History) {
			t.Errorf("history %s is no branch of %s", got, lake.History)
		}
		closeDrained(t, x)
	}
}
