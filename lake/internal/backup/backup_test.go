package backup

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/restcatalog"
	restorecommand "github.com/countinghouse/countinghouse/lake/restore/command"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/trim"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

func TestMain(m *testing.M) { laketest.Main(m) }

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got %v, want: %v", err, want)
	}
}

// tree is the files of a lake, by their relative paths.
type tree map[string]string

func readTree(t *testing.T, dir string) tree {
	files := make(tree)
	must(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		content, err := os.ReadFile(filepath.Join(dir, name))
		files[name] = string(content)
		return err
	}))
	return files
}

func (files tree) writeTo(t *testing.T, dir string) string {
	for name, content := range files {
		path := filepath.Join(dir, name)
		must(t, os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(content), 0o644))
	}
	return dir
}

func (files tree) write(t *testing.T) string {
	return files.writeTo(t, filepath.Join(t.TempDir(), "a cöpy"))
}

// with returns a tree in which the files whose paths contain part are those of other.
func (files tree) with(part string, other tree) tree {
	mixed := maps.Clone(files)
	maps.DeleteFunc(mixed, func(name, _ string) bool { return strings.Contains(name, part) })
	for name, content := range other {
		if strings.Contains(name, part) {
			mixed[name] = content
		}
	}
	return mixed
}

func open(t *testing.T, dir string) *warehouse.Lake {
	l, err := warehouse.Open(t.Context(), dir, warehouse.Options{})
	must(t, err)
	return l
}

func run(t *testing.T, verb, dir string, args ...string) (r report, err error) {
	var out bytes.Buffer
	cmd := Command()
	cmd.SetArgs(append([]string{verb, "--lake", dir, "-o", "json"}, args...))
	cmd.SetOut(&out)
	cmd.SetErr(io.Discard)
	if err = program.Execute(t.Context(), cmd); err == nil {
		err = json.Unmarshal(out.Bytes(), &r)
	}
	return r, err
}

// site is a lake after two exports, and shards that are ahead of it.
type site struct {
	shards            *laketest.Shards
	shardsFlag, dir   string
	records           []record.Record
	early, late       tree // after each export; late also has its trades compacted
	earlyEnd, lateEnd int
}

func newSite(t *testing.T) *site {
	s := &site{shards: laketest.StartShards(t, 1), dir: t.TempDir(), records: laketest.Day(t, 1, 600)}
	file, err := s.shards.WriteMap()
	must(t, err)
	for i := range s.records { // only the files of past days are compacted at once
		s.records[i].Time -= int64(1000 * 24 * time.Hour)
	}
	parts := laketest.Parts(s.records, 3)
	s.shardsFlag, s.earlyEnd, s.lateEnd = "--shards="+file, len(parts[0]), len(parts[0])+len(parts[1])
	s.shards.Store(t, parts[0])
	must(t, s.export(t, s.dir))
	s.early = readTree(t, s.dir)
	s.shards.Store(t, parts[1])
	must(t, s.export(t, s.dir))
	if n, err := export.New(export.Config{Lake: open(t, s.dir)}).Compact(t.Context(), tables.Trades); n == 0 {
		t.Fatal("nothing was compacted: ", err)
	}
	s.late = readTree(t, s.dir)
	s.shards.Store(t, s.records[s.lateEnd:])
	return s
}

func (s *site) export(t *testing.T, dir string) error {
	_, err := export.New(export.Config{Client: s.shards.Client, Lake: open(t, dir)}).Once(t.Context())
	return err
}

func (s *site) trim(t *testing.T, dir string) error {
	_, err := trim.New(trim.Config{Client: s.shards.Client, Lake: open(t, dir), Log: slog.New(slog.DiscardHandler)}).Once(t.Context(), laketest.Start.AddDate(1, 0, 0))
	return err
}

