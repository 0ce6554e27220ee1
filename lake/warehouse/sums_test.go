package warehouse

import (
	"bytes"
	"cmp"
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/apache/iceberg-go"
	"github.com/parquet-go/parquet-go"

	"github.com/countinghouse/countinghouse/internal/recovery/lakehead"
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
	l, f := open(t, t.TempDir()), File{Path: "file://" + path, Bytes: int64(len(content)), Rows: 1}
	must(t, os.WriteFile(path, content, 0o600), l.CheckFile(t.Context(), f))
	parsed, err := parquet.OpenFile(bytes.NewReader(content), f.Bytes)
	must(t, err)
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
