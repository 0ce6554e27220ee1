package main

import (
	"context"
	"errors"
	"io"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/catalog"
	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

// escaping has manifests written under the escaped location, as releases up to 155ac92 did.
type escaping struct{ warehouse.Catalog }

type escapedMetadata struct{ table.Metadata }

func (m escapedMetadata) Properties() iceberg.Properties {
	properties := maps.Clone(m.Metadata.Properties())
	properties[table.WriteMetadataPathKey], _ = url.JoinPath(m.Location(), "metadata")
	return properties
}

func (c escaping) LoadTable(ctx context.Context, id table.Identifier) (*table.Table, error) {
	t, err := c.Catalog.LoadTable(ctx, id)
	if err != nil {
		return nil, err
	}
	return table.New(id, escapedMetadata{t.Metadata()}, t.MetadataLocation(), t.FS, c), nil
}

func (c escaping) CommitTable(ctx context.Context, id table.Identifier, requirements []table.Requirement, updates []table.Update) (table.Metadata, string, error) {
	metadata, location, err := c.Catalog.CommitTable(ctx, id, requirements, updates)
	return escapedMetadata{metadata}, location, err
}

func (c escaping) CreateTable(ctx context.Context, id table.Identifier, schema *iceberg.Schema, options ...catalog.CreateTableOpt) (*table.Table, error) {
	if _, err := c.Catalog.CreateTable(ctx, id, schema, options...); err != nil {
		return nil, err
	}
	return c.LoadTable(ctx, id)
}

func TestAnExportMendsASplitLake(t *testing.T) {
	long.Scenario(t)
	const prefix, location = "trade 历史/", "s3://sample/trade 历史"
	bucket, records := sampleBucket(t), laketest.Day(t, 1, 100)
	shards, file := shardsWith(t, records)
	old, err := warehouse.Open(t.Context(), location, warehouse.Options{})
	check(t, err)
	old.Catalog = escaping{old.Catalog}
	_, err = export.New(export.Config{Client: shards.Client, Lake: old}).Once(t.Context())
	check(t, err)
	copyPrefix := func() string {
		dir := t.TempDir()
		for objects := bucket.List(nil); ; {
			o, err := objects.Next(t.Context())
			if errors.Is(err, io.EOF) {
				return dir
			}
			check(t, err)
			if name, is := strings.CutPrefix(o.Key, prefix); is {
				content, err := bucket.ReadAll(t.Context(), o.Key)
				check(t, err, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755), os.WriteFile(filepath.Join(dir, name), content, 0o644))
			}
		}
	}
	if _, err := execute(t, "lake", "verify", "--lake", copyPrefix()); err == nil || !strings.Contains(err.Error(), "mend the original") {
		t.Errorf("a copy of the split lake: %v", err)
	}
	_, verifyErr := execute(t, "lake", "verify", "--lake", location)
	_, exportErr := execute(t, "--lake", location, "--shards", file, "--once")
	check(t, verifyErr, exportErr)
	restored(t, copyPrefix(), laketest.Rebuild(t, records).State())
}