// holds reads a lake as a restore does, and expects the first n records.
func (s *site) holds(t *testing.T, dir string, n int) {
	t.Helper()
	r, err := verify(t.Context(), open(t, dir), s.shards.Client, func(_, _ uint64) {})
	must(t, err)
	chains := make(map[string]uint32)
	for _, r := range s.records[:n] {
		chains[r.Instrument.String()] = crc32.Update(chains[r.Instrument.String()], record.Castagnoli, r.Bytes())
	}
	if r.Records != uint64(n) || slices.ContainsFunc(r.Streams, func(s streamReport) bool {
		return s.Chain != fmt.Sprintf("%08x", chains[s.Instrument]) || s.Compared != s.Records
	}) {
		t.Fatalf("%+v, want %d records", r, n)
	}
}

// goesOn adopts a lake with n records, exports the others, and removes the files that no table needs.
func (s *site) goesOn(t *testing.T, dir string, n int) {
	t.Helper()
	_, err := run(t, "adopt", dir, s.shardsFlag, "--allow-torn")
	must(t, err)
	l := open(t, dir)
	if state, err := l.State(t.Context()); state.Through != uint64(n) || state.Ahead != nil {
		t.Fatalf("%+v, %v; want %d records", state, err, n)
	}
	must(t, s.export(t, dir))
	trades, err := l.Table(t.Context(), tables.Trades)
	must(t, err)
	orphans, err := warehouse.Orphans(t.Context(), trades, time.Nanosecond)
	must(t, err)
	for _, name := range orphans {
		must(t, l.Remove(t.Context(), name))
	}
	s.holds(t, dir, len(s.records))
}

func TestCopies(t *testing.T) {
	long.Scenario(t)
	s := newSite(t)
	t.Run("beside the original", s.besideTheOriginal)
	must(t, os.RemoveAll(s.dir))
	t.Run("torn", s.torn)
	t.Run("damaged", s.damaged)
	t.Run("mended", s.mended)
	t.Run("with a flipped bit in recent rows", s.flipped)
	t.Run("of a REST catalog", s.ofACatalog)
	t.Run("interrupted adoption", s.interrupted)
	_, err := os.Stat(s.dir)
	wantError(t, err, fs.ErrNotExist)
	t.Run("in the original's place", func(t *testing.T) { s.goesOn(t, s.late.with("/data/", s.early).writeTo(t, s.dir), s.earlyEnd) })
	t.Run("adopted under an exporter", s.underAnExporter)
	t.Run("of other shards", s.ofOtherShards)
	t.Run("stale", s.stale)
}

func (s *site) besideTheOriginal(t *testing.T) {
	link := filepath.Join(t.TempDir(), "link")
	must(t, os.Symlink(s.dir, link))
	if _, err := run(t, "adopt", link); err == nil || !strings.Contains(err.Error(), "no copy") {
		t.Errorf("a link to the original: %v", err)
	}
	dir := s.late.write(t)
	for name := range s.late { // as cp -l does
		must(t, os.Remove(filepath.Join(dir, name)), os.Link(filepath.Join(s.dir, name), filepath.Join(dir, name)))
	}
	wantError(t, s.export(t, dir), warehouse.ErrMoved)
	wantError(t, s.trim(t, dir), warehouse.ErrMoved)
	if _, err := throughCatalog(t, dir, dir).Table(t.Context(), tables.Trades); err == nil {
		t.Error("the copy's catalog leads engines to the original")
	}
	_, err := throughCatalog(t, dir, s.dir).Table(t.Context(), tables.Trades)
	wantError(t, err, warehouse.ErrMoved)
	if !maps.Equal(readTree(t, dir), s.late) {
		t.Error("the copy has changed before its adoption")
	}
	s.goesOn(t, dir, s.lateEnd)
	if r, err := run(t, "adopt", dir); err != nil || r.Adopted {
		t.Errorf("a second adoption: %+v, %v", r, err)
	}
	if !maps.Equal(readTree(t, s.dir), s.late) {
		t.Error("the original has changed")
	}
}

