package subscriber

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
	"github.com/countinghouse/countinghouse/recorder/outbox/files"
)

// epochFile is the directory of an outbox, and implements journal.Epochs. The file "epoch" there has the number in
// decimal. It is not synced, because the exchange has a higher incarnation after a crash of its machine.
type epochFile string

func (dir epochFile) path() string { return filepath.Join(string(dir), "epoch") }

// Last returns 0 without a readable file.
func (dir epochFile) Last() uint64 {
	text, _ := os.ReadFile(dir.path())
	epoch, _ := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64)
	return epoch
}

func (dir epochFile) Store(epoch uint64) error {
	return files.WithRoom(string(dir), func() error { return atomicfile.WriteUnsynced(dir.path(), fmt.Appendln(nil, epoch), 0o640) })
}
