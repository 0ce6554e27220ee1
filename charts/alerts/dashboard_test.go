package alerts

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/promqltest"
	"github.com/prometheus/prometheus/rules"
)

var (
	selectedMetric = regexp.MustCompile(`(countinghouse_\w+)\{`)
	legendLabel    = regexp.MustCompile(`\{\{\w+\}\}`)
)

// twoClusters gives the dashboard's metrics to two engines of "countinghouse up", whose shards have the same name. All grow by 1 a second.
func twoClusters(dashboard string) string {
	series := make(map[string]bool)
	for _, match := range selectedMetric.FindAllStringSubmatch(dashboard, -1) {
		for _, cluster := range []string{"spot", "futures"} {
			metric := match[1]
			own := fmt.Sprintf(`countinghouse_io_cluster=%q,pod="%[1]s-0",member="%[1]s-1",shard="embedded",countinghouse_io_shard="embedded"`, cluster)
			if strings.HasPrefix(metric, "countinghouse_feed_") {
				own = fmt.Sprintf(`countinghouse_io_cluster="view",pod="feed",name=%q`, cluster)
			}
			if strings.HasSuffix(metric, "_bucket") {
				series[metric+"{"+own+`,le="1"} 0+15x40`] = true
				own += `,le="+Inf"`
			}
			series[metric+"{"+own+"} 0+15x40"] = true
		}
	}
	return strings.Join(slices.Sorted(maps.Keys(series)), "; ")
}

func TestTheDashboardHasALineForEachCluster(t *testing.T) {
	text, err := os.ReadFile("../countinghouse/files/dashboard.json")
	if err != nil {
		t.Fatal(err)
	}
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr, LegendFormat string }
		}
	}
	if err := json.Unmarshal(text, &dashboard); err != nil || len(dashboard.Panels) == 0 {
		t.Fatal("no panels: ", err)
	}
	defaultStep := func(int64) int64 { return time.Minute.Milliseconds() }
	engine := promql.NewEngine(promql.EngineOpts{MaxSamples: 1_000_000, Timeout: time.Minute, NoStepSubqueryIntervalFn: defaultStep})
	ask := rules.EngineQueryFunc(engine, promqltest.LoadedStorage(t, load(twoClusters(string(text)))))
	for chosen, want := range map[string]int{".*": 2, "spot": 1} {
		variables := strings.NewReplacer("$namespace", "trading", "$shard", ".*", "$cluster", chosen)
		for _, panel := range dashboard.Panels {
			for _, target := range panel.Targets {
				lines, err := ask(t.Context(), variables.Replace(target.Expr), time.Unix(600, 0))
				if err != nil {
					t.Errorf("%s: %v", panel.Title, err)
				}
				legends := make(map[string]float64)
				for _, line := range lines {
					fill := func(label string) string { return line.Metric.Get(strings.Trim(label, "{}")) }
					legends[legendLabel.ReplaceAllStringFunc(target.LegendFormat, fill)] = line.F
				}
				isOfOperator := !selectedMetric.MatchString(target.Expr)
				if !isOfOperator && len(legends) != want {
					t.Errorf("%s shows %v for the clusters %s", panel.Title, legends, chosen)
				}
				if got, has := legends["trading/spot"]; has && strings.HasSuffix(panel.Title, "a second") && fmt.Sprintf("%.3f", got) != "1.000" {
					t.Errorf("%s shows %v, want 1", panel.Title, got)
				}
			}
		}
	}
}
