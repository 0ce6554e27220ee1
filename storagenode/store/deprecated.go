package store

import (
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

// InstrumentsMax has moved.
//
// Deprecated: Use [sharddir.InstrumentsMax].
const InstrumentsMax = sharddir.InstrumentsMax

// ListingName has moved.
//
// Deprecated: Use [sharddir.ListingName].
const ListingName = sharddir.ListingName

// ErrCorrupt has moved.
//
// Deprecated: Use [record.ErrCorrupt].
var ErrCorrupt = record.ErrCorrupt

// Finding has moved.
//
// Deprecated: Use [sharddir.Finding].
type Finding = sharddir.Finding

// ListedFile has moved.
//
// Deprecated: Use [sharddir.ListedFile].
type ListedFile = sharddir.ListedFile

// Listing has moved.
//
// Deprecated: Use [sharddir.Listing].
type Listing = sharddir.Listing

// Summary has moved.
//
// Deprecated: Use [sharddir.Summary].
type Summary = sharddir.Summary

// ReadListing has moved.
//
// Deprecated: Use [sharddir.ReadListing].
func ReadListing(fs vfs.FS, dir string) (sharddir.Listing, error) {
	return sharddir.ReadListing(fs, dir)
}

// Used has moved.
//
// Deprecated: Use [sharddir.Used].
func Used(fs vfs.FS, dir string) (bool, error) { return sharddir.Used(fs, dir) }

// Verify has moved.
//
// Deprecated: Use [sharddir.Verify].
func Verify(fs vfs.FS, dir string, report func(sharddir.Finding)) (sharddir.Summary, error) {
	return sharddir.Verify(fs, dir, report)
}

// VerifyDir has moved.
//
// Deprecated: Use [sharddir.VerifyDir].
func VerifyDir(fs vfs.FS, dir string) (sharddir.Listing, error) { return sharddir.VerifyDir(fs, dir) }

// VerifyRest has moved.
//
// Deprecated: Use [sharddir.VerifyRest].
func VerifyRest(fs vfs.FS, dir string, known func(sharddir.ListedFile) bool) (sharddir.Listing, error) {
	return sharddir.VerifyRest(fs, dir, known)
}
