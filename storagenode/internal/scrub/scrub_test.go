package scrub

import (
	"bytes"
	"errors"
	"hash/crc32"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/directio"
)

func TestFileReadsEveryLength(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	for _, n := range []int{1, directio.Align, directio.BulkBytes, 2*directio.BulkBytes + 7} {
		b := bytes.Repeat([]byte{7}, n)
		crc := crc32.Checksum(b, record.Castagnoli)
		for _, want := range []error{nil, record.ErrCorrupt} {
			os.WriteFile(path, b, 0o644)
			if err := File(vfs.Default, path, int64(n), crc, Unpaced); !errors.Is(err, want) {
				t.Errorf("%d bytes: %v, want %v", n, err, want)
			}
			b[n-1]++
		}
	}
}

func TestPaceBoundsDutyAndDelay(t *testing.T) {
	for name, c := range map[string]struct {
		store, diskRate int64
		duty            float64
		within          time.Duration
	}{
		"small, fast disk": {64 << 20, 1 << 30, 0.011, time.Minute},
		"small, slow disk": {32 << 20, 125 << 20, 0.02, time.Minute},
		"middling":         {100 << 30, 500 << 20, 0.011, 24 * time.Hour},
		"large":            {1 << 40, 1 << 30, 0.03, 24 * time.Hour},
	} {
		synctest.Test(t, func(t *testing.T) {
			const reads = 256
			work := time.Duration(directio.BulkBytes * int64(time.Second) / c.diskRate)
			began, pace := time.Now(), Pace(t.Context(), c.store)
			for range reads {
				time.Sleep(work) // virtual
				pace(directio.BulkBytes)
			}
			took := time.Since(began)
			pass := took * time.Duration(c.store/reads/directio.BulkBytes)
			if duty, delay := float64(reads*work)/float64(took), pass+Rest(20*time.Second, pass); duty > c.duty || delay > c.within {
				t.Errorf("%s: duty %.3f, damage is found within %s", name, duty, delay)
			}
		})
	}
}
