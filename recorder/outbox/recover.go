package outbox

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/internal/fact"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/outbox/files"
)

// RecoveryReport says what Open found and did.
type RecoveryReport struct {
	Fresh bool // the outbox was created
	// BootChanged means that the machine or the volume may have gone down since the last Open, so that
	// the records were checked again.
	BootChanged bool
	// PublishedBefore is the counter as found in the control file. Published is its value after recovery, including
	// voids.
	PublishedBefore, Published uint64
	// CutRecords counts the records cut off the end after a machine crash: those that were published but are not intact
	// on disk, and the rest of their transactions.
	CutRecords uint64
	// VoidRecords counts the sequence numbers that are used elsewhere but lost here. They were filled with voids, or
	// skipped if no record waited to be read.
	VoidRecords uint64
}

// recovered is a consistent outbox on disk. Its segments have no gaps, and hold nothing beyond published. The last one
// has the slot for published+1, unless that slot would start a new segment.
type recovered struct {
	dir      string
	options  *Options
	control  *control
	segments []*segment
	cursors  []Cursor
	report   RecoveryReport
	witness  *witness // set by begin
}

func recoverDir(dir string, o *Options) (*recovered, error) {
	r := &recovered{dir: dir, options: o}
	err := r.openControl()
	if err == nil {
		err = r.recover()
	}
	if err != nil {
		if r.unmapAll(); r.witness != nil {
			r.witness.close(true)
		}
		return nil, r.advise(err)
	}
	return r, nil
}

// advise adds the remedy, and what it would lose, to an ErrDamaged.
func (r *recovered) advise(err error) error {
	if !errors.Is(err, ErrDamaged) {
		return err
	}
	lost := "everything that no shard has acknowledged"
	if len(r.cursors) > 0 {
		lost += fmt.Sprintf(", after record %d,", r.oldest())
	}
	return fmt.Errorf("%w; run 'countinghouse verify %s' to see what is still good; "+
		"to continue from the shards, move the directory away: %s is then lost (on Kubernetes, see \"Files in a pod\" in docs/repair/README.md)", err, r.dir, lost)
}

func (r *recovered) openControl() error {
	var err error
	r.control, err = openControl(r.dir, unix.PROT_READ|unix.PROT_WRITE)
	if errors.Is(err, ErrNotFound) {
		if err = r.create(); err == nil {
			r.control, err = openControl(r.dir, unix.PROT_READ|unix.PROT_WRITE)
		}
	}
	if err != nil {
		return err
	}
	h := &r.control.header
	if h.cluster != r.options.Cluster {
		return fmt.Errorf("outbox %s: %w: %q, this is %q", r.dir, ErrWrongCluster, h.cluster, r.options.Cluster)
	}
	return r.options.fit(h.segmentRecords)
}

func (r *recovered) create() error {
	if err := r.options.fit(0); err != nil {
		return err
	}
	numbers, err := listSegments(r.dir)
	if err != nil {
		return err
	}
	if len(numbers) > 0 {
		return fmt.Errorf("outbox: %s: %w: the file is missing, but there are %d segments",
			filepath.Join(r.dir, controlName), ErrDamaged, len(numbers))
	}
	cursors, err := ListCursors(r.dir)
	if err != nil {
		return err
	}
	if len(cursors) > 0 {
		return fmt.Errorf("outbox: %s: %w: the file is missing, but cursor %q exists",
			filepath.Join(r.dir, controlName), ErrDamaged, cursors[0].Name)
	}
	r.report.Fresh = true
	return createControl(r.dir, header{
		generation:     1, // odd generations are in copy A
		segmentRecords: uint64(r.options.SegmentRecords),
		base:           r.options.StartGlobalSeq,
		bootID:         r.options.BootID,
		cluster:        r.options.Cluster,
	})
}

