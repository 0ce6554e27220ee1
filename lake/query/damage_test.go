package query

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	iceio "github.com/apache/iceberg-go/io"
	"github.com/parquet-go/parquet-go"

	ch "github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/lake/warehouse/s3test"
)

// harms return a file's new content, or nil to remove it. They get its content, and that of a similar file.
var harms = []struct {
	name string
	do   func(dice *rand.Rand, own, other []byte) []byte
}{
	{"a flipped bit", func(dice *rand.Rand, b, _ []byte) []byte {
		b[dice.IntN(len(b))] ^= 1 << dice.IntN(8)
		return b
	}},
	{"a cut", func(dice *rand.Rand, b, _ []byte) []byte { return b[:dice.IntN(len(b))] }},
	{"a removal", func(*rand.Rand, []byte, []byte) []byte { return nil }},
	{"a mix-up", func(_ *rand.Rand, _, other []byte) []byte { return other }},
}

// replace changes a file in place, and keeps its time, as a disk's fault would. It removes the file if content is nil.
func replace(t *testing.T, location string, content []byte) {
	name, local := warehouse.LocalPath(location)
	if !local {
		method := map[bool]string{true: http.MethodDelete, false: http.MethodPut}[content == nil]
		url := os.Getenv("AWS_ENDPOINT_URL_S3") + strings.TrimPrefix(location, "s3:/")
		answer, err := http.DefaultClient.Do(must(http.NewRequestWithContext(t.Context(), method, url, bytes.NewReader(content))))
		if err != nil {
			t.Fatal(err)
		}
		answer.Body.Close()
		if answer.StatusCode >= http.StatusMultipleChoices {
			t.Fatalf("%s %s: %s", method, url, answer.Status)
		}
		return
	}
	if content == nil {
		must(0, os.Remove(name))
		return
	}
	before, err := os.Stat(name)
	must(0, os.WriteFile(name, content, 0o644))
	if err == nil {
		must(0, os.Chtimes(name, time.Time{}, before.ModTime()))
	}
}

// outcome returns all rows of a query in one text, or its error.
func outcome(t *testing.T, c *Conn, query string) (string, error) {
	s, err := c.Prepare(t.Context(), "select coalesce(string_agg(to_json(r), ';' order by to_json(r)), '') from ("+query+") r", nil)
	if err != nil {
		return "", err
	}
	r, err := c.Run(t.Context(), s, nil)
	if err != nil {
		return "", err
	}
	defer r.Close()
	vectors, _, err := r.Next()
	if err != nil {
		return "", err
	}
	return string(vectors[0].Bytes(0)), nil
}

// forgetLake makes an engine read its lake as a new one would, which takes longer to open.
func forgetLake(t *testing.T, c *Conn) {
	e := c.engine
	fresh := e.newCluster(e.Lake.Root())
	fresh.Lake = must(warehouse.Open(t.Context(), e.Lake.Root(), warehouse.Options{}))
	e.listed = []*cluster{fresh}
}

// filesOfEachKind returns a data file of some tables, and one of each kind of metadata of the first and the last table.
func filesOfEachKind(t *testing.T, dice *rand.Rand, l *warehouse.Lake) (names []string) {
	for _, of := range []*tables.Table{tables.Trades, tables.Busts, tables.Settlements, tables.TradingStates, tables.TermsTable} {
		loaded := must(l.Table(t.Context(), of))
		index := must(new(warehouse.Lister).Index(t.Context(), loaded))
		files := must(index.Collect(t.Context(), nil))
		if len(files) == 0 {
			continue
		}
		names = append(names, files[dice.IntN(len(files))].Path)
		if of != tables.Trades && of != tables.TermsTable {
			continue
		}
		dir := l.Root() + "/exchange/" + of.Name + "/metadata/"
		manifest := index.Manifests[dice.IntN(len(index.Manifests))].Path
		for _, name := range []string{manifest, loaded.CurrentSnapshot().ManifestList, loaded.MetadataLocation(), "version-hint.text"} {
			names = append(names, dir+path.Base(name))
		}
	}
	return names
}

