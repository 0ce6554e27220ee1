// Package query answers SQL over an exchange's whole history. Up to some global sequence
// number the rows come from the lake, after it from the shards. Together they form one
// set of tables without duplicates.
//
// Every statement sees all tables at the same global sequence number, the newest when the
// statement begins. The lake's files never change. The engine writes newer records from
// the shards to files of the same format. DuckDB reads both. A statement
// reads only the files that its conditions leave; see selection.go.
//
// With several clusters, all this holds for each of them; see common.go.
package query

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	bindings "github.com/duckdb/duckdb-go-bindings"
	"github.com/duckdb/duckdb-go/v2"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/countinghouse/countinghouse/feed/present"
	"github.com/countinghouse/countinghouse/lake/internal/space"
	"github.com/countinghouse/countinghouse/lake/internal/venue"
	"github.com/countinghouse/countinghouse/lake/metrics"
	"github.com/countinghouse/countinghouse/lake/query/internal/checked"
	"github.com/countinghouse/countinghouse/lake/query/internal/filecache"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// Config says what is queried and which resources queries may use. Lake or Client may be
// nil, not both.
type Config struct {
	Lake   *warehouse.Lake
	Client *client.Client
	// Clusters, in place of Lake and Client, makes the tables those of several clusters. They share the bounds below.
	Clusters *venue.Venue
	// Dir is for temporary files, which Close removes; default: the system's.
	Dir string
	// MemoryBytes bounds the memory of queries. Beyond it they spill to Dir. Default 1
	// GiB.
	MemoryBytes int64
	// SpillBytes bounds what queries spill to Dir; default 10 GiB. They leave 512 MiB of its disk free.
	SpillBytes int64
	// CopyBytes bounds the local copies of a remote lake's files in Dir; default 10 GiB.
	// The lake may be larger.
	CopyBytes int64
	// TimeZone is the IANA name of the time zone with which connections begin; default UTC.
	TimeZone string
	// Threads is the number of threads for queries; default: the number of processors.
	Threads int
	// ShowsUnfinishedImports shows the records of an import before it has ended.
	ShowsUnfinishedImports bool
	// diskOf is space.DiskOf, except in tests.
	diskOf func(dir string) (space.Disk, bool)
	// Progress, if set, is called during long work that precedes a query.
	Progress func(format string, args ...any)
}

// Engine answers queries. It is safe for concurrent use.
type Engine struct {
	Config
	dir  string
	lock *os.File // of dir
	db   *sql.DB
	// native is a second handle of the same database, for connections that stream; see
	// Conn.
	native  bindings.Database
	bounded bool // boundMemory has succeeded

	following     sync.WaitGroup // see followRoom
	stopFollowing func()

	zone      *time.Location // of Config.TimeZone
	zoneNames func() map[string]string
	readings  sync.Map // the *reading of each window and cluster; see window.keyOf

	statements preparedStatements

	listings sync.Map // the names from Define that list tables; see lists
	lent     sync.Map // the functions of Lend, by key

	// lakeDirs are the lakes that DuckDB may read. It takes no more once it runs, so it gets copies of later ones.
	lakeDirs []string
	copies   *filecache.Cache
	checked  *checked.Files
	// These are the constants, except in tests.
	fewFiles        int
	checkpointsFrom uint64
	chosenFilesMax  int
	aheadBytesMax   int64
	metrics         *metrics.Set
	files           prometheus.Gauge

	mu        sync.Mutex
	listed    []*cluster             // without Config.Clusters it has one, and never changes
	made      int                    // counts clusters
	described map[[2]string][]Column // by relation and cut.form
	idle      []*Conn
	closed    bool
}

// Open returns an engine. It reads the lake and the shards only when a query needs them.
func Open(c Config) (*Engine, error) {
	if c.Lake == nil && c.Client == nil && c.Clusters == nil {
		return nil, errors.New("neither a lake nor shards are given: there is nothing to query")
	}
	if c.MemoryBytes == 0 {
		c.MemoryBytes = 1 << 30
	}
	if c.SpillBytes == 0 {
		c.SpillBytes = 10 << 30
	}
	if c.CopyBytes == 0 {
		c.CopyBytes = 10 << 30
	}
	if c.diskOf == nil {
		c.diskOf = space.DiskOf
	}
	if c.Progress == nil {
		c.Progress = func(string, ...any) {}
	}
	dir, lock, err := makeScratch(c.Dir)
	if err != nil {
		return nil, fmt.Errorf("temporary files: %w: set TMPDIR to a directory where this user may create files", err)
	}
	e := &Engine{Config: c, dir: dir, lock: lock, described: make(map[[2]string][]Column), chosenFilesMax: chosenFilesMax}
	e.checked, e.fewFiles, e.aheadBytesMax = checked.New(checkedFilesMax), fewFiles, aheadBytesMax
	e.checkpointsFrom = present.CheckpointRecordsMin
	e.zoneNames = sync.OnceValue(e.listZones)
	e.findLakes()
	e.metrics = metrics.New("sql")
	e.files = e.metrics.Gauge("files_bytes", "Bytes of copies of the lake's files, and of rows that came from the shards.")
	e.copies = filecache.New(filecache.Config{BytesMax: c.CopyBytes, Patience: roomWait, Grown: e.files.Add})
	if err := e.start(); err != nil {
		return nil, errors.Join(err, e.Close())
	}
	return e, nil
}

