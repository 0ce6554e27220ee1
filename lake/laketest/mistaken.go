package laketest

import (
	"bytes"
	"io/fs"
	"math/rand/v2"
	"path"
	"strings"
	"testing"

	iceio "github.com/apache/iceberg-go/io"
)

// Mistaken returns the content of a sound file that could be put back in place of a lake's file by mistake. That is one of the
// same kind, and of the same table if it has another.
func Mistaken(t testing.TB, dice *rand.Rand, from iceio.IO, name string) []byte {
	t.Helper()
	read := func(name string) []byte {
		content, err := from.(iceio.ReadFileIO).ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		return content
	}
	isList := func(name string) bool { return strings.HasPrefix(path.Base(name), "snap-") }
	all := name[:strings.LastIndex(name, "/exchange/")] + "/exchange/"
	table, _, _ := strings.Cut(strings.TrimPrefix(name, all), "/")
	own := read(name)
	for _, dir := range []string{all + table, all} {
		var others [][]byte
		err := from.(iceio.ListableIO).WalkDir(dir, func(other string, _ fs.DirEntry, err error) error {
			isAlike := path.Ext(other) == path.Ext(name) && isList(other) == isList(name)
			if isAlike && !bytes.Equal(read(other), own) {
				others = append(others, read(other))
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		if len(others) > 0 {
			return others[dice.IntN(len(others))]
		}
	}
	t.Fatalf("no file is like %s", name)
	return nil
}
