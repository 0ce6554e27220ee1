package main

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/samples"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
)

// v06 is the only release whose sample of up has neither finished rows, nor packed texts, nor imports.
const v06 = "cf6c0aeb"

// v07 is the last release whose sample has neither events as sent, nor fields, nor a joined day.
const v07 = "00eedfed"

func hasEventsAsSent(release string) bool { return release != v06 && release != v07 }

// Today's up shows in each directory what its release showed. Engines and consumers go on where they were.
func TestSamplesOfUp(t *testing.T) {
	long.Scenario(t)
	if *recordAs != "" {
		recordUp(t)
		return
	}
	bin := build(t)
	for _, release := range samples.UpReleases(t) {
		for _, name := range []string{samples.Venue, samples.Alone} {
			t.Run(release+"/"+name, func(t *testing.T) {
				t.Parallel()
				dir, shown := samples.UnpackUp(t, release, name), readShown(t, release, name)
				if release != v06 && len(shown.Tables["stored.packed_texts"].Rows) == 0 {
					t.Error("the sample has no packed texts")
				}
				if hasEventsAsSent(release) && name == samples.Venue {
					expectNewerForms(t, dir, shown)
				}
				continueDirectory(t, bin, dir, shown)
				if hasEventsAsSent(release) && name == samples.Venue {
					restoreBothForms(t, filepath.Join(dir, "spot", "lake"))
				}
				if release != v06 && name == samples.Venue {
					continueImports(t, bin, dir, shown)
				}
			})
		}
	}
}

func expectNewerForms(t *testing.T, dir string, shown samples.Shown) {
	trades, err := json.Marshal(shown.Tables["stored.trades"])
	check(t, err)
	hasFields, hasQuantity := bytes.Contains(trades, []byte("vip")), bytes.Contains(trades, []byte(`"1.125`))
	joined := joinedFiles(t, filepath.Join(dir, "spot", "lake"))
	if !hasFields || !hasQuantity || len(joined) == 0 {
		t.Errorf("the sample has fields: %t; a quantity as sent: %t; joined files: %v", hasFields, hasQuantity, joined)
	}
}

func continueDirectory(t *testing.T, bin, dir string, shown samples.Shown) {
	up := startUp(t, bin, dir)
	for engine, want := range shown.Sequences {
		if got := up.sequence(engine); got != want {
			t.Errorf("engine %s is at %d, and was at %d", engine, got, want)
		}
	}
	feed, _ := up.follow("")
	compareFeeds(t, feed, shown.Feed)
	sql := connectSQL(t, up.SQL)
	for name, want := range shown.Tables {
		sql.compareAny(name, want)
	}
	for _, name := range []string{"public.trades", "stored.trades"} {
		answer := up.call(http.MethodPost, "sql?format=csv", []byte(`{"sql": "select global_seq from `+name+`"}`))
		if got, want := bytes.Count(answer, []byte("\n"))-1, len(shown.Tables[name].Rows); got != want {
			t.Errorf("over HTTP, %s has %d rows, and had %d", name, got, want)
		}
	}

	spot := newSampleEngine("spot", 5)
	spot.sequence = shown.Sequences["spot"]
	trade := spot.spotTrade()
	spot.add(object{"instrument": "BTC/USDT", "trade": trade})
	spot.publish(up)
	news, _ := up.follow(shown.Position)
	text, err := json.Marshal(news)
	check(t, err)
	if bytes.Count(text, []byte(`"trade":`)) != 1 || !bytes.Contains(text, []byte(trade["tradeText"].(string))) {
		t.Errorf("after its stored position, a consumer gets %s", text)
	}
	want := len(shown.Tables["stored.trades"].Rows) + 1
	wait.Limit(time.Minute).Until(t, "SQL has the new trade", func() bool { return len(sql.table("select global_seq from stored.trades").Rows) == want })
	up.stop()

	for _, engineDir := range []string{dir, filepath.Join(dir, "spot"), filepath.Join(dir, "futures")} {
		lake := filepath.Join(engineDir, "lake")
		if _, err := os.Stat(lake); err == nil {
			_, err := execute(t, "lake", "verify", "--lake", lake, "--data-dir", engineDir)
			check(t, err)
		}
	}
}

// restoreBothForms takes a lake with a release's rows, and today's after them.
func restoreBothForms(t *testing.T, lake string) {
	restored := filepath.Join(t.TempDir(), "new")
	_, err := execute(t, "restore", "--from", lake, "--data-dir", restored)
	check(t, err)
	_, err = execute(t, "lake", "verify", "--lake", lake, "--data-dir", restored)
	check(t, err)
}