// findLakes sets lakeDirs, and the only cluster if there is no list.
func (e *Engine) findLakes() {
	allow := func(location string) {
		if dir := directoryOf(location); dir != "" {
			e.lakeDirs = append(e.lakeDirs, dir)
		}
	}
	if e.Clusters != nil {
		for _, c := range e.Clusters.Clusters() {
			allow(c.Lake)
		}
		return
	}
	location := ""
	if e.Lake != nil {
		location = e.Lake.Root()
	}
	allow(location)
	only := e.newCluster(location)
	only.Lake, only.Client = e.Lake, e.Client
	e.listed = []*cluster{only}
}

// Up to a LIMIT of lateRowsMax, DuckDB first sorts the keys, and then reads the other columns. Up to listedKeysMax, it tells that
// scan each row's number, and otherwise only their range. It does so for the keys of any join, where a longer list would cost more
// than it saves. Its own default for both is 50.
const (
	lateRowsMax   = 10_000
	listedKeysMax = 2_000
)

func (e *Engine) start() error {
	if err := e.boundMemory(); err != nil {
		return err
	}
	// The file stores only macros. openNative finds the database by the file's name.
	name := filepath.Join(e.dir, "countinghouse.duckdb")
	connector, err := duckdb.NewConnector(name, func(driver.ExecerContext) error { return nil })
	if err != nil {
		return err
	}
	e.db = sql.OpenDB(connector)
	if e.native, err = openNative(name); err != nil {
		return err
	}
	if err := e.boundDatabase(); err != nil {
		return err
	}
	if e.zone, err = e.Zone(cmp.Or(e.TimeZone, "UTC")); err != nil {
		return err
	}
	if err := e.defineFunctions(); err != nil {
		return err
	}
	if err := e.defineArithmetic(); err != nil {
		return err
	}
	spillLimit := e.spillLimit()
	// Statements can reach only the data directories. They cannot write there, because
	// sessions reject every statement that is not a query.
	allowed := []string{quote(e.dir)}
	for _, dir := range e.lakeDirs {
		allowed = append(allowed, quote(dir))
	}
	settings := []string{
		"SET autoinstall_known_extensions = false", "SET autoload_known_extensions = false",
		"SET GLOBAL TimeZone = " + quote(e.zone.String()), "SET allowed_configs = ['TimeZone', '" + freshTypes + "', '" + spillSetting + "']", // users cannot run SET
		"SET enable_external_file_cache = false",                                  // it would keep a damaged file's bytes if the mended one has the same time
		"SET GLOBAL ieee_floating_point_ops = false",                              // 1 / 0 and sqrt(-1) fail, as in PostgreSQL
		"SET enable_progress_bar = true", "SET enable_progress_bar_print = false", // for Conn.Progress
		fmt.Sprint("SET GLOBAL late_materialization_max_rows = ", lateRowsMax), fmt.Sprint("SET GLOBAL dynamic_or_filter_threshold = ", listedKeysMax),
		fmt.Sprintf("SET memory_limit = '%dB'", int64(poolShare*float64(e.MemoryBytes))),
		"SET temp_directory = " + quote(e.spillDir()), setSpillLimit(spillLimit),
		"SET allowed_directories = [" + strings.Join(allowed, ", ") + "]", "SET enable_external_access = false",
	}
	if e.Threads > 0 {
		settings = append(settings, fmt.Sprintf("SET threads = %d", e.Threads))
	}
	for _, s := range append(settings, "SET lock_configuration = true") {
		if _, err := e.db.Exec(s); err != nil {
			return fmt.Errorf("%s: %w", s, err)
		}
	}
	ctx, cancel := context.WithCancel(context.Background())
	e.stopFollowing = cancel
	e.following.Go(func() { e.followRoom(ctx, spillLimit) })
	return nil
}

// Collector returns the engine's metrics.
func (e *Engine) Collector() prometheus.Collector { return e.metrics }

// Close ends all sessions and removes the temporary files.
func (e *Engine) Close() error {
	if e.stopFollowing != nil {
		e.stopFollowing()
	}
	e.following.Wait()
	e.mu.Lock()
	idle := e.idle
	e.idle, e.closed = nil, true
	e.mu.Unlock()
	for _, c := range idle {
		c.disconnect()
	}
	var err error
	if e.db != nil {
		err = e.db.Close()
		bindings.Close(&e.native)
	}
	e.unboundMemory()
	return errors.Join(err, os.RemoveAll(e.dir), e.lock.Close())
}

// quote returns s as an SQL string literal.
func quote(s string) string { return "'" + strings.ReplaceAll(s, "'", "''") + "'" }

// Session is a connection with its own tables and views. It is not goroutine-safe.
type Session struct {
	window
	conn *sql.Conn
}

// Session opens a session. The caller closes it.
func (e *Engine) Session(ctx context.Context) (*Session, error) {
	conn, err := e.db.Conn(ctx)
	if err != nil {
		return nil, err
	}
	w := e.newWindow()
	w.exec = func(ctx context.Context, statement string) error {
		_, err := conn.ExecContext(ctx, statement)
		return err
	}
	w.text = func(ctx context.Context, query, argument string) (s string, err error) {
		err = conn.QueryRowContext(ctx, query, argument).Scan(&s)
		return s, err
	}
	return &Session{window: w, conn: conn}, nil
}

// Close ends the session.
func (s *Session) Close() error {
	s.close()
	return s.conn.Close()
}
