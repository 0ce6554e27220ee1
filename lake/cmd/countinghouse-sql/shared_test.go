package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/internal/catalogtest"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/lake/warehouse/s3test"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

func TestClustersShareABucketAndACatalog(t *testing.T) {
	long.Scenario(t)
	ctx, dir, bucket := t.Context(), t.TempDir(), s3test.Memory(t)
	s3test.Use(t, bucket.URL)
	list, token := filepath.Join(dir, "clusters.yaml"), filepath.Join(dir, "token")
	check(t, bucket.MakeBucket("lake"), os.WriteFile(token, []byte("sesame"), 0o600))
	entries := []clusters.Cluster{{Name: "coin", Namespace: "coin", Lake: "s3://lake/coin"}, {Name: "coin-m", Namespace: "coin_m", Lake: "s3://lake/coin-m"}}
	lakes := make(map[string]*warehouse.Lake)
	for _, c := range entries {
		lakes[c.Namespace] = must(warehouse.Open(ctx, c.Lake, warehouse.Options{}))
	}
	catalog := catalogtest.Serve(t, lakes, "sesame")
	for i, c := range entries {
		shards := laketest.StartShards(t, 1)
		x := shards.StartExchange(t)
		laketest.Trade(t, x, i+1)
		check(t, x.WaitDrained(ctx), clusters.Put(list, c))
		for _, to := range entries[:i+1] {
			lake := must(warehouse.Open(ctx, c.Lake, warehouse.Options{CatalogURL: catalog, Namespace: to.Namespace, TokenFile: token}))
			_, err := export.New(export.Config{Client: shards.Client, Lake: lake}).Once(ctx)
			if (err == nil) != (to == c) {
				t.Fatalf("%s exports to the namespace %s: %v", c.Name, to.Namespace, err)
			}
		}
	}
	for namespace, want := range map[string]string{"coin_m": "coin,3\ncoin-m,6\n", "coin": "own namespace", "": "the namespace is now exchange"} {
		entries[1].Namespace = namespace
		check(t, clusters.Put(list, entries[1]))
		out, err := execute(t, "", "--clusters", list, "--catalog-url", catalog, "--catalog-token-file", token, "-o", "csv", "-c", "select cluster, count(*) from trades group by 1 order by 1")
		if !strings.Contains(fmt.Sprint(out, err), want) {
			t.Errorf("with the namespace %q: %s, %v; want %s", namespace, out, err, want)
		}
	}
}
