package outbox

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/countinghouse/countinghouse/internal/system/kernel"
)

// ErrOptions means that Options cannot be used; the error names the field.
// Nothing was created or changed.
var ErrOptions = errors.New("outbox options")

// AheadMin is the lowest default of Options.AheadSegments, and the number of segments that Open waits for. AheadMax is
// the highest allowed value.
const (
	AheadMin = 2
	AheadMax = 64
)

// Options configure a Writer. The zero value of a field means its default.
type Options struct {
	// Cluster names the exchange that the outbox belongs to, up to 64 bytes.
	// Required; an outbox of another cluster is refused with ErrWrongCluster.
	Cluster string
	// SegmentRecords is the capacity of one segment file, a multiple of 32.
	// Default 65536 (8.5 MiB). It is fixed when the outbox is created.
	SegmentRecords int
	// QuotaBytes bounds the segment files together; at least AheadSegments+2
	// of them must fit. Default 1 GiB, about 7.6 million records.
	QuotaBytes int64
	// AheadSegments is the number of zeroed segments kept ready after the one being written, from 1 to AheadMax. It
	// sets how far the writer gets while the file system stalls. They count towards the quota, which can still be used
	// in full. Default: a quarter of the quota, but at least AheadMin and at most AheadMax.
	AheadSegments int
	// Lean starts with AheadMin of them, and adds the rest as the first segments fill. Use Writer.AwaitRoom with it.
	Lean bool
	// Keep retains segments that every cursor has passed, up to a quarter of the quota, for Reader.Rewind. They are
	// recycled before the quota would block the writer, except for Checkpoint.
	Keep bool
	// Checkpoint, if set, returns the record after which a start replays; any goroutine may call it. If Keep
	// retains all later records, they stay even if the quota blocks the writer.
	Checkpoint func() uint64
	// StartGlobalSeq is the lowest value that Published may have after Open: the highest global sequence number that
	// the shards are known to hold. A fresh outbox that replaces a lost one continues from there.
	StartGlobalSeq uint64
	// Cursors lists cursors to create if they are missing, positioned before the oldest record kept. So nothing is
	// recycled before their readers have started.
	Cursors []string
	// TemporaryCursors lists cursors that do not outlive the writer's process. Open removes them first.
	TemporaryCursors []string
	// BootID identifies the current boot of the machine. If it differs from that of the last Open, the machine went
	// down in between. A caller that sets it vouches that an equal id means that nothing was lost. Default: the kernel's
	// boot id, and then Open also needs evidence that the volume has lost nothing.
	BootID string
	// BootChanged, if set, is called if the outbox may have lost records since the last Open, before Open forgets that.
	// So the caller can persist that fact first. If it returns an error, Open fails.
	BootChanged func() error

	witnessed bool // BootID is the kernel's
	staged    bool // see stage; tests set it on any file system
}

func (o *Options) complete() error {
	if o.Cluster == "" || len(o.Cluster) > clusterBytes {
		return fmt.Errorf("%w: Cluster: %q: use 1 to %d bytes", ErrOptions, o.Cluster, clusterBytes)
	}
	if o.QuotaBytes == 0 {
		o.QuotaBytes = 1 << 30
	}
	if o.AheadSegments < 0 || o.AheadSegments > AheadMax {
		return fmt.Errorf("%w: AheadSegments: %d: use 1 to %d", ErrOptions, o.AheadSegments, AheadMax)
	}
	for _, name := range o.Cursors {
		if err := checkCursorName(name); err != nil {
			return fmt.Errorf("%w: Cursors: %w", ErrOptions, err)
		}
	}
	if o.BootID != "" {
		return nil
	}
	var err error
	o.BootID, err = kernel.BootID()
	o.witnessed = true
	return err
}

// CheckFresh returns an error if dir has no outbox yet and these options cannot create one.
func (o Options) CheckFresh(dir string) error {
	if _, err := os.Stat(filepath.Join(dir, controlName)); !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return o.fit(0)
}

// fit fills in and checks the options that depend on the segment size. existing is the size of an existing outbox's
// segments, or 0.
func (o *Options) fit(existing uint64) error {
	if o.SegmentRecords == 0 {
		o.SegmentRecords = 65536
		if existing != 0 {
			o.SegmentRecords = int(existing)
		}
	}
	if o.SegmentRecords < 0 {
		return fmt.Errorf("%w: SegmentRecords: %d is negative", ErrOptions, o.SegmentRecords)
	}
	if err := checkSegmentRecords(uint64(o.SegmentRecords)); err != nil {
		return fmt.Errorf("%w: SegmentRecords: %w", ErrOptions, err)
	}
	if existing != 0 && uint64(o.SegmentRecords) != existing {
		return fmt.Errorf("%w: SegmentRecords: %d, but the outbox was created with %d; leave it unset or use that", ErrOptions, o.SegmentRecords, existing)
	}
	if o.AheadSegments == 0 {
		o.AheadSegments = min(max(AheadMin, o.quotaSegments()/4), AheadMax)
	}
	if least := int64(o.AheadSegments+2) * o.segmentBytes(); o.QuotaBytes < least {
		return fmt.Errorf("%w: QuotaBytes: %d, but %d segments of %d bytes must fit: use at least %d", ErrOptions,
			o.QuotaBytes, o.AheadSegments+2, o.segmentBytes(), least)
	}
	return nil
}

// reserveBytes returns the size of the file files.ReserveName. A tiny outbox has none.
func (o *Options) reserveBytes() int64 {
	const least, most = 1 << 20, 8 << 20
	return min(o.QuotaBytes/2/least*least, most)
}

func (o *Options) segmentBytes() int64 { return segmentBytes(uint64(o.SegmentRecords)) }

// keepSegments returns the number of passed segments to retain.
func (o *Options) keepSegments() int {
	if !o.Keep {
		return 0
	}
	return o.quotaSegments() / 4
}

func (o *Options) quotaSegments() int { return int(o.QuotaBytes / o.segmentBytes()) }
