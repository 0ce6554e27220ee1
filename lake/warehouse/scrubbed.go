package warehouse

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"

	"github.com/countinghouse/countinghouse/recorder/lakehead"
)

// Scrub returns what PutScrub has stored last, or the zero value.
func (l *Lake) Scrub(ctx context.Context) (lakehead.Scrub, error) {
	text, err := l.Get(ctx, l.root+"/"+lakehead.ScrubName)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return lakehead.ParseScrub(text), err
}

// PutScrub stores how far the scrub has come.
func (l *Lake) PutScrub(ctx context.Context, s lakehead.Scrub) error {
	text, err := json.Marshal(s)
	if err != nil {
		return err
	}
	name := l.root + "/" + lakehead.ScrubName
	if _, isLocal := LocalPath(name); isLocal { // in a copy, it may be a hard link to the original's
		if err := l.Remove(ctx, name); err != nil {
			return err
		}
	}
	return l.open(ctx).WriteFile(name, lakehead.Sealed(text))
}
