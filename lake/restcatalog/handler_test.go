package restcatalog

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/catalog"
	"github.com/apache/iceberg-go/catalog/rest"
	"github.com/apache/iceberg-go/table"
	"github.com/apache/iceberg-go/table/compaction"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/lake/warehouse/s3test"
	"github.com/countinghouse/countinghouse/record"
)

func TestMain(m *testing.M) { laketest.Main(m) }

const token = "sesame"

// site is a lake with a day's records in several files, and its catalog.
type site struct {
	lake    *warehouse.Lake
	handler *Handler
	url     string
	client  *rest.Catalog
	records []record.Record
}

func newSite(t *testing.T, o Options) *site {
	t.Helper()
	return newSiteAt(t, t.TempDir(), o)
}

func newSiteAt(t *testing.T, location string, o Options) *site {
	t.Helper()
	lake, err := warehouse.Open(t.Context(), location, warehouse.Options{})
	if err != nil {
		t.Fatal(err)
	}
	s := &site{lake: lake, records: laketest.Day(t, 1, 6000)}
	shards := laketest.StartShards(t, 1)
	for rest := s.records; len(rest) > 0; {
		n := min(len(rest), len(s.records)/3)
		for rest[n-1].Flags&record.FlagLast == 0 {
			n++
		}
		shards.Store(t, rest[:n])
		x := export.New(export.Config{Client: shards.Client, Lake: lake, Log: slog.New(slog.DiscardHandler)})
		if _, err := x.Once(t.Context()); err != nil {
			t.Fatal(err)
		}
		rest = rest[n:]
	}
	o.Token = token
	if s.handler, err = New(lake, o); err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(s.handler)
	t.Cleanup(server.Close)
	s.url = server.URL
	if s.client, err = rest.NewCatalog(t.Context(), "test", server.URL, rest.WithOAuthToken(token)); err != nil {
		t.Fatal(err)
	}
	return s
}

func (s *site) load(t *testing.T, name string) *table.Table {
	t.Helper()
	loaded, err := s.client.LoadTable(t.Context(), table.Identifier{warehouse.Namespace, name})
	if err != nil {
		t.Fatal(err)
	}
	return loaded
}

// count reads a table through the client and returns its number of rows.
func count(t *testing.T, from *table.Table) (n int64) {
	t.Helper()
	_, batches, err := from.Scan(table.WithSelectedFields("global_seq")).ToArrowRecords(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for b, err := range batches {
		if err != nil {
			t.Fatal(err)
		}
		n += b.NumRows()
		b.Release()
	}
	return n
}

func (s *site) want(of *tables.Table) (n int64) {
	for _, r := range s.records {
		if tables.Of(r.Type) == of {
			n++
		}
	}
	return n
}

// ask sends a request and returns the status, the header and the body.
func (s *site) ask(t *testing.T, method, path, body string, header ...string) (int, http.Header, string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, s.url+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+token)
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response.StatusCode, response.Header, string(text)
}

func TestClientReads(t *testing.T) {
	long.Scenario(t)
	s := newSite(t, Options{})
	var names []string
	for id, err := range s.client.ListTables(t.Context(), table.Identifier{warehouse.Namespace}) {
		if err != nil {
			t.Fatal(err)
		}
		names = append(names, id[1])
	}
	for _, of := range tables.All {
		if !slices.Contains(names, of.Name) {
			t.Errorf("table %s is not listed", of.Name)
		}
		if there, err := s.client.CheckTableExists(t.Context(), warehouse.ID(of)); err != nil || !there {
			t.Errorf("table %s exists: %t, %v", of.Name, there, err)
		}
		if got, want := count(t, s.load(t, of.Name)), s.want(of); got != want {
			t.Errorf("table %s: %d rows, want %d", of.Name, got, want)
		}
	}
	if _, err := s.client.LoadTable(t.Context(), table.Identifier{warehouse.Namespace, "songs"}); !errors.Is(err, catalog.ErrNoSuchTable) {
		t.Errorf("a table that is not there: %v", err)
	}
	properties, err := s.client.LoadNamespaceProperties(t.Context(), table.Identifier{warehouse.Namespace})
	if want := strconv.Itoa(len(s.records)); err != nil || properties[completeProperty] != want {
		t.Errorf("complete up to %q, want %s: %v", properties[completeProperty], want, err)
	}
}

