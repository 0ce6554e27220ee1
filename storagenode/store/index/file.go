package index

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/internal/mapped"
)

// listedRun is what the manifest says of a run's file. The file has the pages, and then the summary: head, fences, zones
// and spans, as encoding/binary writes them.
type listedRun struct {
	Name                        string
	Pages, Fences, Zones, Spans int64
	Checksum                    uint32 // CRC32C of the summary
}

// writebackBytes keeps the dirty pages of a run few, so that the log's syncs do not wait for them.
const writebackBytes = 1 << 20

// writeRun merges runs into a new, synced file. It calls wrote after each piece, and stops if that fails.
func writeRun(fs vfs.FS, dir, name string, runs []*Run, streams Streams, wrote func(bytes int) error) (listedRun, error) {
	file, err := fs.Create(fs.PathJoin(dir, name), vfs.WriteCategoryUnspecified)
	if err != nil {
		return listedRun{}, err
	}
	file = vfs.NewSyncingFile(file, vfs.SyncingFileOptions{BytesPerSync: writebackBytes, NoSyncOnClose: true})
	listed := listedRun{Name: name}
	r, err := merge(runs, streams, func(pages []byte) error {
		listed.Pages += int64(len(pages) / pageSize)
		if _, err := file.Write(pages); err != nil {
			return err
		}
		return wrote(len(pages))
	})
	if err == nil {
		err = writeSummary(file, r, &listed)
	}
	return listed, errors.Join(err, file.Close())
}

func (r *Run) summary() []any { return []any{&r.head, r.fences, r.zones, r.spans} }

func writeSummary(file vfs.File, r *Run, listed *listedRun) (err error) {
	var summary []byte
	for _, part := range r.summary() {
		if summary, err = binary.Append(summary, le, part); err != nil {
			return err
		}
	}
	listed.Fences, listed.Zones, listed.Spans = int64(len(r.fences)), int64(len(r.zones)), int64(len(r.spans))
	listed.Checksum = crc32.Checksum(summary, record.Castagnoli)
	if _, err := file.Write(summary); err != nil {
		return err
	}
	return file.Sync()
}

// openRun verifies a file's summary. Each page is verified when it is read.
func openRun(fs vfs.FS, dir string, listed listedRun) (*Run, error) {
	file, err := fs.Open(fs.PathJoin(dir, listed.Name))
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }() // it is only read
	r := &Run{listed: listed, fences: make([]position, listed.Fences), zones: make([]zone, listed.Zones), spans: make([]span, listed.Spans)}
	if err := r.readSummary(file); err != nil {
		return nil, fmt.Errorf("%w: the summary of %s: %w", ErrDamaged, listed.Name, err)
	}
	size := int(listed.Pages * pageSize)
	if size == 0 {
		return r, nil
	}
	if file.Fd() == vfs.InvalidFd {
		r.pages = make([]byte, size)
		_, err = file.ReadAt(r.pages, 0)
		return r, err
	}
	if r.pages, err = unix.Mmap(int(file.Fd()), 0, size, unix.PROT_READ, unix.MAP_SHARED); err != nil {
		return nil, fmt.Errorf("%s: mmap: %w", listed.Name, err)
	}
	r.isMapped = true
	mapped.Advise(r.pages, unix.MADV_RANDOM) // or each page that a search needs would bring megabytes with it
	return r, nil
}

func (r *Run) readSummary(file vfs.File) error {
	size := 0
	for _, part := range r.summary() {
		size += binary.Size(part)
	}
	summary := make([]byte, size)
	if _, err := io.ReadFull(io.NewSectionReader(file, r.listed.Pages*pageSize, int64(size)), summary); err != nil {
		return err
	}
	if crc32.Checksum(summary, record.Castagnoli) != r.listed.Checksum {
		return errors.New("wrong checksum")
	}
	from := bytes.NewReader(summary)
	for _, part := range r.summary() {
		if err := binary.Read(from, le, part); err != nil {
			return err
		}
	}
	r.layout = r.chooseLayout()
	return nil
}

func (r *Run) unmap() {
	if r.isMapped {
		_ = unix.Munmap(r.pages) // a read-only mapping; nothing can be lost
	}
}

// aheadPages is how much of a file a merge asks the kernel for at a time.
const aheadPages = 512

// readAhead asks for the pages that follow one, if it is the first or the last request is half used.
func (r *Run) readAhead(page int64, isFirst bool) {
	isDue := isFirst || page%(aheadPages/2) == 0
	if r.isMapped && isDue {
		mapped.Advise(r.pages[page*pageSize:min(r.size(), (page+aheadPages)*pageSize)], unix.MADV_WILLNEED)
	}
}
