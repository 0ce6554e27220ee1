// Package lake measures the export from the shards to the lake, and queries over the lake. README.md lists its
// requirements.
package lake
