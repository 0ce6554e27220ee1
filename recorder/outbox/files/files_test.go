package files

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/countinghouse/countinghouse/internal/system/kernel"
)

// Mappings follow the machine's page size, and the files' format does not.
func TestLargePages(t *testing.T) {
	if kernel.Page != os.Getpagesize() {
		t.Errorf("a page has %d bytes, not %d", os.Getpagesize(), kernel.Page)
	}
	defer func(size int) { kernel.Page = size }(kernel.Page)
	kernel.Page = 64 << 10
	data := make([]byte, 3*kernel.Page)
	if got := Pages(data, 64<<10+2*PageBytes, uint64(len(data))); &got[0] != &data[64<<10] {
		t.Errorf("the pages begin at %d", len(data)-len(got))
	}
	path := filepath.Join(t.TempDir(), "cursor")
	if err := WriteWhole(path, make([]byte, 4096)); err != nil {
		t.Fatal(err)
	}
	if page, err := ReadPage(path); len(page) != 4096 {
		t.Errorf("%d bytes, %v", len(page), err)
	}
}