func TestLoadTable(t *testing.T) {
	long.Scenario(t)
	s := newSite(t, Options{})
	const path = "/v1/namespaces/exchange/tables/trades"
	var all, refs struct {
		Location string `json:"metadata-location"`
		Metadata struct {
			Snapshots []json.RawMessage `json:"snapshots"`
		} `json:"metadata"`
		Config map[string]string `json:"config"`
	}
	code, header, body := s.ask(t, "GET", path, "")
	if err := json.Unmarshal([]byte(body), &all); err != nil || code != 200 {
		t.Fatal(code, err)
	}
	_, _, body = s.ask(t, "GET", path+"?snapshots=refs", "")
	if err := json.Unmarshal([]byte(body), &refs); err != nil {
		t.Fatal(err)
	}
	if len(all.Metadata.Snapshots) != 3 || len(refs.Metadata.Snapshots) != 1 {
		t.Errorf("%d snapshots, with refs only %d; want 3 and 1", len(all.Metadata.Snapshots), len(refs.Metadata.Snapshots))
	}
	if want := strconv.Itoa(len(s.records)); all.Config[completeProperty] != want {
		t.Errorf("config %v, want complete up to %s", all.Config, want)
	}
	if code, _, body := s.ask(t, "GET", path, "", "If-None-Match", header.Get("ETag")); code != 304 || body != "" {
		t.Errorf("the same table again: %d %q", code, body)
	}
	if code, _, _ := s.ask(t, "GET", path+"?snapshots=refs", "", "If-None-Match", header.Get("ETag")); code != 200 {
		t.Errorf("with other snapshots: %d", code)
	}
}

// Every rejected request gets a status and an error in the protocol's form.
func TestRefusals(t *testing.T) {
	long.Scenario(t)
	s := newSite(t, Options{})
	const trades = "/v1/namespaces/exchange/tables/trades"
	for _, c := range []struct {
		method, path, body string
		code               int
		kind, says         string
	}{
		{"POST", "/v1/namespaces", `{"namespace":["x"]}`, 403, "ForbiddenException", "one namespace"},
		{"POST", "/v1/namespaces/exchange/tables", `{"name":"x"}`, 403, "ForbiddenException", "exporter makes"},
		{"DELETE", trades, "", 403, "ForbiddenException", "dropped"},
		{"POST", "/v1/tables/rename", "{}", 403, "ForbiddenException", "names"},
		{"POST", "/v1/transactions/commit", "{}", 403, "ForbiddenException", "one commit for each"},
		{"GET", "/v1/namespaces/other", "", 404, "NoSuchNamespaceException", "other"},
		{"GET", "/v1/namespaces?parent=other", "", 404, "NoSuchNamespaceException", "other"},
		{"GET", "/v1/namespaces/exchange/tables/..%2f..%2fetc", "", 404, "NoSuchTableException", "etc"},
		{"GET", trades + "?snapshots=some", "", 400, "BadRequestException", "some"},
		{"GET", "/v1/namespaces/exchange/views", "", 404, "NotFoundException", "endpoint"},
		{"POST", trades, "{", 400, "BadRequestException", "read"},
		{"POST", trades, `{"updates":[{"action":"sing"}]}`, 400, "BadRequestException", "sing"},
		{"POST", trades, `{"pad":"` + strings.Repeat("x", bodyBytesMax) + `"}`, 400, "BadRequestException", "too large"},
		{"POST", trades, `{"updates":[{"action":"set-properties","updates":{"countinghouse.through":"1"}}]}`, 403, "ForbiddenException", "set-properties"},
		{"POST", trades, `{"updates":[{"action":"remove-properties","removals":["countinghouse.through"]}]}`, 403, "ForbiddenException", "remove-properties"},
		{"POST", trades, `{"updates":[{"action":"set-location","location":"file:///tmp"}]}`, 403, "ForbiddenException", "set-location"},
		{"POST", trades, `{"requirements":[{"type":"assert-ref-snapshot-id","ref":"main","snapshot-id":1}],"updates":[]}`, 409, "CommitFailedException", "main"},
		{"POST", "/v1/namespaces/exchange/tables/songs", `{"requirements":[],"updates":[]}`, 404, "NoSuchTableException", "songs"},
	} {
		code, _, body := s.ask(t, c.method, c.path, c.body)
		var answer struct {
			Error struct {
				Message, Type string
				Code          int
			}
		}
		if err := json.Unmarshal([]byte(body), &answer); err != nil {
			t.Errorf("%s %s: %v in %q", c.method, c.path, err, body)
		}
		if e := answer.Error; code != c.code || e.Code != c.code || e.Type != c.kind || !strings.Contains(e.Message, c.says) {
			t.Errorf("%s %s: %d %+v, want %d %s about %q", c.method, c.path, code, e, c.code, c.kind, c.says)
		}
	}
	if code, _, _ := s.ask(t, "GET", "/v1/config", "", "Authorization", "Bearer open"); code != 401 {
		t.Errorf("with a wrong token: %d", code)
	}
	if n := testutil.CollectAndCount(s.handler.Collector(), "countinghouse_catalog_requests_total"); n < 5 {
		t.Errorf("%d kinds of requests were counted", n)
	}
}