func (s *site) torn(t *testing.T) {
	newest := fmt.Sprintf("exchange/terms/metadata/v%s.metadata.json", s.late["exchange/terms/metadata/version-hint.text"])
	for name, files := range map[string]tree{
		"data before metadata": s.late.with("/data/", s.early),
		"one table is older":   s.late.with("/order_events/", s.early),
		"half a version":       s.late.with(newest, tree{newest: s.late[newest][:99]}),
	} {
		t.Run(name, func(t *testing.T) {
			dir := files.write(t)
			s.holds(t, dir, s.earlyEnd)
			_, err := run(t, "adopt", dir)
			wantError(t, err, errTorn)
			for _, args := range [][]string{{s.shardsFlag}, {s.shardsFlag, "--at=2100-01-01T00:00:00Z"}} {
				if _, err := restoreFrom(t, dir, args...); err == nil || !strings.Contains(err.Error(), "--allow-torn") {
					t.Errorf("restore %v: %v", args, err)
				}
			}
		})
	}
	empty, err := laketest.StartShards(t, 1).WriteMap()
	must(t, err)
	dir := s.late.with("/data/", s.early).write(t)
	for _, consent := range []string{"--allow-torn", fmt.Sprint("--at=", s.earlyEnd)} {
		if out, err := restoreFrom(t, dir, "--shards", empty, consent); err != nil || !strings.Contains(out, fmt.Sprint("left out, at least ", s.lateEnd-s.earlyEnd)) {
			t.Errorf("restore %s: %v\n%s", consent, err, out)
		}
	}
}

// The data files are whole, so no command may give up a record.
func (s *site) mended(t *testing.T) {
	files := s.late.with(".avro", s.early)
	for _, mend := range []func(dir string) error{
		func(dir string) error {
			_, err := run(t, "adopt", dir, "--allow-torn")
			return err
		},
		func(dir string) error {
			l, err := open(t, dir).Repairable(t.Context())
			must(t, err, export.New(export.Config{Lake: l}).Scrub(t.Context()))
			r, err := run(t, "verify", dir)
			if !r.Copy {
				t.Error("the scrub has adopted the copy")
			}
			return err
		},
	} {
		dir := files.write(t)
		_, verifyErr := run(t, "verify", dir)
		_, restoreErr := restoreFrom(t, dir, s.shardsFlag, "--allow-torn")
		for _, err := range []error{verifyErr, restoreErr} {
			if !strings.HasSuffix(fmt.Sprint(err), "exporter --scrub --lake '"+dir+"'") {
				t.Errorf("the advice is: %v", err)
			}
		}
		if !maps.Equal(readTree(t, dir), files) {
			t.Error("a reader has changed the copy")
		}
		must(t, mend(dir))
		s.holds(t, dir, s.lateEnd)
	}
}

func (s *site) flipped(t *testing.T) {
	files := maps.Clone(s.late)
	for name, content := range s.late {
		if s.early[name] == "" && strings.Contains(name, "/order_events/data/") {
			files[name] = "!" + content[1:]
		}
	}
	dir := files.write(t)
	l, err := open(t, dir).Repairable(t.Context())
	must(t, err)
	if err := export.New(export.Config{Lake: l}).Scrub(t.Context()); !strings.Contains(fmt.Sprint(err), dir+"/exchange/order_events/data/") {
		t.Errorf("the scrub says: %v", err)
	}
	if _, err := run(t, "adopt", dir); !strings.HasSuffix(fmt.Sprint(err), "countinghouse lake adopt --allow-torn --lake '"+dir+"'") {
		t.Errorf("the advice is: %v", err)
	}
	s.goesOn(t, dir, s.earlyEnd)
}

func restoreFrom(t *testing.T, dir string, args ...string) (string, error) {
	var out bytes.Buffer
	cmd := restorecommand.New()
	cmd.SetArgs(append([]string{"--from", dir}, args...))
	cmd.SetOut(&out)
	cmd.SetErr(io.Discard)
	err := program.Execute(t.Context(), cmd)
	return out.String(), err
}

func (s *site) damaged(t *testing.T) {
	flipped := make(tree)
	for name, content := range s.early {
		flipped[name] = "!" + content[1:]
	}
	for _, trades := range []tree{nil, flipped} {
		_, err := run(t, "adopt", s.early.with("/trades/data/", trades).write(t), "--allow-torn")
		wantError(t, err, warehouse.ErrDamaged)
	}
	_, err := run(t, "verify", s.early.with("/trades/", nil).write(t))
	wantError(t, err, warehouse.ErrIncomplete)
	wantError(t, s.export(t, s.early.with("/terms/", nil).write(t)), warehouse.ErrMoved)
}

