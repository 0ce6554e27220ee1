package importer

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"

	"github.com/countinghouse/countinghouse/internal/writer/tradefile"
)

// badRows saves the rows that are left out, as JSON Lines. The file appears with the first.
type badRows struct {
	dir   string // "" for the working directory
	count int64
	first tradefile.BadRow
	file  *os.File
	out   *bufio.Writer
}

func (b *badRows) add(r tradefile.BadRow) (err error) {
	if b.file == nil {
		b.file, err = os.CreateTemp(cmp.Or(b.dir, "."), "bad-rows-*.jsonl")
		if err != nil {
			return fmt.Errorf("save the bad rows: %w", err)
		}
		b.first, b.out = r, bufio.NewWriter(b.file)
	}
	b.count++
	return json.NewEncoder(b.out).Encode(r)
}

// path returns "" if there are no bad rows.
func (b *badRows) path() string {
	if b.file == nil {
		return ""
	}
	return b.file.Name()
}

func (b *badRows) save() error {
	if b.file == nil {
		return nil
	}
	return errors.Join(b.out.Flush(), b.file.Sync(), b.file.Close())
}

// discard follows a refusal, after which no row is left out.
func (b *badRows) discard() {
	if b.file != nil {
		b.file.Close()
		_ = os.Remove(b.file.Name()) // it does no harm
	}
}
