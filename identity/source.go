package identity

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/countinghouse/countinghouse/identity/revocation"
	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

// DefaultPoll is how often Run checks the files.
const DefaultPoll = time.Second

// readAttempts is how often the files are read if they change meanwhile.
const readAttempts = 3

// Options tune a Source. The zero value of a field takes its default.
type Options struct {
	// Accept checks whether the certificate is the right one for this process. By
	// default, every certificate is.
	Accept func(Identity) error
	// Poll is how often Run checks the files; default DefaultPoll.
	Poll time.Duration
	// Now returns the time at which certificates must be valid; default time.Now.
	Now func() time.Time
	// Logger logs changes of the files, and files that cannot be used; default: none.
	Logger *slog.Logger
	// Revoked is the content of revoked.txt for FromPEM. Open reads that file instead.
	Revoked []byte
}

func (o Options) withDefaults() Options {
	if o.Accept == nil {
		o.Accept = func(Identity) error { return nil }
	}
	if o.Poll <= 0 {
		o.Poll = DefaultPoll
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return o
}

// Expect returns an Accept function that accepts only the identity want.
func Expect(want Identity) func(Identity) error {
	return func(got Identity) error {
		if got != want {
			return fmt.Errorf("the certificate belongs to %s, not to %s", got, want)
		}
		return nil
	}
}

// Source holds the current certificate, its key and the trusted authorities. If the
// files become unusable, the last good ones stay in force. It is safe for concurrent
// use.
type Source struct {
	dir     string // empty: the set never changes
	options Options
	current atomic.Pointer[set]
	revoked atomic.Pointer[revoked]
	conns   connections
	metrics metrics

	mu      sync.Mutex
	seen    []os.FileInfo // of the last files that were read; guarded by mu
	problem string        // why the current files are not in use, or empty; guarded by mu
}

// Open returns a source of the files in dir, which it checks at every handshake.
// Processes with long-lived connections must call Run as well.
//
// If dir ends in ".*", the files' names take the place of the star: certs/spot.* stands for certs/spot.tls.crt and so on.
// That lets one Kubernetes secret, which has no directories, hold several certificates.
func Open(dir string, o Options) (*Source, error) {
	s := &Source{dir: dir, options: o.withDefaults()}
	s.metrics = newMetrics(s)
	seen, next, err := s.load()
	if err == nil {
		err = s.begin(next, new(revoked).reload(dir))
	}
	if err != nil {
		return nil, fmt.Errorf("certificates in %s: %w", dir, err)
	}
	s.seen = seen
	return s, nil
}

// begin takes the first content of the files.
func (s *Source) begin(first *set, list *revoked) error {
	s.current.Store(first)
	s.revoked.Store(list)
	return cmp.Or(list.problem, s.ownRevocation())
}

// FromPEM returns a source that never changes.
func FromPEM(certPEM, keyPEM, trustPEM []byte, o Options) (*Source, error) {
	s := &Source{options: o.withDefaults()}
	s.metrics = newMetrics(s)
	next, err := s.judge(certPEM, keyPEM, trustPEM)
	if err != nil {
		return nil, err
	}
	keys := revocation.List{}
	if err := s.begin(next, &revoked{keys: keys, problem: keys.Read(o.Revoked)}); err != nil {
		return nil, err
	}
	return s, nil
}

// Run follows the files and ends connections whose peers are not trusted any more. It
// returns when ctx ends.
func (s *Source) Run(ctx context.Context) {
	for sleep.Together(ctx, s.options.Poll) {
		s.Refresh()
		s.Sweep()
	}
}

// Self returns the identity of this process.
func (s *Source) Self() Identity { return s.current.Load().self }

// Trusted returns the sorted fingerprints of the trusted authorities.
func (s *Source) Trusted() []string { return slices.Clone(s.current.Load().fingerprints) }

// Issuer returns the fingerprint of the trusted authority that issued this process's
// certificate, or "" if none did.
func (s *Source) Issuer() string {
	now := s.current.Load()
	for _, ca := range now.authorities {
		if now.cert.Leaf.CheckSignatureFrom(ca) == nil {
			return Fingerprint(ca)
		}
	}
	return ""
}

// Expires returns when this process's certificate expires.
func (s *Source) Expires() time.Time { return s.current.Load().cert.Leaf.NotAfter }

// Refresh loads the files if they have changed, and uses them if they are valid.
func (s *Source) Refresh() {
	if s.dir == "" {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refresh()
}

// glance is Refresh, but does nothing if another goroutine is refreshing.
func (s *Source) glance() {
	if s.dir == "" || !s.mu.TryLock() {
		return
	}
	defer s.mu.Unlock()
	s.refresh()
}

// refresh does the work of Refresh. REQUIRES: mu held.
func (s *Source) refresh() {
	defer s.refreshRevoked()
	if now, err := s.stat(); s.problem == "" && err == nil && same(s.seen, now) {
		return
	}
	seen, next, err := s.load()
	if err != nil {
		s.keep(err)
		return
	}
	before := s.current.Swap(next)
	s.seen, s.problem = seen, ""
	s.metrics.reloads.Inc()
	s.options.Logger.Info("certificates are in use", "dir", s.dir, "identity", next.self.String(),
		"expires", next.cert.Leaf.NotAfter.UTC(), "authorities", len(next.fingerprints),
		"authorities_changed", !slices.Equal(before.fingerprints, next.fingerprints))
}

// keep records that the files are unusable, and keeps the last good ones. REQUIRES: mu held.
func (s *Source) keep(err error) {
	if s.problem == err.Error() {
		return
	}
	s.problem = err.Error()
	s.metrics.failures.Inc()
	s.options.Logger.Error("certificates can not be used, the last good ones stay in force", "dir", s.dir, "error", err)
}

// load reads all files in one consistent version.
func (s *Source) load() ([]os.FileInfo, *set, error) {
	for range readAttempts {
		before, err := s.stat()
		if err != nil {
			return nil, nil, err
		}
		var b [len(files)][]byte
		for i, name := range files {
			if b[i], err = os.ReadFile(fileIn(s.dir, name)); err != nil {
				return nil, nil, err
			}
		}
		after, err := s.stat()
		if err != nil || !same(before, after) {
			continue
		}
		next, err := s.judge(b[0], b[1], b[2])
		return after, next, err
	}
	return nil, nil, fmt.Errorf("the files change while they are read")
}

// judge returns the set if it can be used. It rejects a new identity, because other
// parties would refuse this process.
func (s *Source) judge(certPEM, keyPEM, trustPEM []byte) (*set, error) {
	next, err := parse(certPEM, keyPEM, trustPEM)
	if err != nil {
		return nil, err
	}
	if err := s.options.Accept(next.self); err != nil {
		return nil, err
	}
	if now := s.current.Load(); now != nil && now.self != next.self {
		return nil, fmt.Errorf("the certificate belongs to %s, while this process is %s", next.self, now.self)
	}
	return next, next.usable(s.options.Now())
}

var files = [...]string{CertFile, KeyFile, TrustFile}

// fileIn returns the path of a file in the dir of Open.
func fileIn(dir, name string) string {
	if prefix, ok := strings.CutSuffix(dir, ".*"); ok {
		return prefix + "." + name
	}
	return filepath.Join(dir, name)
}

func (s *Source) stat() ([]os.FileInfo, error) {
	out := make([]os.FileInfo, len(files))
	for i, name := range files {
		var err error
		if out[i], err = os.Stat(fileIn(s.dir, name)); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// same reports whether the files are unchanged between two calls of stat.
func same(a, b []os.FileInfo) bool {
	return slices.EqualFunc(a, b, atomicfile.Unchanged)
}
