package warehouse

import (
	"bytes"
	"cmp"
	"errors"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/apache/iceberg-go"
	"github.com/parquet-go/parquet-go"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/recorder/lakehead"
)

func TestEveryByteOfTheMetadataIsChecked(t *testing.T) {
	l := open(t, t.TempDir())
	trades := appendTrade(t, l, 1)
	index, err := new(Lister).Index(t.Context(), trades)
	must(t, err)
	dice := rand.New(rand.NewPCG(1, 1))
	for _, name := range []string{index.Manifests[0].Path, trades.CurrentSnapshot().ManifestList, trades.MetadataLocation()} {
		content, err := l.Get(t.Context(), name)
		must(t, err)
		check, first := func(b []byte) error { return checkAvro(name, b) }, 0
		if !hasSum(name) { // a flip in the checksum's own field leaves the others as they were
			check, first = lakehead.CheckSeal, bytes.IndexByte(content, ',')+1
		}
		must(t, check(content))
		for at := first; at < len(content); at++ {
			bit := byte(1) << dice.IntN(8)
			content[at] ^= bit
			if check(content) == nil {
				t.Fatalf("%s passes with a flip in byte %d", name, at)
			}
			content[at] ^= bit
		}
	}
}

func TestAManifestListMayBeWrittenAnewButNotCut(t *testing.T) {
	l := open(t, t.TempDir())
	s := appendTrade(t, l, 1).CurrentSnapshot()
	path, _ := LocalPath(s.ManifestList)
	own, err := os.ReadFile(path)
	must(t, err)
	manifests, err := manifestsOf(s, l.open(t.Context()))
	must(t, err)
	var other bytes.Buffer
	must(t, iceberg.WriteManifestList(2, &other, s.SnapshotID, nil, &s.SequenceNumber, 0, manifests))
	for _, content := range [][]byte{own, other.Bytes()} {
		headerEnd := bytes.Index(content, content[len(content)-markerBytes:]) + markerBytes
		for _, size := range []int{len(content), len(content) - 1, headerEnd + 1, headerEnd, headerEnd - 1, headerEnd - markerBytes, 0} {
			must(t, os.WriteFile(path, content[:size], 0o600))
			_, err := manifestsOf(s, l.open(t.Context()))
			isNamed := isTear(err) && strings.Contains(err.Error(), path)
			if isCut := size < len(content); isNamed != isCut || !isCut && err != nil {
				t.Errorf("with %d of %d bytes: %v", size, len(content), err)
			}
		}
	}
}

func TestThePagesOfAnotherEnginesFileAreChecked(t *testing.T) {
	content, path := tradeFile(t), t.TempDir()+"/00000-0-compacted.parquet"
	l, f := open(t, t.TempDir()), File{Path: "file://" + path, Bytes: int64(len(content)), Rows: 1, Last: math.MaxUint64}
	must(t, os.WriteFile(path, content, 0o600), l.CheckFile(t.Context(), f))
	parsed, err := parquet.OpenFile(bytes.NewReader(content), f.Bytes)
	must(t, err)
	elsewhere := f
	elsewhere.First, elsewhere.Last = 1000, 1000
	if err := l.CheckFile(t.Context(), elsewhere); !errors.As(err, new(Damage)) {
		t.Errorf("in place of a file of the same size with other records: %v", err)
	}
	places := []int64{f.Bytes - 1}
	for _, column := range parsed.Metadata().RowGroups[0].Columns {
		chunk := column.MetaData
		places = append(places, cmp.Or(chunk.DictionaryPageOffset, chunk.DataPageOffset)+chunk.TotalCompressedSize-1)
	}
	for _, at := range places {
		damaged := slices.Clone(content)
		damaged[at] ^= 4
		must(t, os.WriteFile(path, damaged, 0o600))
		if err := l.CheckFile(t.Context(), f); !errors.As(err, new(Damage)) {
			t.Errorf("with a flip in byte %d: %v", at, err)
		}
	}
}

// unsum makes a file look as if v0.8 or another engine had written it.
func unsum(content []byte) []byte {
	if _, fields, isVersion := bytes.Cut(content, []byte(`.metadata.json",`)); isVersion && lakehead.IsSealed(content) {
		return append([]byte("{"), fields...)
	}
	return bytes.ReplaceAll(content, content[len(content)-markerBytes:], []byte("any other marker"))
}

func TestAFileWithoutAChecksumIsNotTakenForAnother(t *testing.T) {
	l := open(t, t.TempDir())
	first := appendTrade(t, l, 1)
	second := appendTrade(t, l, 2)
	manifests, err := manifestsOf(second.CurrentSnapshot(), l.open(t.Context()))
	must(t, err)
	terms, err := l.Make(t.Context(), tables.TermsTable, 2)
	must(t, err)
	for _, c := range []struct{ name, other string }{
		{manifests[0].FilePath(), manifests[1].FilePath()},
		{second.CurrentSnapshot().ManifestList, first.CurrentSnapshot().ManifestList},
		{second.MetadataLocation(), first.MetadataLocation()},
		{second.MetadataLocation(), metadataDir(first.Location()) + "v1.metadata.json"},
		{second.MetadataLocation(), terms.MetadataLocation()},
	} {
		own, ownErr := l.Get(t.Context(), c.name)
		other, err := l.Get(t.Context(), c.other)
		must(t, ownErr, err, l.open(t.Context()).WriteFile(c.name, unsum(other)))
		if _, err := l.Files(t.Context(), tables.Trades); !isTear(err) || !strings.Contains(err.Error(), c.name) {
			t.Errorf("with %s in place of %s: %v", c.other, c.name, err)
		}
		must(t, l.open(t.Context()).WriteFile(c.name, unsum(own)))
		_, err = l.Files(t.Context(), tables.Trades)
		must(t, err, l.open(t.Context()).WriteFile(c.name, own))
	}
}
