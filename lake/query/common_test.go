package query

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	bindings "github.com/duckdb/duckdb-go-bindings"

	ch "github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/internal/venue"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
	foreign "github.com/countinghouse/countinghouse/writer/engine"
)

// tradingCluster starts a writer whose trades 1 and 2 are in its lake, and whose trade 3 is only in its shards.
func tradingCluster(t *testing.T, name, currency, step string, account uint64) (*ch.Writer, ch.Trade, clusters.Cluster) {
	unit := ch.MustDecimal(step)
	w := must(ch.OpenWriter(t.Context(), ch.WriterOptions{Dir: t.TempDir(), BacklogBytes: 35 << 20, Currency: currency, MinorUnit: unit}))
	t.Cleanup(func() { w.Close() })
	must(0, w.ListPairs(t.Context(), ch.Pair{Instrument: "A", Tick: unit}))
	entry := clusters.Cluster{Name: name, Shards: w.Shards(), Lake: t.TempDir()}
	trade := ch.Trade{Instrument: "A", Price: unit, Volume: 1, TakerSide: ch.Buy, TakerAccount: account, TakerFee: unit}
	for id := uint64(1); id <= 3; id++ {
		trade.ID, trade.IDText = id, fmt.Sprint(name, id)
		must(0, w.Publish(id, trade))
		must(0, w.WaitDurable(t.Context()))
		if id == 2 {
			shards := must(client.New(must(client.LoadMap(entry.Shards)), client.Options{}))
			must(export.New(export.Config{Client: shards, Lake: must(warehouse.Open(t.Context(), entry.Lake, warehouse.Options{}))}).Once(t.Context()))
			shards.Close()
		}
	}
	return w, trade, entry
}

// commonView returns a connection to some clusters, and their file.
func commonView(t *testing.T, entries ...clusters.Cluster) (*Conn, string) {
	path := filepath.Join(t.TempDir(), "clusters.yaml")
	for _, entry := range entries {
		must(0, clusters.Put(path, entry))
	}
	v := must(venue.Open(clusters.List{Path: path}, warehouse.Options{}, slog.New(slog.DiscardHandler)))
	t.Cleanup(v.Close)
	return connectTo(t, Config{Clusters: v}), path
}

func expect(t *testing.T, c *Conn, answers map[string]string) {
	t.Helper()
	for query, want := range answers {
		if got := answer(t, c, query); got != want {
			t.Errorf("%s:\n got %s\nwant %s", query, got, want)
		}
	}
}

// firstText returns the first value of a query, or its error.
func firstText(ctx context.Context, c *Conn, at *Pinned, query string, args ...*string) string {
	s, err := c.Prepare(ctx, query, nil)
	if err != nil {
		return err.Error()
	}
	r, err := c.RunAt(ctx, at, s, args)
	if err != nil {
		return err.Error()
	}
	defer r.Close()
	vectors, rows, err := r.Next()
	if rows == 0 {
		return fmt.Sprint(err)
	}
	return string(vectors[0].Bytes(0))
}

const countTrades = "select count(*)::text from trades"

func TestAClusterCountsAsEmptyOnlyIfItsShardsSaySo(t *testing.T) {
	t.Parallel()
	_, _, spot := tradingCluster(t, "spot", "USD", "0.01", 7)
	dir := t.TempDir()
	bonds := clusters.Cluster{Name: "bonds", Shards: filepath.Join(dir, "shards.yaml"), Lake: filepath.Join(dir, "lake")}
	c, path := commonView(t, spot, bonds)
	if got := firstText(t.Context(), c, nil, countTrades); !strings.Contains(got, "needs cluster bonds") {
		t.Errorf("without a shard map: %s", got)
	}
	node := must(foreign.StartEmbedded(dir)) // no writer has ever opened it
	defer node.Close()
	wait.Limit(time.Minute).Until(t, "SQL answers", func() bool { return firstText(t.Context(), c, nil, countTrades) == "3" })
	position := ""
	follow := func() {
		for tx, err := range ch.Follow(t.Context(), ch.FollowOptions{Clusters: path, After: position, UntilNow: true, Progress: true}) {
			must(0, err)
			position = tx.Position
		}
	}
	follow()
	if !strings.HasPrefix(position, "bonds:0,spot:") {
		t.Errorf("the feed ends at %s", position)
	}
	must(0, clusters.Remove(path, "bonds"))
	follow()
	expect(t, c, map[string]string{"select count(*), sum(quantity)::int from trades": "3 3"})
}

