package importer

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"

	"github.com/countinghouse/countinghouse/up/tradefile"
)

// badRows saves the rows that are left out, as JSON Lines. The file appears with the first.
type badRows struct {
	dir   string // "" for the working directory
	path  string // "" until there is a bad row
	count int64
	file  *os.File
}

func (b *badRows) add(r tradefile.BadRow) (err error) {
	if b.file == nil {
		b.file, err = os.CreateTemp(cmp.Or(b.dir, "."), "bad-rows-*.jsonl")
		if err != nil {
			return fmt.Errorf("save the bad rows: %w", err)
		}
		b.path = b.file.Name()
	}
	b.count++
	return json.NewEncoder(b.file).Encode(r)
}

func (b *badRows) save() error {
	if b.file == nil {
		return nil
	}
	return errors.Join(b.file.Sync(), b.file.Close())
}

// discard follows a refusal, after which no row is left out.
func (b *badRows) discard() {
	if b.file != nil {
		b.file.Close()
		_ = os.Remove(b.path) // it does no harm
	}
}
