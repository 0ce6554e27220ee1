package exchange

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/record"
)

// awaitStats polls until the statistics of an exchange or standby are as wanted.
func awaitStats(t *testing.T, stats func() Stats, wanted func(Stats) bool) {
	t.Helper()
	if !wait.Holds(time.Minute, func() bool { return wanted(stats()) }) {
		t.Fatalf("still %+v", stats())
	}
}

func faultyFile(s Stats) bool { return s.FaultyFile }

// Whatever is wrong with the file, a restart reports it, and goes on with the recorded terms and the trading hours.
func TestAFaultyFileStopsNoRestart(t *testing.T) {
	long.Scenario(t)
	config, file := testConfig(t, startStorage(t, 1).Map()), contractFile{t, filepath.Join(t.TempDir(), "instruments.yaml")}
	x, at := inAuction(t, &config, file)
	closeDrained(t, x)
	at(9, 11)
	good := withHours("IC2501", "IF2501")
	for fault, text := range map[string]string{
		"syntax": "instruments: [", "missing": good, "size": good, "no shard": withHours("IC2501", "NEW", "IF2501"),
		"tick": strings.Replace(good, `"0.2"`, `"0.1"`, 1), "currency": strings.Replace(good, "CNY", "USD", 1),
	} {
		t.Run(fault, func(t *testing.T) {
			var err error
			switch file.write(text); fault {
			case "missing":
				err = os.Remove(file.path)
			case "size":
				err = os.Truncate(file.path, 33<<20)
			}
			if err != nil {
				t.Fatal(err)
			}
			config := config
			if err := config.LoadInstruments(); err != nil {
				t.Fatal(err)
			}
			x := open(t, config)
			awaitStats(t, x.Stats, faultyFile)
			awaitListed(t, x, "IC2501", "IF2501")
			if view, _ := x.Router().Instrument(symbols[0]); view.Phase.Now != record.Continuous || view.Phase.Ends == 0 || x.Config().Instruments.Currency != "CNY" {
				t.Errorf("%+v in %s", view.Phase, x.Config().Instruments.Currency)
			}
			closeDrained(t, x)
			if kept, err := os.ReadFile(config.instrumentCopy()); string(kept) != good {
				t.Errorf("the copy is %q: %v", kept, err)
			}
		})
	}
}

func TestBothExchangesReportAFaultyFile(t *testing.T) {
	long.Scenario(t)
	m, file := startStorage(t, 1).Map(), contractFile{t, filepath.Join(t.TempDir(), "instruments.yaml")}
	active, passive := testConfig(t, m), testConfig(t, m)
	active.InstrumentFile, passive.InstrumentFile = file.path, file.path
	file.write(contracts("IF2501"))
	x, s := open(t, active), follow(t, passive)
	file.write("instruments: [")
	awaitStats(t, x.Stats, faultyFile)
	awaitStats(t, s.Stats, faultyFile)
	file.write(contracts("IF2501"))
	for _, stats := range []func() Stats{x.Stats, s.Stats} {
		awaitStats(t, stats, func(s Stats) bool { return !s.FaultyFile })
	}
}

// A mistyped name or prefix looks like a removal beside a new contract. A delisting would lose halts and settlement prices.
func TestAMistypedNameDelistsNothing(t *testing.T) {
	config, file := testConfig(t, startStorage(t, 1).Map()), contractFile{t, filepath.Join(t.TempDir(), "instruments.yaml")}
	config.InstrumentFile = file.path
	file.write(contracts("IF2501", "IC2501"))
	x := open(t, config)
	mistyped, err := order.ParseSet([]byte(contracts("IF2501", "JC2501")))
	if err != nil {
		t.Fatal(err)
	}
	var waits postponed
	if err := x.follow(mistyped.Instruments, &waits); err != nil || x.Stats().Core.Instruments != 2 || !strings.Contains(fmt.Sprint(waits.why), "stay listed") {
		t.Errorf("%d are listed: %v, %v", x.Stats().Core.Instruments, waits.why, err)
	}
}