// continueImports expects that the first of sampleImports was taken back, except for the trade that the second has too.
// continueDirectory has compared today's SQL with shown.
func continueImports(t *testing.T, bin, dir string, shown samples.Shown) {
	for name, want := range map[string][]string{"stored.trades": {"1", "2", "3", "4"}, "public.trades": {"3", "4"}} {
		imported := ofCluster(shown.Tables[name], "history")
		var ids []string
		for _, row := range imported.Rows {
			ids = append(ids, *row[slices.Index(imported.Columns, "trade_id")])
		}
		slices.Sort(ids)
		if !slices.Equal(ids, want) {
			t.Errorf("%s has the imported trades %v, not %v", name, ids, want)
		}
	}

	var list struct{ Imports []struct{ State string } }
	out, err := importRig{t, bin}.command("countinghouse", "import", "--dir", dir, "--list", "-o", "json").Output()
	check(t, err, json.Unmarshal(out, &list))
	if len(list.Imports) != 2 || list.Imports[0].State != "undone" || list.Imports[1].State != "stored" {
		t.Errorf("the list of imports is %s", out)
	}
	if added := importSample(t, bin, dir, sampleImports[0]); added != 2 {
		t.Errorf("the file that was taken back adds %d trades, not 2", added)
	}
	history := filepath.Join(dir, "history")
	_, err = execute(t, "lake", "verify", "--lake", filepath.Join(history, "lake"), "--data-dir", history)
	check(t, err)
}

// A lake of real trades that has stayed in its place gives the release's answers, before and after today's exporter has run.
func TestLakesOfRealTrades(t *testing.T) {
	long.Scenario(t)
	bin := build(t)
	for _, release := range samples.UpReleases(t) {
		t.Run(release, func(t *testing.T) {
			objects, bucket := samples.UpFiles(t, release, samples.Bucket), sampleBucket(t)
			check(t, fs.WalkDir(objects, ".", func(key string, entry fs.DirEntry, err error) error {
				if err != nil || entry.IsDir() {
					return err
				}
				b, err := fs.ReadFile(objects, key)
				check(t, err)
				return bucket.WriteAll(t.Context(), key, b, nil)
			}))
			shown := readShown(t, release, samples.Venue)
			compare := func(t *testing.T) sqlClient {
				sql := serveSampleLake(t, bin)
				for _, name := range []string{"stored.trades", "stored.order_events", "stored.busts", "stored.account_updates", "stored.asset_entries"} {
					want := ofCluster(shown.Tables[name], "spot")
					if len(want.Rows) == 0 {
						t.Errorf("the sample has no %s", name)
					}
					if hasEventsAsSent(release) {
						name = withCommonQuantity(name, want)
					}
					sql.compare(name, want)
				}
				return sql
			}
			t.Run("as stored", func(t *testing.T) {
				sql := compare(t)
				for name, all := range shown.Tables {
					if want := ofCluster(all, "spot"); strings.HasPrefix(name, "public.") && len(want.Rows) > 0 {
						sql.comparePublic(name, want)
					}
				}
			})
			store := samples.UnpackUp(t, release, samples.Venue+"/spot")
			expectFinished := func(want bool) {
				t.Helper()
				verified, err := execute(t, "lake", "verify", "--lake", sampleLake, "--data-dir", store, "-o", "json")
				check(t, err)
				if isFinished := !strings.Contains(verified, "unfinished_rows"); isFinished != want {
					t.Errorf("all rows are finished: %t, want %t: %s", isFinished, want, verified)
				}
			}
			expectFinished(release != v06)
			_, err := execute(t, "--once", "--lake", sampleLake, "--data-dir", store)
			check(t, err)
			expectFinished(true)
			t.Run("after an export", func(t *testing.T) { compare(t) })
		})
	}
}

// withCommonQuantity returns a table whose quantities have 12 decimals, as a server of several clusters shows them. A server of one
// cluster with events as sent shows only the decimals that they need.
func withCommonQuantity(name string, shown samples.Table) string {
	var casts []string
	for _, column := range shown.Columns {
		if strings.HasSuffix(column, "quantity") {
			casts = append(casts, column+"::decimal(38, 12) as "+column)
		}
	}
	if len(casts) == 0 {
		return name
	}
	return "(select * replace (" + strings.Join(casts, ", ") + ") from " + name + ")"
}

