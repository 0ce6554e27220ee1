package main

import (
	"archive/zip"
	"encoding/json"
	"errors"
	"flag"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"gocloud.dev/blob"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/samples"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse/s3test"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder"
)

var (
	recordAs = flag.String("record", "", "record the lake of the sample with this `name`; see package samples")
	programs = flag.String("programs", "", "with -record: the `directory` of the release's programs")
)

// sampleLake is in a bucket, because its tables name their files by absolute paths.
const sampleLake = "s3://sample/history"

const sampleCopy = "s3://sample/copy/history"

func check(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func sampleBucket(t *testing.T) *blob.Bucket {
	server := s3test.Memory(t)
	s3test.Use(t, server.URL)
	bucket, err := blob.OpenBucket(t.Context(), "s3://sample?use_path_style=true&request_checksum_calculation=when_required")
	check(t, err, server.MakeBucket("sample"))
	t.Cleanup(func() { bucket.Close() })
	return bucket
}

func sampleRecords(t *testing.T, dir string) []record.Record {
	b, err := os.ReadFile(filepath.Join(dir, "records"))
	records, err2 := record.View(b)
	check(t, err, err2)
	return records
}

func shardsWith(t *testing.T, records []record.Record) (shards *laketest.Shards, mapFile string) {
	shards = laketest.StartShards(t, 1)
	shards.Store(t, records)
	mapFile, err := shards.WriteMap()
	check(t, err)
	return shards, mapFile
}

func recordLake(t *testing.T) {
	_, file := shardsWith(t, sampleRecords(t, samples.Unpack(t, *recordAs)))
	samples.Pack(t, filepath.Join("testdata", *recordAs+".zip"), exportToBucket(t, "--shards", file))
}

// exportToBucket has the release's exporter write sampleLake, and returns the bucket's objects.
func exportToBucket(t *testing.T, source ...string) fs.FS {
	bucket := sampleBucket(t)
	cmd := exec.Command(filepath.Join(*programs, "exporter"), append(source, "--lake", sampleLake, "--once")...)
	cmd.Stderr = t.Output()
	check(t, cmd.Run())
	files := fstest.MapFS{}
	for objects := bucket.List(nil); ; {
		o, err := objects.Next(t.Context())
		if errors.Is(err, io.EOF) {
			break
		}
		check(t, err)
		b, err := bucket.ReadAll(t.Context(), o.Key)
		check(t, err)
		files[o.Key] = &fstest.MapFile{Data: b, Mode: 0o644}
	}
	return files
}

// The lake of each release answers in SQL as it is. It is restored to the state of its records, and takes further trades.
// So do its copies.
func TestSamples(t *testing.T) {
	long.Scenario(t)
	if *recordAs != "" {
		recordLake(t)
		return
	}
	archives, err := os.ReadDir("testdata")
	check(t, err)
	for _, archive := range archives {
		name := strings.TrimSuffix(archive.Name(), ".zip")
		t.Run(name, func(t *testing.T) {
			files, err := zip.OpenReader(filepath.Join("testdata", archive.Name()))
			check(t, err)
			defer files.Close()
			bucket, dir := sampleBucket(t), samples.Unpack(t, name)
			for _, f := range files.File {
				if !f.FileInfo().IsDir() {
					b, err := fs.ReadFile(files, f.Name)
					check(t, err, bucket.WriteAll(t.Context(), f.Name, b, nil), bucket.WriteAll(t.Context(), "copy/"+f.Name, b, nil))
				}
			}
			serveSampleLake(t, build(t)).expectRecords(sampleRecords(t, dir))
			state, local := laketest.Rebuild(t, sampleRecords(t, dir)).State(), t.TempDir()
			shards, file := restored(t, sampleCopy, state)
			check(t, os.CopyFS(local, files))
			copies := []string{sampleCopy, filepath.Join(local, "history")}
			for _, lake := range copies {
				_, err := execute(t, "lake", "adopt", "--lake", lake, "--shards", file)
				check(t, err)
			}
			tradeAndExport(t, dir, shards, file)
			for _, lake := range copies {
				_, exportErr := execute(t, "--lake", lake, "--shards", file, "--once")
				_, err := execute(t, "lake", "verify", "--lake", lake, "--shards", file)
				check(t, exportErr, err)
			}
			for _, table := range tables.All {
				if there, err := bucket.Exists(t.Context(), "history/exchange/"+table.Name+"/metadata/version-hint.text"); !there {
					t.Errorf("the lake has not got the table %s: %v", table.Name, err)
				}
			}
		})
	}
}

// The first release had no lake. Its records go into one, and come back.
func TestLakeOfTheFirstReleasesRecords(t *testing.T) {
	long.Scenario(t)
	sampleBucket(t)
	dir := samples.Unpack(t, "715613b")
	shards, file := shardsWith(t, sampleRecords(t, dir))
	tradeAndExport(t, dir, shards, file)
}

// restored returns new shards with the lake's records, which must lead to want.
func restored(t *testing.T, lake string, want core.State) (shards *laketest.Shards, mapFile string) {
	shards, mapFile = shardsWith(t, nil)
	_, err := execute(t, "restore", "--from", lake, "--shards", mapFile)
	check(t, err)
	got, err := exchange.Rebuild(t.Context(), shards.Client, exchange.RebuildOptions{})
	check(t, err)
	if diff := got.State.Diff(want); diff != nil {
		t.Fatal(diff)
	}
	return shards, mapFile
}

func tradeAndExport(t *testing.T, dir string, shards *laketest.Shards, mapFile string) {
	set, err := order.LoadSet(filepath.Join(dir, "instruments.yaml"))
	check(t, err)
	x, err := exchange.Open(t.Context(), exchange.Config{Config: recorder.Config{Shards: shards.Map(), OutboxDir: filepath.Join(t.TempDir(), "outbox")}, Instruments: set})
	check(t, err)
	if journal, err := shards.Client.Journal(t.Context()); err != nil || !journal.IsOpen() || !journal.GetIdentity().GetAllNamed() {
		t.Errorf("the first start has not begun a named journal: %v, %v", journal, err)
	}
	res := x.Router().Submit(&core.NewOrder{
		Instrument: record.MustSymbol("IF2501"), Account: 7, Side: record.Buy, Offset: record.Open, Kind: record.Limit, TimeInForce: record.IOC, Price: 1010, Volume: 1,
	})
	state, _ := x.Router().State()
	if _, err := x.Close(); err != nil || res.Filled != 1 {
		t.Fatalf("%+v, %v", res, err)
	}
	var exported result
	out, err := execute(t, "--shards", mapFile, "--lake", sampleLake, "--once", "-o", "json")
	check(t, err, json.Unmarshal([]byte(out), &exported))
	if exported.Through != state.GlobalSeq {
		t.Errorf("exported through %d of %d", exported.Through, state.GlobalSeq)
	}
	restored(t, sampleLake, state)
}
