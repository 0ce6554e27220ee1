package subscriber

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/internal/atomicfile"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// An exchange and its subscriber communicate through these files in the outbox's directory.
// Both expire when a writer reopens the outbox, as it must after a reboot.
const (
	grantName      = "grant"
	reportName     = "report"
	handoverFormat = 1
)

// Grant states that an exchange has fenced all earlier writers, and that its outbox may be
// delivered under its incarnation.
type Grant struct {
	Format  int    `json:"format"` // 1
	Cluster string `json:"cluster"`
	// Opening is the opening of the outbox for which the grant holds: it is void as
	// soon as a writer has opened the outbox again.
	Opening uint64 `json:"opening"`
	// Incarnation is the exchange's incarnation when it opened the streams.
	Incarnation uint64 `json:"incarnation"`
	// Shards are the streams of each shard, by name.
	Shards map[string][]string `json:"shards"`
	// Known is what the shards held at some point. The first check for lost records starts there.
	Known Known `json:"known"`
}

// NewGrant returns the grant for an opening of an outbox.
func NewGrant(m *client.Map, opening, incarnation uint64, known Known) *Grant {
	return &Grant{Format: handoverFormat, Cluster: m.Cluster, Opening: opening, Incarnation: incarnation, Shards: streamsOf(m), Known: known}
}

func streamsOf(m *client.Map) map[string][]string {
	all := make(map[string][]string, len(m.Shards))
	for i := range m.Shards {
		all[m.Shards[i].Name] = slices.Sorted(slices.Values(m.Shards[i].Instruments))
	}
	return all
}

// Write puts the grant into the outbox's directory.
func (g *Grant) Write(dir string) error { return replace(dir, grantName, g) }

// ReadGrant reads the grant in the outbox's directory. The error wraps
// fs.ErrNotExist when there is none.
func ReadGrant(dir string) (*Grant, error) {
	g := &Grant{}
	return g, load(dir, grantName, g, &g.Format)
}

// Fits returns an error if m assigns one of the exchange's streams to another shard or to none. m may
// have extra streams: the exchange picks up new shards and instruments while it runs.
func (g *Grant) Fits(m *client.Map) error {
	own := streamsOf(m)
	for _, name := range slices.Sorted(maps.Keys(g.Shards)) {
		has := func(stream string) bool { return slices.Contains(own[name], stream) }
		if slices.IndexFunc(g.Shards[name], func(stream string) bool { return !has(stream) }) >= 0 {
			return fmt.Errorf("%w: shard %s has the streams [%s], but [%s] for the exchange", ErrOtherShards, name,
				strings.Join(own[name], " "), strings.Join(g.Shards[name], " "))
		}
	}
	return nil
}

// ErrOtherShards means that exchange and subscriber were given different maps.
var ErrOtherShards = errors.New("the shard map is not the exchange's")

// Report tells the exchange that a sender has stopped for good, so trading must stop.
type Report struct {
	Format  int       `json:"format"`  // 1
	Opening uint64    `json:"opening"` // of the grant under which it happened
	Shard   string    `json:"shard"`
	Kind    string    `json:"kind"` // as in reportKinds
	Error   string    `json:"error"`
	Time    time.Time `json:"time"`
}

var reportKinds = map[string]error{"fenced": ErrFenced, "diverged": ErrDiverged, "missing": ErrMissing, "outbox": ErrOutbox}

// newReport returns the report of an error, nil for one that is not the exchange's
// concern.
func newReport(opening uint64, shard string, err error) *Report {
	for kind, target := range reportKinds {
		if errors.Is(err, target) {
			return &Report{Format: handoverFormat, Opening: opening, Shard: shard, Kind: kind, Error: err.Error(), Time: time.Now().UTC()}
		}
	}
	return nil
}

// cause returns the error that is reported.
func (r *Report) cause() error {
	kind := reportKinds[r.Kind]
	if kind == nil {
		kind = ErrOutbox
	}
	return reportedError{kind: kind, text: r.Error}
}

// reportedError carries the text of another process's error.
type reportedError struct {
	kind error
	text string
}

func (e reportedError) Error() string { return "the subscriber process reports: " + e.text }
func (e reportedError) Unwrap() error { return e.kind }

func (r *Report) write(dir string) error { return replace(dir, reportName, r) }

func readReport(dir string) (*Report, error) {
	r := &Report{}
	return r, load(dir, reportName, r, &r.Format)
}

func replace(dir, name string, v any) error {
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return fmt.Errorf("subscriber: %s: %w", name, err)
	}
	if err := atomicfile.WriteUnsynced(filepath.Join(dir, name), append(b, '\n'), 0o644); err != nil {
		return fmt.Errorf("subscriber: %s: %w", name, err)
	}
	return nil
}

func load(dir, name string, v any, format *int) error {
	path := filepath.Join(dir, name)
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err == nil {
		err = json.Unmarshal(b, v)
	}
	if err == nil && *format != handoverFormat {
		err = fmt.Errorf("format %d; this build reads %d", *format, handoverFormat)
	}
	if err != nil {
		return fmt.Errorf("subscriber: %s: %w", path, err)
	}
	return nil
}
