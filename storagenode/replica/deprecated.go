package replica

import (
	"context"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/statemachine"
	"github.com/countinghouse/countinghouse/storagenode/transport"
	"github.com/countinghouse/countinghouse/storagenode/verify"
)

// FormatVersion has moved.
//
// Deprecated: Use [datadir.FormatVersion].
const FormatVersion = datadir.FormatVersion

// MetadataCluster has moved.
//
// Deprecated: Use [transport.MetadataCluster].
const MetadataCluster = transport.MetadataCluster

// MetadataGeneration has a new name.
//
// Deprecated: Use [transport.MetadataTimeline].
const MetadataGeneration = transport.MetadataTimeline

// MetadataShard has moved.
//
// Deprecated: Use [transport.MetadataShard].
const MetadataShard = transport.MetadataShard

// RecoveryVersion has moved.
//
// Deprecated: Use [datadir.RecoveryVersion].
const RecoveryVersion = datadir.RecoveryVersion

// ErrFormat has a new name.
//
// Deprecated: Use [record.ErrVersion].
var ErrFormat = record.ErrVersion

// ErrIdentity has moved.
//
// Deprecated: Use [datadir.ErrIdentity].
var ErrIdentity = datadir.ErrIdentity

// ErrLocked has moved.
//
// Deprecated: Use [datadir.ErrLocked].
var ErrLocked = datadir.ErrLocked

// Finding has moved.
//
// Deprecated: Use [verify.Finding].
type Finding = verify.Finding

// Identity has moved.
//
// Deprecated: Use [datadir.Identity].
type Identity = datadir.Identity

// Peer has moved.
//
// Deprecated: Use [datadir.Peer].
type Peer = datadir.Peer

// Progress has moved.
//
// Deprecated: Use [transport.Progress].
type Progress = transport.Progress

// Recovery has moved.
//
// Deprecated: Use [datadir.Recovery].
type Recovery = datadir.Recovery

// Transport has moved.
//
// Deprecated: Use [transport.Transport].
type Transport = transport.Transport

// TransportOptions has a new name.
//
// Deprecated: Use [transport.Options].
type TransportOptions = transport.Options

// VerifySummary has a new name.
//
// Deprecated: Use [verify.Summary].
type VerifySummary = verify.Summary

// View has moved.
//
// Deprecated: Use [statemachine.View].
type View = statemachine.View

// CheckToken has moved.
//
// Deprecated: Use [datadir.CheckToken].
func CheckToken(token string) error { return datadir.CheckToken(token) }

// Generation has a new name.
//
// Deprecated: Use [datadir.Timeline].
func Generation(term uint64) uint64 { return datadir.Timeline(term) }

// NewTransport has a new name.
//
// Deprecated: Use [transport.New].
func NewTransport(o transport.Options) *transport.Transport { return transport.New(o) }

// ReadIdentity has moved.
//
// Deprecated: Use [datadir.ReadIdentity].
func ReadIdentity(fs vfs.FS, dir string) (datadir.Identity, error) {
	return datadir.ReadIdentity(fs, dir)
}

// ReadRecoveries has moved.
//
// Deprecated: Use [datadir.ReadRecoveries].
func ReadRecoveries(fs vfs.FS, dir string) ([]datadir.Recovery, error) {
	return datadir.ReadRecoveries(fs, dir)
}

// VerifyDataDir has a new name.
//
// Deprecated: Use [verify.DataDir].
func VerifyDataDir(fs vfs.FS, dir string, report func(verify.Finding)) (verify.Summary, error) {
	return verify.DataDir(fs, dir, report)
}

// WithIdentity has moved.
//
// Deprecated: Use [transport.WithIdentity].
func WithIdentity(ctx context.Context, cluster string, shard string) context.Context {
	return transport.WithIdentity(ctx, cluster, shard)
}

// Generation has a new name.
//
// Deprecated: Use [Replica.Timeline].
func (r *Replica) Generation() uint64 { return r.Timeline() }