// ofCluster returns one cluster's rows, without the two last columns, which only a server of several clusters has.
func ofCluster(all samples.Table, cluster string) samples.Table {
	at, own := slices.Index(all.Columns, "cluster"), len(all.Columns)-2
	one := samples.Table{Columns: all.Columns[:own]}
	for _, row := range all.Rows {
		if *row[at] == cluster {
			one.Rows = append(one.Rows, row[:own])
		}
	}
	return one
}

func serveSampleLake(t *testing.T, bin string) sqlClient {
	address := ports.For(t)
	server := importRig{t, bin}.command("countinghouse-sql", "--lake", sampleLake, "--pg-listen", address, "--log-level", "warn")
	check(t, server.Start())
	t.Cleanup(func() { server.Wait() })
	return connectSQL(t, "postgresql://reader@"+address+"/countinghouse")
}

func compareFeeds(t *testing.T, got, want map[string][]json.RawMessage) {
	if len(got) != len(want) {
		t.Fatalf("the feed has %d clusters, and had %d", len(got), len(want))
	}
	for cluster, transactions := range want {
		if len(got[cluster]) != len(transactions) {
			t.Fatalf("cluster %q has %d transactions, and had %d", cluster, len(got[cluster]), len(transactions))
		}
		for i, released := range transactions {
			var now, then any
			check(t, json.Unmarshal(got[cluster][i], &now), json.Unmarshal(released, &then))
			if !extends(now, then) {
				t.Fatalf("the feed gives\n%s\nand gave\n%s", got[cluster][i], released)
			}
		}
	}
}

// invented has what releases up to v0.8 showed in place of a value that nobody had sent, by field or column.
var invented = map[*regexp.Regexp]*regexp.Regexp{
	regexp.MustCompile(`(?i)fee(_amount)?$|^(frozen|released)_?margin$|^(old)?(price|volume)$|^(display|amount|balance|locked)$`): regexp.MustCompile(`^0(\.0*)?$`),
	regexp.MustCompile(`^(long|short)Today$|^currency$|fee_asset$`):                                                               regexp.MustCompile(``),
	regexp.MustCompile(`^(taker_side|phase)$`):                                                                                    regexp.MustCompile(`^(none|PHASE_CLOSED)$`),
}

func wasInvented(name, then string) bool {
	for names, values := range invented {
		if names.MatchString(name) && values.MatchString(then) {
			return true
		}
	}
	return false
}

// isLeftOutNow reports whether a field of the feed differs only as the changelog says.
func isLeftOutNow(name string, now, then any) bool {
	text, isText := then.(string)
	switch now {
	case nil, "", "PHASE_UNSPECIFIED":
		return isText && wasInvented(name, text)
	case "delisting":
		return then == "trading_state"
	}
	return strings.HasSuffix(name, "FeeAsset") && then == "" // the cluster's currency
}

// extends reports whether a JSON value equals an earlier one, except that its objects may have further fields.
func extends(now, then any) bool {
	switch then := then.(type) {
	case object:
		fields, _ := now.(object)
		for name, value := range then {
			if !extends(fields[name], value) && !isLeftOutNow(name, fields[name], value) {
				return false
			}
		}
		return fields != nil
	case []any:
		items, _ := now.([]any)
		return slices.EqualFunc(items, then, extends)
	}
	return now == then
}

// runningUp is a process of up. It uses only flags and routes that every release with a sample has.
type runningUp struct {
	HTTP, SQL string
	t         *testing.T
	cmd       *exec.Cmd
}

func startUp(t *testing.T, bin, dir string, flags ...string) *runningUp {
	args := append([]string{"up", "--dir", dir, "-o", "json", "--listen", anyPort, "--http-listen", anyPort, "--pg-listen", anyPort}, flags...)
	up := &runningUp{t: t, cmd: importRig{t, bin}.command("countinghouse", args...)}
	up.cmd.Stderr = t.Output()
	printed, err := up.cmd.StdoutPipe()
	check(t, err, up.cmd.Start())
	t.Cleanup(func() { up.cmd.Wait() })
	check(t, json.NewDecoder(printed).Decode(up))
	return up
}

// stop fails unless all lakes are complete.
func (u *runningUp) stop() {
	u.t.Helper()
	check(u.t, u.cmd.Process.Signal(syscall.SIGINT), u.cmd.Wait())
}

func (u *runningUp) call(method, route string, body []byte) []byte {
	u.t.Helper()
	request, err := http.NewRequestWithContext(u.t.Context(), method, "http://"+u.HTTP+"/v1/"+route, bytes.NewReader(body))
	check(u.t, err)
	request.Header.Set("Content-Type", "application/json")
	answer, err := http.DefaultClient.Do(request)
	check(u.t, err)
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil || answer.StatusCode != http.StatusOK {
		u.t.Fatalf("%s: %s: %s: %v", route, answer.Status, text, err)
	}
	return text
}

