package export

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/catalog"
	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/history"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/lake/warehouse/s3test"
	"github.com/countinghouse/countinghouse/record"
)

// interrupted is a catalog that calls before ahead of each table that it creates.
type interrupted struct {
	warehouse.Catalog
	before func() error
}

func (c interrupted) CreateTable(ctx context.Context, id table.Identifier, schema *iceberg.Schema, options ...catalog.CreateTableOpt) (*table.Table, error) {
	if err := c.before(); err != nil {
		return nil, err
	}
	return c.Catalog.CreateTable(ctx, id, schema, options...)
}

// interrupt calls do when x has created so many tables, and has found the next one absent.
func interrupt(x *Exporter, created int, do func() error) {
	x.Lake.Catalog = interrupted{x.Lake.Catalog, func() error {
		created--
		if created != -1 {
			return nil
		}
		return do()
	}}
}

// killAfter lets x export until it has created so many tables.
func killAfter(t *testing.T, x *Exporter, created int) error {
	ctx, kill := context.WithCancel(t.Context())
	defer kill()
	interrupt(x, created, func() error {
		kill()
		return ctx.Err()
	})
	_, err := x.Once(ctx)
	return err
}

// cluster is a set of shards, and all their records.
type cluster struct {
	*laketest.Shards
	records []record.Record
}

// unnamedCluster is like those of the releases before histories had names.
func unnamedCluster(t *testing.T, size int) cluster {
	c := cluster{laketest.StartShards(t, 1), laketest.Day(t, uint64(size), 50*size)}
	for i := range c.records {
		c.records[i].Time += int64(size)
	}
	c.Store(t, c.records)
	return c
}

func namedCluster(t *testing.T, size int) cluster {
	c := cluster{Shards: laketest.StartShards(t, 1)}
	x := c.StartExchange(t)
	laketest.Trade(t, x, size)
	if _, err := x.Close(); err != nil {
		t.Fatal(err)
	}
	l := openLake(t, t.TempDir())
	if _, err := newExporter(c.Shards, l).Once(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, r := range content(t, l) {
		c.records = append(c.records, r)
	}
	return c
}

func checkWinner(t *testing.T, l *warehouse.Lake, winner, loser cluster) {
	t.Helper()
	if _, err := newExporter(loser.Shards, l).Once(t.Context()); !errors.Is(err, history.ErrOtherExchange) {
		t.Errorf("the loser: %v", err)
	}
	if _, err := newExporter(winner.Shards, l).Once(t.Context()); err != nil {
		t.Errorf("the winner: %v", err)
	}
	checkContent(t, l, winner.records)
}

// The cluster whose exporter creates the first table gets the lake, and the other one writes nothing.
func TestTwoClustersBeginOneLake(t *testing.T) {
	long.Scenario(t)
	const all = 100
	named := [2]cluster{namedCluster(t, 2), namedCluster(t, 1)}
	for kind, clusters := range map[string][2]cluster{
		"directory": named, "bucket": named, "catalog": named, "unnamed": {unnamedCluster(t, 1), unnamedCluster(t, 2)},
	} {
		// The first exporter pauses after so many tables. Meanwhile the second one creates so many, and is killed.
		for _, created := range [][2]int{{0, 2}, {0, all}, {1, all}} {
			t.Run(fmt.Sprint(kind, created), func(t *testing.T) {
				open := newLake(t, kind)
				first, second := newExporter(clusters[0].Shards, open()), newExporter(clusters[1].Shards, open())
				var errs [2]error
				interrupt(first, created[0], func() error {
					errs[1] = killAfter(t, second, created[1])
					return nil
				})
				_, errs[0] = first.Once(t.Context())
				loser := created[0]
				if !errors.Is(errs[loser], history.ErrOtherExchange) {
					t.Errorf("exporter %d was not refused: %v", loser, errs)
				}
				checkWinner(t, open(), clusters[1-loser], clusters[loser])
			})
		}
	}
	t.Run("an earlier release has left rows, and no last table", func(t *testing.T) {
		dir := t.TempDir()
		if err := killAfter(t, newExporter(named[0].Shards, openLake(t, dir)), 2); !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
		if err := os.RemoveAll(filepath.Join(dir, warehouse.Namespace, tables.TermsTable.Name)); err != nil {
			t.Fatal(err)
		}
		checkWinner(t, openLake(t, dir), named[0], named[1])
	})
	t.Run("another branch commits to a table first", func(t *testing.T) {
		x := newExporter(named[0].Shards, openLake(t, t.TempDir()))
		interrupt(x, 1, func() error {
			trades, err := x.make(t.Context(), tables.Trades)
			if err != nil {
				return err
			}
			branch, _ := x.follower.History().Branch(1, 1)
			_, err = x.Lake.Append(t.Context(), trades, warehouse.State{Through: x.batch.Through, Last: "IF2501 2 00000000", History: branch})
			return err
		})
		if _, err := x.Once(t.Context()); !errors.Is(err, history.ErrOtherExchange) {
			t.Errorf("the export goes on: %v", err)
		}
	})
}

// newLake returns a function that opens one empty lake.
func newLake(t *testing.T, kind string) (open func() *warehouse.Lake) {
	location, options := t.TempDir(), warehouse.Options{}
	switch kind {
	case "bucket":
		server := s3test.Memory(t)
		if err := server.MakeBucket("history"); err != nil {
			t.Fatal(err)
		}
		s3test.Use(t, server.URL)
		location = "s3://history/lake"
	case "catalog":
		options = warehouse.Options{CatalogURL: serveCatalog(t, openLake(t, location), "token"), Token: "token"}
	}
	return func() *warehouse.Lake {
		l, err := warehouse.Open(t.Context(), location, options)
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
}
