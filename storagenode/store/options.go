package store

import "time"

// Options configure a Shard. A zero field takes its default. Sizes count records unpacked, so a memtable of packed
// batches takes less memory than its size.
type Options struct {
	// MemtableBytesMax is the size in bytes at which an instrument's memtable is
	// flushed; default 64 MiB.
	MemtableBytesMax int64
	// MemtableTotalBytesMax is the total size in bytes of all memtables at which the
	// largest is flushed; default 256 MiB. At twice this size, Append waits.
	MemtableTotalBytesMax int64
	// TableBytesMax limits the records, in bytes, that a compaction puts into one
	// table; default 64 MiB. Larger tables would not make reads faster, but each record
	// would be rewritten once more. An instrument with thousands of tables gets larger
	// ones.
	TableBytesMax int64
	// IndexSpillBytes is the size in bytes at which the part of the index that is in memory becomes a file; default 16 MiB.
	IndexSpillBytes int64
	// OpenTablesMax limits the tables that are mapped into memory; default 4096. Tables
	// that are being read stay mapped even above it.
	OpenTablesMax int
	// FullDiskRetry is the pause between attempts to write to a full disk; default 1 s.
	FullDiskRetry time.Duration
	// Disk reports the space on the shard's disk; by default it is unknown. The shard uses it to keep room for flushing
	// its memtables, because a trim frees space only after they are flushed.
	Disk Disk
	// OnFatal is called once, on its own goroutine, with the first fatal error. The
	// shard then takes no more writes, but still serves reads. The process should exit:
	// the shard cannot make its memtables durable any more.
	OnFatal func(error)
	// Peers returns the shard's other members. If it is set, a read that meets a damaged table waits for its repair.
	Peers func() []Peer
	// OnRepaired is called after a damaged file was replaced or deleted. name is relative to the shard's directory.
	OnRepaired func(name string)
	// OnIndexDiscarded is called when the index is found damaged, and is built again. It must not call the shard.
	OnIndexDiscarded func(damage error)
}

// Disk reports the space on a disk. Every Append asks, so the methods must be cheap.
type Disk interface {
	// FreeBytes returns the free space, or 0 if it is unknown.
	FreeBytes() uint64
	// Full reports whether the free space is below the reserve.
	Full() bool
}

type unknownDisk struct{}

func (unknownDisk) FreeBytes() uint64 { return 0 }
func (unknownDisk) Full() bool        { return false }

const (
	defaultMemtableBytesMax      = 64 << 20
	defaultMemtableTotalBytesMax = 256 << 20
	defaultTableBytesMax         = 64 << 20
	defaultIndexSpillBytes       = 16 << 20
	defaultOpenTablesMax         = 4096
	defaultFullDiskRetry         = time.Second
)

// MemtablesMax returns the size in bytes at which a shard's memtables take no further
// batch. The last batch may exceed it.
func (o Options) MemtablesMax() int64 {
	o = o.withDefaults()
	return o.memtablesMax()
}

// memtablesMax is MemtablesMax for options with their defaults filled in. Every Append
// calls it.
func (o *Options) memtablesMax() int64 { return 2 * o.MemtableTotalBytesMax }

// flushAtBytes returns the total size of the memtables at which the largest is flushed. It is at most half of the free
// space, so that the memtables still fit when the disk is full.
func (o *Options) flushAtBytes() int64 {
	if half := o.Disk.FreeBytes() / 2; half > 0 {
		return min(o.MemtableTotalBytesMax, int64(half))
	}
	return o.MemtableTotalBytesMax
}

func (o Options) withDefaults() Options {
	if o.MemtableBytesMax <= 0 {
		o.MemtableBytesMax = defaultMemtableBytesMax
	}
	if o.MemtableTotalBytesMax <= 0 {
		o.MemtableTotalBytesMax = defaultMemtableTotalBytesMax
	}
	if o.TableBytesMax <= 0 {
		o.TableBytesMax = defaultTableBytesMax
	}
	if o.IndexSpillBytes <= 0 {
		o.IndexSpillBytes = defaultIndexSpillBytes
	}
	if o.OnIndexDiscarded == nil {
		o.OnIndexDiscarded = func(error) {}
	}
	if o.OpenTablesMax <= 0 {
		o.OpenTablesMax = defaultOpenTablesMax
	}
	if o.FullDiskRetry <= 0 {
		o.FullDiskRetry = defaultFullDiskRetry
	}
	if o.Disk == nil {
		o.Disk = unknownDisk{}
	}
	if o.OnRepaired == nil {
		o.OnRepaired = func(string) {}
	}
	if o.OnFatal == nil {
		o.OnFatal = func(error) {}
	}
	return o
}
