package main

import (
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow/flight/flightsql"
	"github.com/jackc/pgx/v5"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/lab/testkit/identitytest"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/flightserver"
	"github.com/countinghouse/countinghouse/lake/internal/selfcheck"
	"github.com/countinghouse/countinghouse/lake/internal/venue"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/pgserver"
	"github.com/countinghouse/countinghouse/lake/pgserver/access"
	"github.com/countinghouse/countinghouse/lake/query"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func TestClustersAtThePromptAndInBothServers(t *testing.T) {
	long.Scenario(t)
	ctx, dir, quiet := t.Context(), t.TempDir(), slog.New(slog.DiscardHandler)
	shards := laketest.StartShards(t, 1)
	shards.Store(t, laketest.Day(t, 1, 100))
	must(export.New(export.Config{Client: shards.Client, Lake: must(warehouse.Open(ctx, dir+"/lake", warehouse.Options{})), Log: quiet}).Once(ctx))
	authority := identitytest.Authority(t, "venue")
	reader := func(cluster string) identity.Identity {
		return identity.Identity{Cluster: cluster, Role: identity.Reader}
	}
	certificates := identitytest.NewDir(t)
	certificates.Put(identitytest.Pair(t, authority, reader("spot")), identitytest.Bundle(authority))
	path := filepath.Join(dir, "clusters.yaml")
	must(0, clusters.Put(path, clusters.Cluster{Name: "old", Lake: "lake", TLSDir: certificates.Path}))
	all := must(venue.Open(clusters.List{Path: path}, warehouse.Options{}, quiet))
	defer all.Close()
	e := must(query.Open(query.Config{Clusters: all}))
	t.Cleanup(func() { e.Close() })

	// clients starts both servers with a certificate of a cluster, and connects with it.
	clients := func(cluster string) (*pgx.Conn, *flightsql.Client) {
		source := identitytest.Source(t, authority, reader(cluster))
		rules := access.Rules{TLS: source, Gate: all}
		pg, flight := must(pgserver.New(e, pgserver.Config{Access: rules})), must(flightserver.New(e, flightserver.Config{Access: rules}))
		pgAt, flightAt := must(net.Listen("tcp", "127.0.0.1:0")), must(net.Listen("tcp", "127.0.0.1:0"))
		go pg.Serve(pgAt)
		go flight.Serve(flightAt)
		config := must(pgx.ParseConfig("postgres://x@" + pgAt.Addr().String() + "/countinghouse?sslmode=disable"))
		config.TLSConfig = source.ClientConfig(reader(cluster))
		arrow := must(flightsql.NewClient(flightAt.Addr().String(), nil, nil, grpc.WithTransportCredentials(source.Client(reader(cluster)))))
		t.Cleanup(func() {
			arrow.Close()
			flight.Close()
			pg.Close()
		})
		return must(pgx.ConnectConfig(ctx, config)), arrow
	}
	const names, absent, refused = "select max(cluster) from terms", "needs cluster late", "may not read cluster late"
	check := func(what string, got any, err error, want string) {
		t.Helper()
		if !strings.Contains(fmt.Sprint(got, err), want) {
			t.Errorf("%s: %v, %v, want %q", what, got, err, want)
		}
	}
	ask := func(c *pgx.Conn, before, q, want string, args ...any) {
		t.Helper()
		got := ""
		_, err := c.Exec(ctx, before)
		if err == nil {
			err = c.QueryRow(ctx, q, args...).Scan(&got)
		}
		check(before+"; "+q, got, err, want)
	}

	probe := func(query, want string) {
		t.Helper()
		answer := httptest.NewRecorder()
		selfcheck.New(e).ServeHTTP(answer, httptest.NewRequestWithContext(ctx, http.MethodGet, "/readyz"+query, nil))
		check("the probe "+query, answer.Body, nil, want)
	}

	probe("?service=clusters", "ALIVE")
	pg, flight := clients("spot")
	ask(pg, "", names, "old")
	must(0, clusters.Put(path, clusters.Cluster{Name: "late", Shards: "missing.yaml"}))
	for tick := time.Tick(10 * time.Millisecond); len(all.Clusters()) < 2; {
		<-tick
	}
	ask(pg, "", names, refused)
	_, err := flight.Execute(ctx, names)
	check("Flight with one cluster's certificate", nil, err, refused)

	probe("", "ALIVE")
	probe("?service=clusters", absent)
	pg, flight = clients("view")
	ask(pg, "", names, absent)
	ask(pg, "", names+" where cluster = any($1)", "old", []string{"old"})
	ask(pg, "", "select attname from pg_attribute where attrelid = 'trades'::regclass order by attnum desc", "currency")
	ask(pg, "begin; set local skip_clusters = late", names, "old")
	ask(pg, "commit", names, absent)
	ask(pg, "set skip_clusters = 'lat'", names, "no cluster")
	ask(pg, "set skip_clusters = 'late'", names, "old")
	_, err = flight.Execute(ctx, names)
	check("Flight", nil, err, absent)
	skipping := metadata.AppendToOutgoingContext(ctx, query.SkipSetting, "late")
	rows := must(flight.DoGet(skipping, must(flight.Execute(skipping, names)).Endpoint[0].Ticket))
	defer rows.Release()
	batch, err := rows.Read()
	check("Flight without it", batch, err, `"old"`)

	got, err := execute(t, "set skip_clusters = 'late'; "+names+"; reset skip_clusters; "+names, "--clusters", path, "-o", "csv")
	check("the prompt", got, err, "old\nthe query "+absent)
	must(execute(t, "set skip_clusters = 'late'; from bars('1m')", "--clusters", path, "-o", "parquet", "--out", dir+"/bars.parquet"))
	_, err = execute(t, "", "--clusters", path, "--lake", dir)
	check("two sources", nil, err, "--lake: cannot be combined")
}
