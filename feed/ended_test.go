package feed

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

func TestAnEndedClusterTakesOnlyAPositionAtItsEnd(t *testing.T) {
	const root, branch = "00000000000000aa", "00000000000000bb"
	const end = "90-00000000-" + branch
	dir, bucket := clusters.Cluster{Lake: t.TempDir()}, clusters.Cluster{Lake: "s3://lake/spot"}
	told := clusters.Cluster{Lake: bucket.Lake, End: clusters.End{GlobalSeq: 90, Time: time.Unix(1e9, 0)}}
	const before, later = "2001-09-09T01:46:40Z", "2001-09-09T01:46:41Z"
	absent := errors.New("absent")
	metadata := filepath.Join(dir.Lake, "exchange/terms/metadata")
	os.MkdirAll(metadata, 0o700)
	os.WriteFile(filepath.Join(metadata, "v1.metadata.json"), []byte(`{"last-updated-ms": 1000000000000, "properties": {"countinghouse.through": "90", "countinghouse.marks": "1 90", "countinghouse.history": "`+root+`@0/`+branch+`@50"}}`), 0o600)
	for _, c := range []struct {
		entry  clusters.Cluster
		after  string
		want   error
		resume string
	}{
		{dir, end, nil, ""},
		{dir, "90-12345678-" + branch, nil, ""},
		{dir, "89", nil, ""},
		{dir, "88", ErrTrimmed, end},
		{dir, "91", absent, ""},
		{dir, "90-12345678-" + root, ErrRewritten, "50"},
		{dir, "90-12345678-00000000000000cc", ErrRewritten, ""},
		{dir, before, ErrTrimmed, end},
		{dir, later, nil, end},
		{clusters.Cluster{Lake: dir.Lake + "/missing"}, beginning, ErrTrimmed, pastEnd},
		{bucket, end, absent, ""},
		{bucket, later, absent, ""},
		{told, end, nil, ""},
		{told, "89", ErrTrimmed, "90"},
		{told, before, ErrTrimmed, "90"},
		{told, later, nil, "90"},
		{bucket, pastEnd, nil, ""},
	} {
		resume := ""
		err := endedCluster{Cluster: c.entry}.read(t.Context(), Viewer{}, &feedpb.FollowRequest{After: c.after, UntilNow: true}, Yield(func(tx *feedpb.Transaction) error {
			if tx.Position != c.after {
				resume = tx.Position
			}
			return nil
		}))
		if temporary(err) {
			err = absent
		}
		if e, is := errors.AsType[*PositionError](err); is {
			resume = e.Resume
		}
		if !errors.Is(err, c.want) || resume != c.resume {
			t.Errorf("%s after %s: %v; resume %q", c.entry.Lake, c.after, err, resume)
		}
	}
}
