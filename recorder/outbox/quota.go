package outbox

// Fits reports whether the quota has room for n more records, even if their segments are not ready yet. Like Reserve, it
// is for the goroutine that publishes, and never blocks.
func (w *Writer) Fits(n int) bool {
	k, need := w.preallocator, w.globalSeq+uint64(n)
	if need <= w.room || need <= max(k.quotaEnd.Load(), k.room.Load()) {
		return true
	}
	w.refusedQuota.Add(1)
	k.refusedEnd.Store(need)
	k.wake()
	return false
}

// Spare returns how many records a caller may keep free for good: half of the quota, or less of a tiny one. A drained
// outbox fits them, and a segment more.
func (w *Writer) Spare() int {
	quota := w.options.quotaSegments()
	return min(quota/2, quota-w.options.keepSegments()-2) * w.options.SegmentRecords
}

// measureQuota updates quotaEnd. While the disk gives no segments, only the prepared ones count.
func (k *preallocator) measureQuota() {
	cursors, err := ListCursors(k.dir)
	if err != nil || k.prepareErr != nil {
		k.quotaEnd.Store(0)
		return
	}
	published := k.public.Load()
	k.quotaEnd.Store(published + k.free(slowest(cursors), published))
}

// isCramped reports whether the last request that Fits has refused would still be refused.
func (k *preallocator) isCramped() bool { return k.refusedEnd.Load() > k.quotaEnd.Load() }