func (s *site) ofACatalog(t *testing.T) {
	files, rename := make(tree), strings.NewReplacer("metadata/v", "metadata/0000", ".metadata.json", "-3f2b8c1e-5a4d-4e6f-8a9b-0c1d2e3f4a5b.metadata.json")
	for name, content := range s.late.with("hint", nil) {
		files[rename.Replace(name)] = content
	}
	dir := files.write(t)
	wantError(t, s.export(t, dir), warehouse.ErrMoved)
	_, err := run(t, "adopt", dir)
	must(t, err, open(t, dir).CheckLive(t.Context()))
}

// The copy took so long that no version of the last table fits the oldest one, and a compacted file reaches beyond its end.
func (s *site) interrupted(t *testing.T) {
	dir := s.late.with("/order_events/", s.early).with("terms/metadata/v1.", nil).with("terms/metadata/v2.", nil).write(t)
	must(t, open(t, dir).PutCheckpoint(t.Context(), uint64(s.lateEnd), nil))
	for _, at := range []*tables.Table{tables.All[0], tables.TermsTable} {
		survey, err := open(t, dir).Survey(t.Context())
		must(t, err)
		var adopting sync.WaitGroup
		adopting.Go(func() {
			_, err := survey.Adopt(t.Context(), func(table string) {
				if table == at.Name {
					runtime.Goexit()
				}
			})
			t.Errorf("the adoption has not reached %s: %v", at.Name, err)
		})
		adopting.Wait()
		s.holds(t, dir, s.earlyEnd)
		wantError(t, s.export(t, dir), warehouse.ErrMoved)
	}
	s.goesOn(t, dir, s.earlyEnd)
}

func (s *site) ofOtherShards(t *testing.T) {
	other, records := laketest.StartShards(t, 1), slices.Clone(s.records)
	records[0].Time--
	other.Store(t, records)
	_, err := verify(t.Context(), open(t, s.early.write(t)), other.Client, func(_, _ uint64) {})
	wantError(t, err, errDiffers)
}

func (s *site) stale(t *testing.T) {
	must(t, s.trim(t, s.dir))
	s.holds(t, readTree(t, s.dir).write(t), len(s.records))
	dir := s.early.write(t)
	_, err := run(t, "adopt", dir, s.shardsFlag)
	wantError(t, err, errStale)
	_, err = run(t, "adopt", dir)
	must(t, err)
	wantError(t, s.export(t, dir), rpcerr.ErrTrimmed)
	wantError(t, s.trim(t, dir), rpcerr.ErrTrimmed)
}

// throughCatalog opens dir with the REST catalog of the lake in served.
func throughCatalog(t *testing.T, dir, served string) *warehouse.Lake {
	h, err := restcatalog.New(open(t, served), restcatalog.Options{})
	must(t, err)
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	l, err := warehouse.Open(t.Context(), dir, warehouse.Options{CatalogURL: server.URL})
	must(t, err)
	return l
}

// pausing is a catalog that calls pause before it loads a table.
type pausing struct {
	warehouse.Catalog
	pause func(table string)
}

func (p pausing) LoadTable(ctx context.Context, id table.Identifier) (*table.Table, error) {
	p.pause(id[1])
	return p.Catalog.LoadTable(ctx, id)
}

// An adoption drops the rows of a batch that an exporter is about to complete.
func (s *site) underAnExporter(t *testing.T) {
	must(t, os.RemoveAll(s.dir))
	l, adopted := open(t, s.early.writeTo(t, s.dir)), false
	l.Catalog = pausing{l.Catalog, func(name string) {
		if name != tables.TermsTable.Name || adopted {
			return
		}
		if state, _ := open(t, s.dir).State(t.Context()); state.Ahead != nil {
			r, err := run(t, "adopt", s.dir)
			must(t, err)
			adopted = r.Adopted
		}
	}}
	if _, err := export.New(export.Config{Client: s.shards.Client, Lake: l}).Once(t.Context()); err != nil || !adopted {
		t.Fatal(adopted, err)
	}
	s.holds(t, s.dir, len(s.records))
}
