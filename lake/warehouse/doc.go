// Package warehouse keeps the lake's Iceberg tables: in a directory, in a bucket of
// S3-compatible storage, or wherever an Iceberg REST catalog puts them.
//
// Without an external catalog the lake is its own catalog. A table lies under
// LOCATION/exchange/NAME, in the layout of Iceberg's file system tables: version N of its
// metadata is metadata/vN.metadata.json. metadata/version-hint.text names an existing
// version, which may be older than the newest.
//
// # Why two writers cannot both commit
//
// Version N+1 is created only if no file of that name exists: by a hard link in a
// directory, by a conditional write in a bucket. Commits fail on storage that
// ignores the condition. The writer that loses loads the table again.
//
// Old versions are removed in ascending order. So a writer that was paused for hours, and
// then creates a version that was removed long ago, finds that the version before it is
// missing too, and does not report success.
package warehouse
