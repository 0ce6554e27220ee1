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
//
// A version that the hint names, and that does not exist, was lost. The table then cannot be loaded until a Repair.
//
// # Why a copy never touches its original
//
// Iceberg names files by absolute locations. A table whose metadata names another location is
// loaded through a Survey, with a file system that maps every name into the copy and cannot
// write. An adopted table has new metadata, which names no file of the original.
//
// # Why an adoption can be stopped at any instant
//
// It first marks the table that is committed last, and replaces that table last. In between
// the lake counts as a copy, and both the old and the new version of each table have all
// rows up to the marked number. An adoption removes no data file.
package warehouse