// checkHarms harms each kind of file of a lake in some ways. An engine that knows the lake, and one that does not, must
// answer rightly or name the file. Once the file is back, they must answer again.
func checkHarms(t *testing.T, c *Conn, ways int, queries ...string) {
	dice, l, right := rand.New(rand.NewPCG(1, uint64(len(queries)))), c.engine.Lake, make(map[string]string)
	for _, query := range queries {
		right[query] = must(outcome(t, c, query))
	}
	storage := iceio.IO(iceio.LocalFS{})
	if _, isLocal := warehouse.LocalPath(l.Root()); !isLocal { // the tables of a copy cannot list, and only directories are copied
		storage = must(must(l.Table(t.Context(), tables.Trades)).FS(t.Context()))
	}
	ask := func(after, name string) (refused int) {
		asked := queries
		if !strings.HasSuffix(name, ".parquet") { // all queries need the same metadata
			asked = queries[:1]
		}
		for _, query := range asked {
			got, err := outcome(t, c, query)
			said := fmt.Sprint(err)
			isOfVersions := strings.HasSuffix(name, ".json") || strings.HasSuffix(name, ".text")
			namesTable := strings.Contains(said, "table trades") || strings.Contains(said, ".metadata.json")
			isNamed := strings.Contains(said, path.Base(name)) || isOfVersions && namesTable
			switch {
			case err == nil && got != right[query]:
				t.Fatalf("after %s of %s: %s:\n got %.300s\nwant %.300s", after, name, query, got, right[query])
			case err != nil && !isNamed:
				t.Errorf("after %s of %s: %s: the error names no file: %v", after, name, query, err)
			case err != nil:
				refused++
			}
		}
		return refused
	}
	for i, name := range filesOfEachKind(t, dice, l) {
		whole, isOfTrades := must(l.Get(t.Context(), name)), strings.Contains(name, "/trades/")
		other := laketest.Mistaken(t, dice, storage, name)
		for k := range ways {
			harm := harms[(i+k)%len(harms)]
			replace(t, name, harm.do(dice, slices.Clone(whole), other))
			ask(harm.name, name)
			forgetLake(t, c)
			isNeeded := isOfTrades && (strings.HasSuffix(name, ".parquet") || strings.HasSuffix(name, ".avro"))
			if refused := ask(harm.name, name); refused == 0 && isNeeded {
				t.Errorf("after %s of %s, no query fails", harm.name, name)
			}
			replace(t, name, whole)
			if refused := ask("the return", name); refused > 0 {
				t.Fatalf("%d queries fail although %s is back after %s", refused, name, harm.name)
			}
		}
	}
}

// tradeFor gives each of some days a trade with texts and fees, and busts the first. The lake gets a file for each day.
func (m *market) tradeFor(days int) {
	must(0, m.w.ListPairs(m.t.Context(), ch.Pair{Instrument: "A", Tick: ch.MustDecimal("5"), Base: "B", Quote: currency, Lot: ch.MustDecimal("0.5")}))
	for day := range days {
		trade := tradeOf(uint64(day+1), int64(day+1))
		trade.IDText, trade.TakerAccount, trade.TakerFee = fmt.Sprint("t", day), 7, ch.MustDecimal("0.25")
		m.publish(24*day, trade)
		if day == 1 {
			m.publish(24*day+1, ch.Bust(tradeOf(1, 1)))
		}
		m.export()
	}
}

// connectToLarge returns a connection whose statements select their files, however few those are.
func connectToLarge(t *testing.T, l *warehouse.Lake) *Conn {
	c := connectTo(t, Config{Lake: l, Threads: 1})
	c.engine.fewFiles = 0
	return c
}

var marketQueries = []string{
	"select count(*), sum(price * quantity) from trades where instrument = 'A'",
	"select trade_id from trades where trade_text in ('t0', 't1', 't2')",
	"select trade_id, quantity from fills where account = '7'",
	"select quantity from bars('1d')",
}

func TestAHarmedLakeAnswersRightlyOrFails(t *testing.T) {
	long.Scenario(t)
	t.Run("few files", func(t *testing.T) {
		t.Parallel()
		m := openMarket(t)
		m.tradeFor(3)
		checkHarms(t, connectTo(t, Config{Lake: m.lake, Threads: 1}), len(harms), marketQueries...)
	})
	t.Run("a copy with many files", func(t *testing.T) {
		t.Parallel()
		m, copied := openMarket(t), t.TempDir()
		m.tradeFor(3)
		must(0, os.CopyFS(copied, os.DirFS(directoryOf(m.lake.Root()))))
		checkHarms(t, connectToLarge(t, must(warehouse.Open(t.Context(), copied, warehouse.Options{}))), 1, marketQueries[:3]...)
	})
	t.Run("our exchange in a bucket", func(t *testing.T) {
		server, shards := s3test.Memory(t), laketest.StartShards(t, 1)
		must(0, server.MakeBucket("lake"))
		s3test.Use(t, server.URL)
		shards.Store(t, laketest.Day(t, 1, 300))
		l := must(warehouse.Open(t.Context(), "s3://lake/history", warehouse.Options{}))
		must(export.New(export.Config{Client: shards.Client, Lake: l}).Once(t.Context()))
		checkHarms(t, connectTo(t, Config{Lake: l, Threads: 1}), 1, "select count(*), sum(taker_fee) from trades", "select count(*) from order_events where trading_day = '2026-12-14'")
	})
}

