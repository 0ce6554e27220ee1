package docs

import (
	"flag"
	"fmt"
	"go/ast"
	"go/constant"
	"go/types"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

var rewrite = flag.Bool("rewrite", false, "write the generated pages anew")

// checkPage compares a page with the text generated from the code, or rewrites it.
func checkPage(t *testing.T, page, want string) {
	t.Helper()
	path := filepath.Join(root, page)
	if *rewrite {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("%s is stale (%v): run go test ./lab/checks/docs -run %s -rewrite", page, err, t.Name())
	}
}

// cell escapes a text for a table cell.
func cell(s string) string {
	return strings.NewReplacer("|", `\|`, "`", "", "<", `\<`, "\n", " ").Replace(s)
}

const metricsHead = `# Metrics

Every metric of the servers, beside those of the Go runtime and the process. Each server has them at ` + "`/metrics`" + ` of its ` + "`--metrics-listen`" + `.
A name that ends in ` + "`_total`" + ` is a counter. Any other is a gauge, unless it is marked as a histogram.
[bounds.md](bounds.md) says which metric shows which bound. This page is written by ` + "`go test ./lab/checks/docs -run TestMetricsPage -rewrite`" + `.
`

// diagnostics is the section that lists only the names of its metrics.
const diagnostics = "Storage node: diagnostics"

// metricSections lists the page's sections, each with the prefixes of its metrics.
var metricSections = []struct {
	title, text string
	prefixes    []string
}{
	{"Exchange", "", []string{"countinghouse_exchange_"}},
	{"From the outbox to the shards", "A separate subscriber has these metrics, and counts from each start of the exchange. " +
		"The exchange itself then has only `lag_records` and `lost_records_total`. " +
		"After a start without the shards it also has `lag_age_seconds`, `errors_total` and `state`, until the shards are back.", []string{"countinghouse_subscriber_"}},
	{"Journal", "The active exchange has these.", []string{"countinghouse_journal_"}},
	{"Exchange and its shard map", "", []string{"countinghouse_shards_"}},
	{"Two exchanges", "An exchange with `--partner` has those of the pair. A standby also has those of the standby.", []string{"countinghouse_pair_", "countinghouse_standby_"}},
	{"Two sites", "An exchange or a sidecar with `--other-site` has these.", []string{"countinghouse_site_"}},
	{"Writer for your own engine", "A sidecar with `--dir` has these, and those of delivery and journal.", []string{"countinghouse_writer_"}},
	{"Feed", "Only the common feed has those with the label `name`, which is the cluster's.", []string{"countinghouse_feed_"}},
	{"Gateway", "", []string{"countinghouse_gateway_"}},
	{"Operator", "Beside those of controller-runtime.", []string{"countinghouse_shard_", "countinghouse_operator_"}},
	{"Storage node", "", []string{"countinghouse_node_", "countinghouse_replica_", "countinghouse_raft_"}},
	{diagnostics, "These show the insides of a storage node's log and store. `/metrics` has a help text for each.", []string{"countinghouse_wal_", "countinghouse_store_"}},
	{"Certificates", "Servers with `--tls-dir` have these.", []string{"countinghouse_tls_"}},
	{"Exporter and Iceberg catalog", "", []string{"countinghouse_exporter_", "countinghouse_catalog_"}},
	{"SQL server", "", []string{"countinghouse_sql_"}},
}

func TestMetricsPage(t *testing.T) {
	all, page := allMetrics(t), strings.Builder{}
	inOrder := slices.SortedFunc(maps.Keys(all), func(a, b string) int { return all[a].place - all[b].place })
	page.WriteString(metricsHead)
	for _, s := range metricSections {
		fmt.Fprintf(&page, "\n## %s\n\n", s.title)
		if s.text != "" {
			page.WriteString(s.text + "\n\n")
		}
		for _, name := range inOrder {
			if m := all[name]; slices.ContainsFunc(s.prefixes, func(p string) bool { return strings.HasPrefix(name, p) }) {
				page.WriteString(m.item(name, s.title != diagnostics))
				delete(all, name)
			}
		}
	}
	if len(all) > 0 {
		t.Errorf("no section for %v", sortedKeys(all))
	}
	checkPage(t, "docs/reference/metrics.md", page.String())
}

// item returns the metric's line on the page.
func (m metric) item(name string, withHelp bool) string {
	item := "- `" + name
	if m.labels != "" {
		item += "{" + m.labels + "}"
	}
	item += "`"
	if m.kind != kindByName(name) {
		item += " (" + m.kind + ")"
	}
	if withHelp {
		item += ": " + cell(m.help)
	}
	return item + "\n"
}

const flagsHead = `# Flags

The flags of the servers, with their defaults. ` + "`--help`" + ` of each program prints the same. Where a flag has no value, its default is none, zero or false, or what the text says.
A *watched* file or directory may change while the program runs.
[bounds.md](bounds.md) says what happens at the bounds among them. This page is written by ` + "`go test ./lab/checks/docs -run TestFlagsPage -rewrite`" + `.
`

// programs lists the programs on the page, with the packages that bind their flags.
var programs = []struct {
	name     string
	packages []string
}{
	{"exchange", []string{"/cmd/exchange/command", "/recorder/launch", "/recorder/sites/host", "/internal/cli/program"}},
	{"storagenode", []string{"/storagenode/node", "/internal/cli/program"}},
	{"countinghouse subscriber", []string{"/cmd/countinghouse/subscribercmd", "/recorder/launch", "/internal/cli/program"}},
	{"countinghouse sidecar", []string{"/writer/sidecar", "/recorder/sites/host", "/internal/cli/program"}},
	{"countinghouse feed", []string{"/cmd/countinghouse/feedcmd", "/internal/cli/program"}},
	{"gateway", []string{"/gateways/command", "/internal/cli/program"}},
	{"operator", []string{"/cmd/operator", "/internal/cli/program"}},
	{"exporter", []string{"/lake/cmd/exporter", "/lake/reach", "/internal/cli/program"}},
	{"countinghouse-sql", []string{"/lake/cmd/countinghouse-sql", "/lake/reach", "/internal/cli/program"}},
}

func TestFlagsPage(t *testing.T) {
	owners, own, shared := flagOwners(t), map[string]string{}, ""
	for _, row := range sortedKeys(owners) {
		switch names := owners[row]; len(names) {
		case 1:
			own[names[0]] += row + "\n"
		case len(programs):
			shared += row + " all |\n"
		default:
			shared += row + " " + strings.ReplaceAll(strings.Join(names, ", "), "countinghouse ", "") + " |\n"
		}
	}
	page := flagsHead + "\n## Shared flags\n\nThe sections below leave these out.\n\n| Flag and default | What it sets | Programs |\n|---|---|---|\n" + shared
	for _, p := range programs {
		page += fmt.Sprintf("\n## %s\n\n| Flag and default | What it sets |\n|---|---|\n%s", p.name, own[p.name])
	}
	checkPage(t, "docs/reference/flags.md", page)
}

// saidInHead shortens the phrases of many flags that flagsHead explains once.
var saidInHead = strings.NewReplacer(" (default: none)", "", ", which may change at any time", " (watched)")

// optionalFlags are those of package program that only some programs bind, each with the end of its binder's full name.
var optionalFlags = map[string]string{"allow-user": "program.BindUsers", "insecure": "program.Insecure).Bind"}

// calls reports whether a package names a function whose full name ends in suffix.
func (c *code) calls(path, suffix string) bool {
	for _, f := range c.files[path] {
		for n := range ast.Preorder(f) {
			name, _ := n.(*ast.Ident)
			if function, ok := c.info.Uses[name].(*types.Func); ok && strings.HasSuffix(function.FullName(), suffix) {
				return true
			}
		}
	}
	return false
}

// flagOwners returns the programs that have each row of the page.
func flagOwners(t *testing.T) map[string][]string {
	c, owners := theCode(t), map[string][]string{}
	for _, p := range programs {
		all := map[string]boundFlag{}
		for _, path := range p.packages {
			for _, f := range c.boundFlags(module + path) {
				binder, isOptional := optionalFlags[f.name]
				if !isOptional || path != "/internal/cli/program" || c.calls(module+p.packages[0], binder) {
					all[f.name] = f
				}
			}
		}
		if len(all) < 5 {
			t.Errorf("%s has only %d flags", p.name, len(all))
		}
		for name, f := range all {
			row := fmt.Sprintf("| `--%s%s` | %s |", name, f.byDefault(), cell(saidInHead.Replace(f.usage)))
			owners[row] = append(owners[row], p.name)
		}
	}
	return owners
}

// boundFlag is a flag as a call such as fs.IntVar(&x, "name", 1, "usage") or fs.String("name", "", "usage") binds it.
type boundFlag struct {
	name, usage string
	binds       string         // the method, such as IntVar
	value       constant.Value // the default; nil if it is not a constant
	file        string
}

// boundFlags returns the flags that a package binds.
func (c *code) boundFlags(path string) (all []boundFlag) {
	for _, f := range c.files[path] {
		ast.Inspect(f, func(n ast.Node) bool {
			call, ok := n.(*ast.CallExpr)
			if !ok || len(call.Args) < 3 {
				return true
			}
			fun, ok := call.Fun.(*ast.SelectorExpr)
			if !ok {
				return true
			}
			args := call.Args
			if strings.HasSuffix(fun.Sel.Name, "Var") {
				args = args[1:]
			} else if fun.Sel.Name != "String" {
				return true
			}
			if fun.Sel.Name == "Var" { // it takes no default
				args = []ast.Expr{args[0], nil, args[1]}
			}
			if len(args) != 3 {
				return true
			}
			if name, usage := c.info.Types[args[0]].Value, c.info.Types[args[2]].Value; name != nil && usage != nil {
				all = append(all, boundFlag{constant.StringVal(name), constant.StringVal(usage), fun.Sel.Name, c.info.Types[args[1]].Value, c.fset.File(f.Pos()).Name()})
			}
			return true
		})
	}
	return all
}

var zeroDefault = regexp.MustCompile(`^(0|false|)$`)

// byDefault formats the default as a user would type it after the flag's name.
func (f boundFlag) byDefault() string {
	if f.value == nil {
		return ""
	}
	s := f.value.ExactString()
	if f.value.Kind() == constant.String {
		s = constant.StringVal(f.value)
	}
	n, _ := strconv.ParseInt(s, 10, 64)
	switch {
	case zeroDefault.MatchString(s):
		return ""
	case f.binds == "DurationVar":
		return "=" + shortDuration(time.Duration(n))
	case f.binds == "BytesVar" && n%(1<<30) == 0:
		return fmt.Sprintf("=%dGiB", n>>30)
	case f.binds == "BytesVar" && n%(1<<20) == 0:
		return fmt.Sprintf("=%dMiB", n>>20)
	}
	return "=" + s
}

// shortDuration returns 1m instead of 1m0s.
func shortDuration(d time.Duration) string {
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = strings.TrimSuffix(s, "0s")
	}
	if strings.HasSuffix(s, "h0m") {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
}