// recover makes the directory consistent. If it is interrupted at any point, a second run gives the same result.
func (r *recovered) recover() error {
	lock, err := files.Lock(filepath.Join(r.dir, cursorLockName))
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := removeSpares(r.dir); err != nil {
		return err
	}
	for _, name := range r.options.TemporaryCursors {
		if err := files.Remove(cursorPath(r.dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("outbox: %w", err)
		}
	}
	if err := mergeShardCursors(r.dir); err != nil {
		return err
	}
	vouched := r.report.Fresh || !r.options.witnessed || r.control.hasStopped()
	sameBoot := r.control.header.bootID == r.options.BootID
	isWhole := vouched || r.control.reachesWitness() == fact.Yes
	r.report.BootChanged = !sameBoot || !isWhole
	r.report.PublishedBefore = r.control.published.Load()
	if r.cursors, err = ListCursors(r.dir); err != nil {
		return err
	}
	if err := r.mapSegments(); err != nil {
		return err
	}
	if !r.report.BootChanged && !vouched {
		r.report.BootChanged = r.hasUnwrittenPage()
	}
	if r.report.BootChanged {
		err = r.revalidate()
	} else {
		err = r.trust()
	}
	if err == nil {
		err = r.clearTail()
	}
	if err == nil {
		err = r.raise()
	}
	if err != nil {
		return err
	}
	r.report.Published = r.control.published.Load()
	return r.begin()
}

// begin counts this Open, and syncs the count before any record is written.
func (r *recovered) begin() error {
	for _, name := range r.options.Cursors {
		if err := ensureCursor(r.dir, name, &r.control.header); err != nil {
			return err
		}
	}
	if r.report.BootChanged && r.options.BootChanged != nil {
		if err := r.options.BootChanged(); err != nil {
			return err
		}
	}
	h := r.control.header
	earlier := witnessOf(r.control.data, &h)
	h.openCount++
	h.bootID = r.options.BootID
	if r.witness = newWitness(r.report.Published, r.options.witnessed); r.options.witnessed {
		if err := r.control.noteWitness(r.witness.id, h.openCount); err != nil {
			return err
		}
	}
	if err := r.control.writeHeader(h); err != nil {
		return err
	}
	dropWitness(earlier)
	if err := files.SyncDir(r.dir); err != nil {
		return fmt.Errorf("outbox %s: %w", r.dir, err)
	}
	return nil
}

// mapSegments maps the segments in ascending order, up to the first that is missing or damaged. Damage in segments that
// every cursor has passed is ignored, and those segments are dropped.
func (r *recovered) mapSegments() error {
	numbers, err := listSegments(r.dir)
	if err != nil {
		return err
	}
	needed := r.needed()
	for _, n := range numbers {
		if k := len(r.segments); k > 0 && n != r.segments[k-1].number+1 {
			if n > needed {
				return nil
			}
			r.unmapAll()
		}
		s, err := mapSegment(r.dir, &r.control.header, n, unix.PROT_READ|unix.PROT_WRITE, 0)
		switch {
		case err == nil:
			r.segments = append(r.segments, s)
		case !errors.Is(err, ErrDamaged):
			return err // a newer version or an I/O error: the file is not lost
		case n < needed:
			r.unmapAll()
		case r.report.BootChanged:
			return nil // revalidate ends here
		default:
			return r.withGood(err)
		}
	}
	return nil
}

// needed returns the number of the lowest segment that a reader still needs.
func (r *recovered) needed() uint64 {
	h := &r.control.header
	return h.number(max(slowest(r.cursors).GlobalSeq, h.base) + 1)
}

// withGood adds to err which records before the bad segment are good, and how many were published.
func (r *recovered) withGood(err error) error {
	h, published := &r.control.header, r.control.published.Load()
	good := "no record before it is kept"
	if n := len(r.segments); n > 0 {
		good = fmt.Sprintf("records %d to %d are good", h.first(r.segments[0].number), h.last(r.segments[n-1].number))
	}
	return fmt.Errorf("%w; %s, %d were published", err, good, published)
}

// trust recovers within the same boot. It accepts the published counter after checking its last record, and also
// publishes complete transactions beyond it. A writer that is killed between setting FlagLast and storing the counter
// leaves one. A damaged counter may also be too low, even below the first segment. In both cases the records are the
// writer's own.
func (r *recovered) trust() error {
	if err := r.checkPublished(); err != nil {
		return err
	}
	from := r.control.published.Load()
	if len(r.segments) > 0 {
		from = max(from, r.control.header.first(r.segments[0].number)-1)
	}
	whole, _, err := r.walk(from)
	if err != nil || whole == from {
		return err
	}
	return r.control.publish(whole)
}

// walk follows the intact records after g. It returns the end of the last complete transaction, and the last record.
// It fails at a later release's record, which must not be cut off like a torn one.
func (r *recovered) walk(g uint64) (whole, last uint64, err error) {
	h := &r.control.header
	whole = g
	for {
		s := r.segment(h.number(g + 1))
		if s == nil {
			return whole, g, nil
		}
		fault := s.checkSlot(h.slot(g+1), g+1)
		if errors.Is(fault, ErrVersion) {
			return 0, 0, fmt.Errorf("outbox: %s: %w", segmentPath(r.dir, s.number), fault)
		}
		if fault != nil {
			return whole, g, nil //nolint:nilerr // the intact records end here
		}
		g++
		if s.slots[h.slot(g)].Flags&record.FlagLast != 0 {
			whole = g
		}
	}
}

func (r *recovered) checkPublished() error {
	h, published := &r.control.header, r.control.published.Load()
	if published < h.base && len(r.segments) == 0 {
		return r.control.publish(h.base) // rebase was interrupted before its last step
	}
	if published < h.base {
		return fmt.Errorf("outbox: %s: %w: offset %d: published %d is below the base %d", r.control.path, ErrDamaged, publishedOffset, published, h.base)
	}
	if published == h.base {
		return nil
	}
	last := h.number(published)
	s := r.segment(last)
	if s == nil {
		if r.drained(published) {
			return nil // recycled, and nobody needs it
		}
		return r.withGood(fmt.Errorf("outbox: %s: %w: the file is missing, and %s at offset %d says that record %d was published",
			segmentPath(r.dir, last), ErrDamaged, r.control.path, publishedOffset, published))
	}
	if first := r.oldest() + 1; first <= published && r.segment(h.number(first)) == nil {
		return fmt.Errorf("outbox: %s: %w: the file is missing, and %s at offset %d or %d says that its reader is at %d",
			segmentPath(r.dir, h.number(first)), ErrDamaged, cursorPath(r.dir, slowest(r.cursors).Name), cursorA, cursorB, first-1)
	}
	if err := s.checkSlot(h.slot(published), published); err != nil {
		return fmt.Errorf("outbox: %s: offset %d: published %d does not fit %s: %w", r.control.path, publishedOffset, published, segmentPath(r.dir, last), err)
	}
	return nil
}

// revalidate recovers after a reboot. It follows the intact records from the oldest cursor, and cuts after the last
// complete transaction.
func (r *recovered) revalidate() error {
	h, before := &r.control.header, r.control.published.Load()
	g := r.oldest()
	if g < h.base {
		return fmt.Errorf("outbox: %s: %w: a cursor at %d is below the base %d", r.control.path, ErrDamaged, g, h.base)
	}
	whole, last, err := r.walk(g)
	if err != nil {
		return err
	}
	if err := r.voidLost(g); err != nil {
		return err
	}
	// A cursor also passes records that are not for its reader, so it does not prove that they are stored anywhere.
	for i, c := range r.cursors {
		if c.GlobalSeq > whole {
			if err := r.moveCursor(c.Name, whole); err != nil {
				return err
			}
			r.cursors[i].GlobalSeq, last = whole, max(last, c.GlobalSeq)
		}
	}
	r.report.CutRecords = max(before, last) - whole
	return r.control.publishSynced(whole)
}

// voidLost gives up the kept records up to the last one, at or before g, that is not intact. The kernel may have written
// a cursor back before the records that it has passed. What remains has no gaps, so it can be delivered again.
func (r *recovered) voidLost(g uint64) error {
	h := &r.control.header
	for i, s := range slices.Backward(r.segments) {
		for at := min(g, h.last(s.number)); at >= h.first(s.number); at-- {
			if s.checkWhole(h.slot(at), at) == nil && !Void(&s.slots[h.slot(at)]) {
				continue
			}
			for _, older := range r.segments[:i] {
				files.Unmap(older.data)
			}
			r.segments = r.segments[i:] // clearTail removes the others' files
			return r.writeVoids(h.first(s.number)-1, at)
		}
	}
	return nil
}

// oldest returns the position of the oldest cursor, or without cursors the position before the first segment.
func (r *recovered) oldest() uint64 {
	switch {
	case len(r.cursors) > 0:
		return slowest(r.cursors).GlobalSeq
	case len(r.segments) > 0:
		return r.control.header.first(r.segments[0].number) - 1
	}
	return r.control.header.base
}

// drained reports whether every cursor has reached published.
func (r *recovered) drained(published uint64) bool {
	return len(r.cursors) > 0 && r.oldest() >= published
}

func (r *recovered) segment(number uint64) *segment {
	if len(r.segments) == 0 || number < r.segments[0].number {
		return nil
	}
	if i := number - r.segments[0].number; i < uint64(len(r.segments)) {
		return r.segments[i]
	}
	return nil
}

// clearTail removes everything beyond published: whole files, and slots of the last segment. A later recovery could
// otherwise mistake it for records. It also removes the segments that were dropped.
func (r *recovered) clearTail() error {
	h, published := &r.control.header, r.control.published.Load()
	next := h.number(published + 1)
	numbers, err := listSegments(r.dir)
	if err != nil {
		return err
	}
	keep := h.slot(published+1) > 0 // the next slot's segment already holds records
	for _, n := range numbers {
		if r.segment(n) != nil && (n < next || n == next && keep) {
			continue
		}
		if err := files.Remove(segmentPath(r.dir, n)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("outbox: %w", err)
		}
		if r.segment(n) != nil { // for an older segment, forget would drop all later ones
			r.forget(n)
		}
	}
	if s := r.segment(next); s != nil {
		return s.clearFrom(r.dir, h.slot(published+1))
	}
	return r.dropDetached(next, keep)
}

// dropDetached rebases the outbox if the next segment to write was partly filled but is gone, or does not follow the
// remaining segments. That happens only after all records were read.
func (r *recovered) dropDetached(next uint64, begun bool) error {
	n := len(r.segments)
	if !begun && (n == 0 || r.segments[n-1].number == next-1) {
		return nil
	}
	return r.rebase(r.control.published.Load())
}

func (r *recovered) forget(number uint64) {
	for i, s := range r.segments {
		if s.number >= number {
			for _, gone := range r.segments[i:] {
				files.Unmap(gone.data)
			}
			r.segments = r.segments[:i]
			return
		}
	}
}

func (r *recovered) unmapAll() { r.forget(0) }