// A filter that has lost its bits says that the file lacks every id.
func TestADamagedFilterHidesNoTrade(t *testing.T) {
	long.Scenario(t)
	m := openMarket(t)
	m.tradeFor(3)
	c, f := connectToLarge(t, m.lake), must(m.lake.Files(t.Context(), tables.Trades))[0]
	whole := must(m.lake.Get(t.Context(), f.Path))
	zeroed := slices.Clone(whole)
	for _, column := range must(parquet.OpenFile(bytes.NewReader(whole), f.Bytes)).Metadata().RowGroups[0].Columns {
		if end := column.MetaData.BloomFilterOffset + int64(column.MetaData.BloomFilterLength); end > 0 {
			clear(zeroed[end-32 : end])
		}
	}
	const query = "select count(*)::text from stored.trades where trade_text = 't0'"
	expect(t, c, map[string]string{query: "1"})
	replace(t, f.Path, zeroed)
	if got := firstText(t.Context(), c, nil, query); !strings.Contains(got, path.Base(f.Path)) {
		t.Errorf("with empty filters: %s", got)
	}
}

func TestALimitChecksOnlyTheFirstFiles(t *testing.T) {
	long.Scenario(t)
	m := openMarket(t)
	for day := range 3 { // texts and busts make the engine itself read files
		m.publish(24*day, tradeOf(uint64(day+1), int64(day+1)))
		m.export()
	}
	c, files := connectToLarge(t, m.lake), must(m.lake.Files(t.Context(), tables.Trades))
	c.engine.aheadBytesMax = files[0].Bytes
	isUnchecked := func(f warehouse.File) bool { return !c.engine.checked.Has(c.engine.listed[0].pathOf(&f)) }
	expect(t, c, map[string]string{"select trade_id from trades limit 1": "1"})
	if !isUnchecked(files[len(files)-1]) {
		t.Error("the last file was checked for the first row")
	}
	expect(t, c, map[string]string{"select count(*), sum(volume) from trades": "3 6"})
}

func TestDamagedTemporaryFilesAreWrittenAgain(t *testing.T) {
	long.Scenario(t)
	m := openMarket(t)
	m.publish(0, tradeOf(1, 1))
	c := connectTo(t, Config{Lake: m.lake, Client: m.shards})
	const query = "select count(*)::text from trades where instrument = 'A'"
	for _, harm := range harms[1:3] {
		expect(t, c, map[string]string{query: "1"})
		name := must(filepath.Glob(c.engine.dir + "/*-trades-*.parquet"))[0]
		replace(t, name, harm.do(rand.New(rand.NewPCG(1, 1)), must(os.ReadFile(name)), nil))
		if got := firstText(t.Context(), c, nil, query); got != "1" && !strings.Contains(got, name) {
			t.Errorf("after %s: %s", harm.name, got)
		}
		expect(t, c, map[string]string{"select count(*), '" + harm.name + "' from trades": "1 " + harm.name}) // it was not prepared before
	}
	expect(t, c, map[string]string{query: "1"})
}

func TestADamagedFileFailsOnlyItsCluster(t *testing.T) {
	long.Scenario(t)
	_, _, coin := tradingCluster(t, "coin", "BTC", "0.01", 1)
	_, _, spot := tradingCluster(t, "spot", "USD", "0.01", 1)
	c, _ := commonView(t, coin, spot)
	expect(t, c, map[string]string{countTrades: "6"})
	name := must(fs.Glob(os.DirFS(coin.Lake), "exchange/trades/data/*/*.parquet"))[0]
	replace(t, filepath.Join(coin.Lake, name), nil)
	if got := firstText(t.Context(), c, nil, countTrades+" where instrument = 'A'"); !strings.Contains(got, name+" is missing") {
		t.Errorf("both clusters: %s", got)
	}
	if _, err := outcome(t, c, "from trades"); !errors.Is(err, warehouse.ErrDamaged) {
		t.Errorf("all rows: %v", err)
	}
	expect(t, c, map[string]string{countTrades + " where cluster = 'spot'": "3"})
}
