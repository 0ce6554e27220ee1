package exchange

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/recorder/lakehead"
	"github.com/countinghouse/countinghouse/up/localcluster"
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

var errSilent = errors.New("the exporter is silent")

func silentExporter(context.Context) error { return errSilent }

func restartStorage(t *testing.T, storage *localcluster.Cluster) {
	t.Helper()
	for _, m := range storage.Members() {
		if err := errors.Join(storage.KillNode(m.ID), storage.StartNode(t.Context(), m.ID)); err != nil {
			t.Fatal(err)
		}
	}
}

// mustAwaitExporter checks that a start asks a silent exporter again and again, and says so when it is stopped.
func mustAwaitExporter(t *testing.T, config Config, start func(context.Context, Config) (*Exchange, error)) {
	t.Helper()
	ctx, stop := context.WithCancel(bounded(t))
	defer stop()
	asked := 0
	config.AskLake = func(context.Context) error {
		asked++
		if asked == 3 {
			stop()
		}
		return errSilent
	}
	x, err := start(ctx, config)
	if err == nil {
		x.Close()
		t.Fatal("it has started without the exporter's word")
	}
	if !errors.Is(err, errSilent) || !strings.Contains(err.Error(), "without --exporter") {
		t.Fatal(err)
	}
}

func TestOnlyAStartThatMayFollowARestoreWaitsForTheExporter(t *testing.T) {
	long.Scenario(t)
	storage := startStorage(t, 1)
	config := testConfig(t, storage.Map())
	config.AskLake = silentExporter
	volume, backup := filepath.Dir(config.OutboxDir), t.TempDir()
	putBack := func() {
		t.Helper()
		if err := errors.Join(os.RemoveAll(volume), copyFiles(volume, backup)); err != nil {
			t.Fatal(err)
		}
	}
	x := open(t, config)
	fund(t, x)
	lake := lakehead.Head{History: x.Client().History(), End: closeDrained(t, x).GlobalSeq + 1}
	if err := copyFiles(backup, volume); err != nil {
		t.Fatal(err)
	}

	restartStorage(t, storage)
	closeDrained(t, open(t, config)) // its files are those of the last start
	putBack()
	closeDrained(t, open(t, config)) // storage has run all the time

	putBack()
	restartStorage(t, storage)
	mustAwaitExporter(t, config, Open)
	empty := testConfig(t, storage.Map())
	mustAwaitExporter(t, empty, Open)
	offline := storageless(config)
	offline.Shards = noStorage()
	mustAwaitExporter(t, offline, Open)

	late, known := config, lakehead.Head{}
	late.AskLake = func(context.Context) error { known = lake; return nil }
	late.MayContinue = func(history string, end uint64) error { return known.MayContinue(history, end) }
	mustRefuse(t, late, journal.ErrDiverged, "countinghouse restore")

	config.AcceptLoss = true
	if got := open(t, config).Client().History(); got == lake.History || !got.Continues(lake.History) {
		t.Errorf("history %s is no branch of %s", got, lake.History)
	}
}

func TestATakeoverWaitsForTheExporterOnlyIfNoWriterHasRun(t *testing.T) {
	long.Scenario(t)
	storage := startStorage(t, 1)
	x := open(t, testConfig(t, storage.Map()))
	fund(t, x)
	config := testConfig(t, storage.Map())
	config.AskLake = silentExporter
	standby, err := Follow(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	closeDrained(t, x)
	restartStorage(t, storage)
	x, err = standby.TakeOver(bounded(t), config)
	if err != nil {
		t.Fatal(err)
	}
	closeDrained(t, x)

	restartStorage(t, storage)
	mustAwaitExporter(t, testConfig(t, storage.Map()), func(ctx context.Context, c Config) (*Exchange, error) {
		standby, err := Follow(ctx, c)
		if err != nil {
			return nil, err
		}
		return standby.TakeOver(ctx, c)
	})
}
