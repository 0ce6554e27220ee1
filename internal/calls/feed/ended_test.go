package feed

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestAnEndedClusterTakesOnlyAPositionAtItsEnd(t *testing.T) {
	const root, branch, bucket = "00000000000000aa", "00000000000000bb", "s3://lake/spot"
	const end = "90-00000000-" + branch
	dir := t.TempDir()
	metadata := filepath.Join(dir, "exchange/terms/metadata")
	os.MkdirAll(metadata, 0o700)
	os.WriteFile(filepath.Join(metadata, "v1.metadata.json"), []byte(`{"properties": {"countinghouse.through": "90", "countinghouse.history": "`+root+`@0/`+branch+`@50"}}`), 0o600)
	for _, c := range []struct {
		lake, after string
		want        error
		resume      string
	}{
		{dir, end, nil, ""},
		{dir, "90-12345678-" + branch, nil, ""},
		{dir, "89", ErrTrimmed, end},
		{dir, "91", ErrRewritten, end},
		{dir, "90-12345678-" + root, ErrRewritten, "50"},
		{dir, "90-12345678-00000000000000cc", ErrRewritten, ""},
		{dir + "/missing", beginning, ErrTrimmed, pastEnd},
		{bucket, end, ErrTrimmed, pastEnd},
		{bucket, pastEnd, nil, ""},
	} {
		err, resume := endedCluster{c.lake}.check(c.after), ""
		if e, is := errors.AsType[*PositionError](err); is {
			resume = e.Resume
		}
		if !errors.Is(err, c.want) || resume != c.resume {
			t.Errorf("%s after %s: %v; resume %q", c.lake, c.after, err, resume)
		}
	}
}
