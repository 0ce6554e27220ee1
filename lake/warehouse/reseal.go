package warehouse

// The manifests of other engines, and of releases up to v0.8, have no checksum. One that is written again gets one. It must not
// vouch for old damage, so the entries are first compared with their files.

import (
	"context"
	"errors"
	"slices"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
)

// Unsealed returns the manifest without a checksum that has the newest records, or nil.
func (ms Manifests) Unsealed() *Manifest {
	for _, m := range slices.Backward(ms) {
		if !hasSum(m.Path) {
			return m
		}
	}
	return nil
}

// Sealing is the replacement of a manifest by one with a checksum.
type Sealing struct {
	lake      *Lake
	manifest  string
	corrected map[string]iceberg.DataFile // by path
}

// BeginSealing reads all files of a manifest. It calls checked after each, with its Damage or nil.
func (l *Lake) BeginSealing(ctx context.Context, t *table.Table, m *Manifest, checked func(File, error)) (*Sealing, error) {
	s := &Sealing{lake: l, manifest: m.Path, corrected: make(map[string]iceberg.DataFile)}
	for f, err := range m.Files(ctx) {
		if err != nil {
			return nil, err
		}
		var own File
		if f.HasSum() {
			own, err = l.describeStored(ctx, t, f)
		} else {
			err = l.CheckFile(ctx, f)
		}
		if err != nil && !errors.As(err, new(Damage)) {
			return nil, err
		}
		checked(f, err)
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		isMisdescribed := own.Rows == f.Rows && own.stats != f.stats // the list confirms f.Rows, so "lake verify" must tell of other rows
		if own.data != nil && isMisdescribed {
			s.corrected[f.Path] = own.data
		}
	}
	return s, nil
}

// Commit replaces the manifest. If the table no longer has it, the error wraps ErrReplaced.
func (s *Sealing) Commit(ctx context.Context, t *table.Table) error {
	_, err := s.lake.commit(ctx, t, &change{operation: table.OpReplace, sealing: s})
	return err
}

// write writes the manifest again, and returns the others.
func (s *Sealing) write(ctx context.Context, to *nextSnapshot, manifests []iceberg.ManifestFile) ([]iceberg.ManifestFile, error) {
	i := slices.IndexFunc(manifests, func(m iceberg.ManifestFile) bool { return m.FilePath() == s.manifest })
	if i < 0 {
		return nil, ErrReplaced
	}
	err := eachEntry(ctx, to.to, manifests[i], func(e iceberg.ManifestEntry) error {
		data := s.corrected[e.DataFile().FilePath()]
		if data == nil {
			return to.keep(manifests[i].PartitionSpecID(), e)
		}
		return to.keep(data.SpecID(), iceberg.NewManifestEntry(iceberg.EntryStatusEXISTING, new(e.SnapshotID()), new(e.SequenceNum()), e.FileSequenceNum(), data))
	})
	return slices.Delete(manifests, i, i+1), err
}