func TestTheCommonView(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	ctx := t.Context()
	spotWriter, trade, spot := tradingCluster(t, "spot", "USD", "0.01", 7)
	coinWriter, _, coin := tradingCluster(t, "coin-m", "BTC", "0.00000001", 8)
	must(0, spotWriter.Publish(4, ch.Bust(trade)))
	must(0, spotWriter.WaitDurable(ctx))
	shards := laketest.StartShards(t, 1)
	shards.Store(t, laketest.Day(t, 1, 300))
	ownLake := exported(t, shards, t.TempDir())
	own := clusters.Cluster{Name: "own", Lake: ownLake.Root()}
	c, path := commonView(t, spot, coin)

	t.Run("equal ids do not mix, and nothing is rounded", func(t *testing.T) {
		expect(t, c, map[string]string{
			"select cluster, currency, count(*), max(price), sum(taker_fee), max(taker_account) from trades group by all order by 1": "" +
				"coin-m BTC 3 0.00000001 0.00000003 8; spot USD 2 0.01000000 0.02000000 7",
			"select cluster, trade_id from trades where trade_text in ('spot1', 'coin-m3') order by 1": "coin-m 3; spot 1",
			"select cluster, sum(trades), max(high) from bars('1 day') group by all order by 1":        "coin-m 3 0.00000001; spot 2 0.01000000",
			"select cluster, fees::numeric from (values (7)) a(account), statement(account)":           "spot 0.02000000",
			"select count(*) from (show tables) where name like '%trades'":                             "1",
		})
	})

	t.Run("an open connection takes up a cluster, and a pinned state does not", func(t *testing.T) {
		at := must(c.engine.Pin(ctx))
		defer at.Release()
		before := firstText(ctx, c, at, countTrades)
		must(0, spotWriter.Publish(5, trade))
		must(0, spotWriter.WaitDurable(ctx))
		must(0, clusters.Put(path, own))
		if after := firstText(ctx, c, at, countTrades); before != "5" || after != "5" {
			t.Errorf("pinned: %s trades, then %s", before, after)
		}
		expect(t, c, map[string]string{"select distinct cluster, currency from trades order by 1": "coin-m BTC; own CNY; spot USD"})
	})

	t.Run("a cluster's rows are those that it has alone", func(t *testing.T) {
		alone := connectTo(t, Config{Lake: ownLake})
		for _, from := range []string{
			"audit_trail", "book_at('IF2501', '2100-01-01')", "daily_bars('UTC', weekends := true)", "balances_at('2100-01-01')", "order_life(1)", "find_order(1)",
		} {
			expect(t, c, map[string]string{"select count(*) filter (cluster = 'own') from " + from: answer(t, alone, "select count(*) from "+from)})
		}
		for _, where := range []string{"", " where cluster = 'spot'"} {
			if got := firstText(ctx, c, nil, "select side from book_at('B', now())"+where); !strings.Contains(got, `no instrument "B"`) {
				t.Errorf("an instrument that no cluster has: %s", got)
			}
		}
	})

	t.Run("only numbers and ids differ in their types", func(t *testing.T) {
		for name, r := range relations() {
			common := must(c.commonColumns(ctx, r))
			for _, known := range c.known() {
				for _, column := range must(c.columnsIn(ctx, r, known)) {
					id := column.Type.ID
					to := common[indexOf(common, column.Name)].Type
					isTextID := isIDColumn(column.Name) && to.ID == bindings.TypeVarchar
					if id != to.ID && id != bindings.TypeBigInt && !isTextID {
						t.Errorf("%s.%s is %s, and becomes %s", name, column.Name, column.Type, to)
					}
				}
			}
		}
	})

	t.Run("only a query that needs an absent cluster fails", func(t *testing.T) {
		late := clusters.Cluster{Name: "late", Shards: filepath.Join(t.TempDir(), "shards.yaml")}
		c, _ := commonView(t, coin, late)
		const fails = "the query needs cluster late"
		for query, want := range map[string]string{
			countTrades: fails,
			countTrades + " where cluster = 'coin-m' or volume = 1":                                                             fails,
			countTrades + " where cluster not in ('a', 'b', 'c', 'd', 'e', 'f', 'coin-m')":                                      fails,
			countTrades + " where cluster = 'coin-m' and time <= (select max(time) from trades)":                                fails,
			"select cluster from balances_at((select max(time) from trades)) where cluster = 'coin-m'":                          fails,
			countTrades + " where cluster = 'coin-m'":                                                                           "3",
			countTrades + " where 'late' <> cluster":                                                                            "3",
			countTrades + " where cluster like 'coin%'":                                                                         "3",
			countTrades + " where cluster not in ('late', 'a')":                                                                 "3",
			countTrades + " where volume = 1 and cluster in ('a', 'b', 'c', 'd', 'e', 'f', 'coin-m')":                           "3",
			countTrades + " join terms using (cluster, instrument) where cluster = 'coin-m'":                                    "3",
			countTrades + " t left join public.busts using (cluster, trade_id) where t.cluster = 'coin-m'":                      "3",
			"with t as (from trades) select count(*)::text from t a, t b where a.cluster = 'coin-m' and b.cluster = 'coin-m'":   "9",
			"select currency from bars('1m') where cluster = 'coin-m' order by time limit 1":                                    "BTC",
			"select s.currency from trades t, statement(t.taker_account) s where t.cluster = 'coin-m' and s.cluster = 'coin-m'": "BTC",
			"select cluster from trades where cluster = 'coin-m' qualify row_number() over (order by time) = 1":                 "coin-m",
			"select data_type from information_schema.columns where table_name = 'trades' and column_name = 'price'":            "DECIMAL(38,8)",
			"select count(*)::text from query_table('tra' || 'des') where cluster = 'coin-m'":                                   "3",
			countTrades + " where trade_id = 9223372036854775808":                                                               fails,
			countTrades + " where price = 0.000000001":                                                                          fails,
			"describe select cluster from trades":                                                                               "cluster",
			"summarize select cluster from trades where cluster = 'coin-m'":                                                     "cluster",
			"explain from trades where cluster = 'coin-m'":                                                                      "physical_plan",
		} {
			if got := firstText(ctx, c, nil, query); !strings.HasPrefix(got, want) {
				t.Errorf("%s: got %s, want %s", query, got, want)
			}
		}
		for condition, value := range map[string]string{"= $1": "coin-m", "= any($1)": "[a, coin-m]", "<> all($1)": "[late]"} {
			if got := firstText(ctx, c, nil, countTrades+" where cluster "+condition, &value); got != "3" {
				t.Errorf("%s: %s", condition, got)
			}
		}
		if got := firstText(Skipping(ctx, "late"), c, nil, countTrades); got != "3" {
			t.Errorf("without it: %s", got)
		}
		must(0, os.Symlink(spot.Shards, late.Shards))
		expect(t, c, map[string]string{"select count(distinct cluster) from trades": "2"})
	})

	t.Run("ids become unsigned if one cluster needs it", func(t *testing.T) {
		shards := laketest.StartShards(t, 1)
		shards.Store(t, laketest.Nights(t, 1, 1<<63))
		c, _ := commonView(t, spot, clusters.Cluster{Name: "large", Shards: must(shards.WriteMap())})
		expect(t, c, map[string]string{"select max(greatest(maker_account, taker_account)) from trades group by cluster order by 1": "7; 9223372036854775808"})
	})

	t.Run("wrong entries are refused", func(t *testing.T) {
		for want, entries := range map[string][]clusters.Cluster{
			"another exchange":            {{Name: "a", Shards: spot.Shards, Lake: coin.Lake}},
			"holds no records":            {{Name: "a", Lake: t.TempDir()}},
			"same history":                {{Name: "a", Shards: coin.Shards}, {Name: "b", Lake: coin.Lake}},
			"same history as cluster old": {{Name: "old", Lake: own.Lake}, spot, {Name: "unnamed", Shards: must(shards.WriteMap())}},
		} {
			c, _ := commonView(t, entries...)
			if got := firstText(ctx, c, nil, "select cluster from terms"); !strings.Contains(got, want) {
				t.Errorf("got %s, want %q", got, want)
			}
		}
	})

	t.Run("the catalog gets no other cluster's lake", func(t *testing.T) {
		c, _ := commonView(t, clusters.Cluster{Name: "a", Shards: spot.Shards, Lake: coin.Lake})
		listed := c.engine.Clusters.Clusters()[0]
		wait.Limit(time.Minute).Until(t, "the shards have answered in time", func() bool {
			_, err := listed.OwnLake(ctx)
			return strings.Contains(fmt.Sprint(err), "own lake")
		})
	})

	t.Run("a lake's last record stands in for its name", func(t *testing.T) {
		lake := clusters.History{Last: must(ownLake.Head(ctx)).Last}
		if err := own.CheckLake(ctx, lake, clusters.OfShards(shards.Client, "")); err != nil {
			t.Error(err)
		}
		if err := own.CheckLake(ctx, lake, clusters.History{Last: "A 1 0"}); !errors.Is(err, clusters.ErrUnknown) {
			t.Error(err)
		}
	})

	t.Run("the catalog gets no lake that is missing or unconfirmed", func(t *testing.T) {
		c, _ := commonView(t, clusters.Cluster{Name: "a", Lake: t.TempDir()}, clusters.Cluster{Name: "b", Shards: spot.Shards, Lake: t.TempDir()},
			clusters.Cluster{Name: "c", Shards: "missing", Lake: coin.Lake})
		must(0, must(c.engine.Clusters.Clusters()[1].Client()).NoteExported(ctx, 1))
		for i, want := range []string{"holds no records", "holds no records", "must confirm"} {
			wait.Limit(time.Minute).Until(t, want, func() bool {
				_, err := c.engine.Clusters.Clusters()[i].OwnLake(ctx)
				return strings.Contains(fmt.Sprint(err), want)
			})
		}
	})

	t.Run("a cluster that was made anew is taken up", func(t *testing.T) {
		c, _ := commonView(t, clusters.Cluster{Name: "a", Shards: coin.Shards})
		must(c.engine.Clusters.Clusters()[0].Client()).Expect("00000000000000aa@0") // the history before
		wait.Limit(time.Minute).NoError(t, "it is read", func() error {
			_, err := c.Prepare(ctx, countTrades, nil)
			return err
		})
		expect(t, c, map[string]string{countTrades: "3"})
	})

	t.Run("silent shards are given up early", func(t *testing.T) {
		must(0, coinWriter.Close())
		err := drain(t, c, countTrades)
		if !errors.Is(err, ErrCluster) || !strings.Contains(err.Error(), fmt.Sprint("coin-m: the shards do not answer (waited ", probeTimeout)) {
			t.Error(err)
		}
	})
}

func TestAConnectionDefinesOnlyWhatItLacks(t *testing.T) {
	long.Scenario(t)
	first := connect(t)
	answer(t, first, "from orders limit 1")
	orders := first.defined["orders"]
	must(0, first.SetZone(t.Context(), must(first.engine.Zone("Asia/Tokyo"))))
	first.Close()
	next := must(first.engine.Connect())
	defer next.Close()
	expect(t, next, map[string]string{"select current_setting('TimeZone'), count(*) >= 0 from 'ORDERS'": "UTC true"})
	if orders == nil || next.defined["orders"] != orders || next.defined["trades"] != nil {
		t.Error("orders was defined again, or trades without need")
	}
	if got := firstText(t.Context(), next, nil, "from trade"); !strings.Contains(got, `trades"?`) {
		t.Errorf("no suggestion: %s", got)
	}
}
