package identity

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"time"

	"github.com/countinghouse/countinghouse/identity/revocation"
	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
)

// revoked is the immutable content of the list of revoked certificates at one time. The list is loaded apart from the
// other files, so that a problem with those does not hold up a revocation.
type revoked struct {
	keys    revocation.List
	seen    os.FileInfo // nil if there was no file
	problem error
}

// Revoked returns the lines of the list of revoked certificates, without those that have expired.
func (s *Source) Revoked() []string {
	keys := maps.Clone(s.revoked.Load().keys)
	keys.DropExpired(time.Now())
	return keys.Lines()
}

// reload returns the list in a directory, or r if that is unchanged. A file with a problem can only add keys.
func (r *revoked) reload(dir string) *revoked {
	path := fileIn(dir, revocation.File)
	seen, err := os.Stat(path)
	absent := errors.Is(err, fs.ErrNotExist)
	if r.problem == nil && (absent && r.seen == nil || atomicfile.Unchanged(r.seen, seen)) {
		return r
	}
	next := &revoked{keys: revocation.List{}, seen: seen}
	text, err := os.ReadFile(path)
	if err == nil {
		err = next.keys.Read(text)
	} else if absent && errors.Is(err, fs.ErrNotExist) {
		_, err = os.Stat(fileIn(dir, TrustFile)) // a lost directory takes back no revocation
	}
	if next.problem = err; err != nil {
		maps.Copy(next.keys, r.keys)
	}
	return next
}

// refreshRevoked loads the list if it has changed. REQUIRES: mu held.
func (s *Source) refreshRevoked() {
	before := s.revoked.Load()
	next := before.reload(s.dir)
	if next == before {
		return
	}
	s.revoked.Store(next)
	if next.problem != nil && (before.problem == nil || before.problem.Error() != next.problem.Error()) {
		s.options.Logger.Error("the list of revoked certificates has a problem, all that were revoked stay so", "dir", s.dir, "error", next.problem)
	}
	if maps.Equal(before.keys, next.keys) {
		return
	}
	s.options.Logger.Info("the list of revoked certificates has changed", "dir", s.dir, "revoked", len(next.keys))
	if err := s.ownRevocation(); err != nil {
		s.options.Logger.Error("peers refuse this process", "dir", s.dir, "error", err)
	}
}

// ownRevocation returns an error if this process's certificate is revoked.
func (s *Source) ownRevocation() error {
	now := s.current.Load()
	return s.revoked.Load().check(now.self, revocation.KeyOf(now.cert.Leaf))
}

func (r *revoked) check(id Identity, key revocation.Key) error {
	if r.keys.Has(key) {
		return fmt.Errorf("the certificate of %s is revoked in %s: issue one with a new key", id, revocation.File)
	}
	return nil
}
