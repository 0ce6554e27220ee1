package sstable

import (
	"errors"
	"path/filepath"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
)

// Wherever a reader begins and ends, it requests each block before it needs it, none
// after the end, and at most a window ahead.
func TestAheadLeavesNoBlockOut(t *testing.T) {
	for first := range 3 * aheadBlocks {
		for end := first + 1; end < first+4*aheadBlocks; end++ {
			asked := first
			for i := first; i < end; i++ {
				from, to := ahead(i, end, i == first)
				if from < to && (from > asked || to > end) {
					t.Fatalf("blocks %d to %d: at %d it asks for %d to %d after %d", first, end, i, from, to, asked)
				}
				if from < to {
					asked = max(asked, to)
				}
				if i >= asked || asked > i+aheadBlocks {
					t.Fatalf("blocks %d to %d: at %d what is before %d was asked for", first, end, i, asked)
				}
			}
		}
	}
}

// Whatever from and to are, Read returns the records that were written, up to to or the
// end of the block.
func TestReadIsWhatWasWritten(t *testing.T) {
	long.Scenario(t)
	rs := flow(1, 200*BlockRecords+5)
	last := uint64(len(rs))
	eachFS(t, func(t *testing.T, fs vfs.FS, dir string) {
		write(t, fs, dir, "a.sst", rs)
		for _, first := range []uint64{1, 2, 32, 33, 500, 512, 513, 70 * BlockRecords, last - 4, last} {
			for _, to := range []uint64{first, first + 1, first + 31, first + 3000, last, last + 1000} {
				table, buf := open(t, fs, fs.PathJoin(dir, "a.sst")), new(Buffer)
				for next := first; next <= min(to, last); {
					got, err := table.Read(next, to, buf)
					end := min(to, last, (next-1)/BlockRecords*BlockRecords+BlockRecords)
					if err != nil || !slices.Equal(got, rs[next-1:end]) {
						t.Fatalf("%d to %d: %d records from seq %d, %v", first, to, len(got), next, err)
					}
					next += uint64(len(got))
				}
			}
		}
	})
}

// Damage in a block that was read ahead is reported for that block.
func TestDamageAheadIsNoticedAtItsBlock(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "a.sst")
	write(t, vfs.Default, dir, "a.sst", flow(1, 40*BlockRecords))
	b := readFile(t, vfs.Default, path)
	b[open(t, vfs.Default, path).blockOffset(20)+777] ^= 1
	writeFile(t, vfs.Default, path, b)
	table, buf := open(t, vfs.Default, path), new(Buffer)
	for i := range table.Blocks() {
		rs, err := table.Read(table.BlockFirstSeq(i), table.Info().LastSeq, buf)
		var c *CorruptError
		switch {
		case i != 20 && (err != nil || len(rs) != BlockRecords):
			t.Errorf("block %d: %d records, %v", i, len(rs), err)
		case i == 20 && (!errors.As(err, &c) || c.Block != 20 || !errors.Is(err, record.ErrCorrupt) || rs != nil):
			t.Errorf("block %d: %d records, %v", i, len(rs), err)
		}
	}
}

// Records that can not be packed are stored too.
func TestWhatCanNotBePackedIsStored(t *testing.T) {
	eachFS(t, func(t *testing.T, fs vfs.FS, dir string) {
		rs := flow(1, 1000)
		rs[40].Bytes()[7], rs[999].Bytes()[6] = 1, 1 // in a full page, and in the last one
		write(t, fs, dir, "a.sst", rs)
		table := open(t, fs, fs.PathJoin(dir, "a.sst"))
		checkLookups(t, table, rs)
		if !slices.Equal(readAll(t, table), rs) {
			t.Error("read back something else")
		}
	})
}
