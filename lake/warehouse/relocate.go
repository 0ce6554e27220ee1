package warehouse

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
)

// Relocate is Adopt for a lake in a directory that was moved or copied together with its shards. The lake keeps its id, and so
// stays their backup.
func (s *Survey) Relocate(ctx context.Context) error {
	here, _ := LocalPath(s.catalog.root)
	for _, v := range s.versions {
		table, _ := LocalPath(v.newest.Location())
		before := filepath.Dir(filepath.Dir(table))
		if isSameFile(here, before) && !isSameFile(filepath.Dir(here), filepath.Dir(before)) {
			return fmt.Errorf("%s and %s are one lake, which two stores cannot share: replace the link by a copy", here, before)
		}
	}
	s.keepsID = true
	_, err := s.Adopt(ctx, func(string) {})
	return err
}

func isSameFile(a, b string) bool {
	first, firstErr := os.Stat(a)
	second, secondErr := os.Stat(b)
	return firstErr == nil && secondErr == nil && os.SameFile(first, second)
}