// rewrite compacts a table through the client, as engines do.
func rewrite(t *testing.T, from *table.Table) (*table.Table, error) {
	t.Helper()
	config := compaction.DefaultConfig()
	config.MinInputFiles = 2
	plan, err := compaction.Analyze(t.Context(), from, config)
	if err != nil {
		t.Fatal(err)
	}
	var groups []table.CompactionTaskGroup
	for _, g := range plan.Groups {
		groups = append(groups, table.CompactionTaskGroup{PartitionKey: g.PartitionKey, Tasks: g.Tasks, TotalSizeBytes: g.TotalSizeBytes})
	}
	tx := from.NewTransaction()
	if _, err := tx.RewriteDataFiles(t.Context(), groups, table.RewriteDataFilesOptions{}); err != nil {
		t.Fatal(err)
	}
	return tx.Commit(t.Context())
}

func TestClientCompactsAndExpires(t *testing.T) {
	long.Scenario(t)
	s := newSite(t, Options{})
	old := s.load(t, "trades")
	files, err := s.lake.Files(t.Context(), tables.Trades)
	if err != nil || len(files) != 3 {
		t.Fatalf("%d files, %v", len(files), err)
	}
	compacted, err := rewrite(t, old)
	if err != nil {
		t.Fatal(err)
	}
	if files, err = s.lake.Files(t.Context(), tables.Trades); err != nil || len(files) != 1 {
		t.Errorf("%d files after the compaction, %v", len(files), err)
	}
	if got, want := count(t, compacted), s.want(tables.Trades); got != want {
		t.Errorf("%d rows, want %d", got, want)
	}
	if _, err := rewrite(t, old); !errors.Is(err, table.ErrCommitFailed) {
		t.Errorf("a compaction of a state that is gone: %v", err)
	}

	tx := compacted.NewTransaction()
	if err := tx.ExpireSnapshots(table.WithOlderThan(0), table.WithRetainLast(1)); err != nil {
		t.Fatal(err)
	}
	expired, err := tx.Commit(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if n := len(expired.Metadata().Snapshots()); n != 1 {
		t.Errorf("%d snapshots after the expiry", n)
	}
	if got, want := count(t, s.load(t, "trades")), s.want(tables.Trades); got != want {
		t.Errorf("%d rows after the expiry, want %d", got, want)
	}
	through, err := warehouse.Through(s.load(t, "trades"))
	if err != nil || through == 0 {
		t.Errorf("the table has its rows up to %d, %v", through, err)
	}
}

// A client learns the bucket's endpoint from the catalog and can compact there.
func TestClientCompactsOnVersitygw(t *testing.T) {
	long.Needs(t, "versitygw")
	server := s3test.Versity(t)
	if err := server.MakeBucket("lake"); err != nil {
		t.Fatal(err)
	}
	s3test.Use(t, server.URL)
	s := newSiteAt(t, "s3://lake/history", Options{})
	t.Setenv("AWS_ENDPOINT_URL_S3", "")
	compacted, err := rewrite(t, s.load(t, "trades"))
	if err != nil {
		t.Fatal(err)
	}
	if got, want := count(t, compacted), s.want(tables.Trades); got != want {
		t.Errorf("%d rows, want %d", got, want)
	}
}

// A client can not change the exchange's history.
func TestClientChangesNoRows(t *testing.T) {
	long.Scenario(t)
	s := newSite(t, Options{})
	trades := s.load(t, "trades")
	attempts := map[string]func(tx *table.Transaction) error{
		"append": func(tx *table.Transaction) error { return again(t, trades, tx) },
		"delete": func(tx *table.Transaction) error {
			return tx.Delete(t.Context(), iceberg.GreaterThan(iceberg.Reference("global_seq"), int64(1000)), nil)
		},
		"rollback": func(tx *table.Transaction) error {
			return tx.RollbackToSnapshot(trades.Metadata().Snapshots()[0].SnapshotID)
		},
		"a property": func(tx *table.Transaction) error {
			return tx.SetProperties(iceberg.Properties{"commit.retry.num-retries": "9"})
		},
	}
	for name, change := range attempts {
		tx := trades.NewTransaction()
		if err := change(tx); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if _, err := tx.Commit(t.Context()); !errors.Is(err, rest.ErrForbidden) {
			t.Errorf("%s: %v, want it refused", name, err)
		}
	}
	if got, want := count(t, s.load(t, "trades")), s.want(tables.Trades); got != want {
		t.Errorf("%d rows, want %d", got, want)
	}
}

// again appends the table's own rows a second time.
func again(t *testing.T, from *table.Table, tx *table.Transaction) error {
	schema, batches, err := from.Scan().ToArrowRecords(t.Context())
	if err != nil {
		return err
	}
	return tx.Append(t.Context(), array.ReaderFromIter(schema, batches), nil)
}

func TestClientAppendsIfAllowed(t *testing.T) {
	long.Scenario(t)
	s := newSite(t, Options{AllowAppends: true})
	trades := s.load(t, "trades")
	tx := trades.NewTransaction()
	if err := again(t, trades, tx); err != nil {
		t.Fatal(err)
	}
	if _, err := tx.Commit(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got, want := count(t, s.load(t, "trades")), 2*s.want(tables.Trades); got != want {
		t.Errorf("%d rows, want %d", got, want)
	}
}

// Clients choose the ids, times and parents of their snapshots.
func TestForgedSnapshots(t *testing.T) {
	long.Scenario(t)
	s := newSite(t, Options{})
	now := s.load(t, "trades").CurrentSnapshot()
	add := func(id, parent int64, at time.Time) string {
		return fmt.Sprintf(`{"action":"add-snapshot","snapshot":{"snapshot-id":%d,"parent-snapshot-id":%d,"sequence-number":%d,"timestamp-ms":%d,"manifest-list":%q,"summary":{"operation":"replace"}}}`,
			id, parent, now.SequenceNumber+1, at.UnixMilli(), now.ManifestList)
	}
	main := func(id int64) string {
		return fmt.Sprintf(`{"action":"set-snapshot-ref","ref-name":"main","type":"branch","snapshot-id":%d}`, id)
	}
	remove := fmt.Sprintf(`{"action":"remove-snapshot-ref","ref-name":"main"},{"action":"remove-snapshots","snapshot-ids":[%d]}`, now.SnapshotID)
	for name, updates := range map[string][]string{
		"the current id again": {remove, add(now.SnapshotID, 1, time.Now()), main(now.SnapshotID)},
		"from the future":      {add(7, now.SnapshotID, time.Now().AddDate(50, 0, 0))},
		"its own parent":       {add(7, 7, time.Now()), main(7)},
		"an old sequence number": {fmt.Sprintf(`{"action":"add-snapshot","snapshot":{"snapshot-id":7,"sequence-number":0,"timestamp-ms":%d,"manifest-list":%q,"summary":{"operation":"replace"}}}`,
			time.Now().UnixMilli(), now.ManifestList)},
	} {
		body := `{"requirements":[],"updates":[` + strings.Join(updates, ",") + "]}"
		if code, _, text := s.ask(t, http.MethodPost, "/v1/namespaces/"+warehouse.Namespace+"/tables/trades", body); code != http.StatusForbidden {
			t.Fatalf("%s: %d %.200s", name, code, text)
		}
	}
}