func (u *runningUp) post(route string, request object) {
	u.t.Helper()
	body, err := json.Marshal(request)
	check(u.t, err)
	u.call(http.MethodPost, route, body)
}

func (u *runningUp) sequence(engine string) uint64 {
	var status struct {
		Sequence uint64 `json:",string"`
	}
	check(u.t, json.Unmarshal(u.call(http.MethodGet, "status?engine="+engine, nil), &status))
	return status.Sequence
}

// follow returns each cluster's transactions after a position, and the last position. It leaves out those without events.
func (u *runningUp) follow(after string) (feed map[string][]json.RawMessage, position string) {
	feed = map[string][]json.RawMessage{}
	events := string(u.call(http.MethodGet, "feed?untilNow=true&corrections=true&after="+url.QueryEscape(after), nil))
	if _, failure, hasFailed := strings.Cut(events, "event: error"); hasFailed {
		u.t.Fatal(failure)
	}
	for line := range strings.Lines(events) {
		data, isData := strings.CutPrefix(line, "data:")
		if !isData {
			continue
		}
		var transaction object
		check(u.t, json.Unmarshal([]byte(data), &transaction))
		position, _ = transaction["position"].(string)
		delete(transaction, "position") // it depends on how the clusters took turns
		text, err := json.Marshal(transaction)
		check(u.t, err)
		if events, _ := transaction["events"].([]any); len(events) > 0 {
			cluster, _ := transaction["cluster"].(string)
			feed[cluster] = append(feed[cluster], text)
		}
	}
	return feed, position
}

type sqlClient struct {
	t    *testing.T
	conn *pgconn.PgConn
}

func connectSQL(t *testing.T, address string) sqlClient {
	c := sqlClient{t: t}
	wait.Limit(time.Minute).NoError(t, "the SQL server listens", func() (err error) {
		c.conn, err = pgconn.Connect(t.Context(), address+"?sslmode=disable&timezone=UTC")
		return err
	})
	t.Cleanup(func() { c.conn.Close(context.Background()) })
	return c
}

func (c sqlClient) table(query string) (table samples.Table) {
	c.t.Helper()
	rows := c.conn.ExecParams(c.t.Context(), query, nil, nil, nil, nil)
	for _, field := range rows.FieldDescriptions() {
		table.Columns = append(table.Columns, field.Name)
	}
	for rows.NextRow() {
		row := make([]*string, len(table.Columns))
		for i, value := range rows.Values() {
			if value != nil {
				row[i] = new(string(value))
			}
		}
		table.Rows = append(table.Rows, row)
	}
	if _, err := rows.Close(); err != nil {
		c.t.Fatalf("%s: %v", query, err)
	}
	sortRows(table.Rows)
	return table
}

func sortRows(rows [][]*string) {
	slices.SortFunc(rows, func(a, b []*string) int { return strings.Compare(rowText(a), rowText(b)) })
}

func rowText(row []*string) string {
	text, _ := json.Marshal(row) // texts always encode
	return string(text)
}

// correctQuantities changes what releases up to v0.6 showed for an instrument without a lot: null, where now is the volume.
func correctQuantities(shown samples.Table) {
	quantity, volume := slices.Index(shown.Columns, "quantity"), slices.Index(shown.Columns, "volume")
	if quantity < 0 || volume < 0 {
		return
	}
	for _, row := range shown.Rows {
		if row[quantity] == nil && row[volume] != nil {
			row[quantity] = new(*row[volume] + ".000000000000")
		}
	}
	sortRows(shown.Rows)
}

// compare checks the columns that the release had.
func (c sqlClient) compare(name string, want samples.Table) {
	c.t.Helper()
	got := c.table(`select "` + strings.Join(want.Columns, `", "`) + `" from ` + name)
	if len(got.Rows) != len(want.Rows) {
		c.t.Errorf("%s has %d rows, and had %d", name, len(got.Rows), len(want.Rows))
		return
	}
	for i, row := range want.Rows {
		for k, then := range row {
			if got.Rows[i][k] == nil && then != nil && wasInvented(want.Columns[k], *then) {
				got.Rows[i][k] = then
			}
		}
		if !reflect.DeepEqual(got.Rows[i], row) {
			c.t.Errorf("%s %v has\n%s\nand had\n%s", name, want.Columns, rowText(got.Rows[i]), rowText(row))
			return
		}
	}
}
