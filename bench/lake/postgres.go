package lake

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/countinghouse/countinghouse/bench/measure"
)

const (
	pgTable = `CREATE UNLOGGED TABLE trades (global_seq bigint, instrument text, seq bigint, time timestamptz, trade_id bigint,
  price numeric, price_ticks bigint, volume bigint, taker_side text, maker_order_id bigint, taker_order_id bigint,
  maker_account bigint, taker_account bigint, maker_position_effect text, taker_position_effect text, maker_fee numeric, taker_fee numeric)`
	pgColumns = `global_seq, instrument, seq, time, trade_id, price, price_ticks, volume, taker_side, maker_order_id, taker_order_id,
  maker_account, taker_account, maker_position_effect, taker_position_effect, maker_fee, taker_fee`
	// pgBars looks up each minute's first and last trade by primary key. Sorting all trades by seq would take far
	// longer.
	pgBars = `WITH b AS (
  SELECT instrument, date_bin('1 minute', time, 'epoch') AS minute, min(seq) AS first, max(seq) AS last, max(price_ticks) AS high, min(price_ticks) AS low,
         sum(volume)::bigint AS volume, sum(price_ticks * volume) / sum(volume) AS vwap, count(*) AS trades
  FROM trades GROUP BY 1, 2
)
SELECT instrument, minute, (SELECT price_ticks FROM trades t WHERE t.instrument = b.instrument AND t.seq = b.first) AS open, high, low,
       (SELECT price_ticks FROM trades t WHERE t.instrument = b.instrument AND t.seq = b.last) AS close, volume, vwap, trades
FROM b ORDER BY 1, 2`
)

// pgTuning gives the planner statistics on the minutes, and finishes the server's background work.
var pgTuning = []string{
	"ALTER TABLE trades ADD PRIMARY KEY (instrument, seq)",
	"CREATE STATISTICS minutes ON (date_bin('1 minute', time, 'epoch')) FROM trades",
	"VACUUM (FREEZE, ANALYZE) trades",
	"CHECKPOINT",
}

// postgres is a PostgreSQL server that the suite runs itself.
type postgres struct {
	dir          string
	initdb, path string     // programs
	cmd          *exec.Cmd  // nil: not started
	exited       chan error // gets what cmd.Wait returns
	conn         *pgx.Conn
}

// postgresContestant returns the PostgreSQL contestant, and a function that stops it. Its first run loads the trades
// from files.
func postgresContestant(b *measure.Bench, duck *sql.DB, files []string, same *agreement) (who measure.Contestant, stop func() error, err error) {
	initdb, path := findPostgres()
	if path == "" {
		return measure.Contestant{
			System: "PostgreSQL (not installed)", Note: "apt-get install postgresql brings the server that is measured",
			Run: func(context.Context) (measure.Sample, error) { return measure.Sample{}, nil },
		}, func() error { return nil }, nil
	}
	dir, remove, err := b.Dir()
	if err != nil {
		return who, nil, err
	}
	p := &postgres{dir: dir, initdb: initdb, path: path}
	stop = func() error {
		defer remove()
		return p.stop()
	}
	run := func(ctx context.Context) (measure.Sample, error) {
		if p.conn == nil {
			_, _ = fmt.Fprintln(b.Progress, "PostgreSQL gets the trades")
			if err := p.start(ctx); err != nil {
				return measure.Sample{}, err
			}
			if err := p.load(ctx, duck, files); err != nil {
				return measure.Sample{}, fmt.Errorf("load: %w", err)
			}
		}
		return p.measure(ctx, same)
	}
	return measure.Contestant{
		System: "PostgreSQL", Run: run,
		Note: "the same rows in one table with the primary key (instrument, seq), vacuumed and analysed; shared_buffers 1 GB, work_mem 256 MB; the processor time is that of all its processes",
	}, stop, nil
}

// findPostgres returns the paths of initdb and of the server, "" if they are not there.
// Debian does not have them in PATH.
func findPostgres() (initdb, server string) {
	initdb, err := exec.LookPath("initdb")
	server, serverErr := exec.LookPath("postgres")
	if err == nil && serverErr == nil {
		return initdb, server
	}
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb") // the pattern is valid
	if len(found) == 0 {
		return "", ""
	}
	return found[len(found)-1], filepath.Join(filepath.Dir(found[len(found)-1]), "postgres")
}

// unprivileged returns the user for the server if this process is root, and makes that user the owner of dir. Otherwise
// it returns nil.
func unprivileged(dir string) (*syscall.Credential, error) {
	if os.Getuid() != 0 {
		return nil, nil
	}
	u, err := user.Lookup("postgres")
	if err != nil {
		if u, err = user.Lookup("nobody"); err != nil {
			return nil, err
		}
	}
	uid, err := strconv.ParseUint(u.Uid, 10, 32)
	if err != nil {
		return nil, err
	}
	gid, err := strconv.ParseUint(u.Gid, 10, 32)
	if err != nil {
		return nil, err
	}
	return &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}, os.Chown(dir, int(uid), int(gid))
}

func (p *postgres) start(ctx context.Context) error {
	as, err := unprivileged(p.dir)
	if err != nil {
		return err
	}
	attributes := &syscall.SysProcAttr{Credential: as, Pdeathsig: syscall.SIGINT}
	data := filepath.Join(p.dir, "data")
	initdb := exec.CommandContext(ctx, p.initdb, "-D", data, "-U", "bench", "-A", "trust", "-E", "UTF8", "--locale=C", "--no-sync")
	initdb.Dir, initdb.SysProcAttr = p.dir, attributes
	if out, err := initdb.CombinedOutput(); err != nil {
		return fmt.Errorf("initdb: %w: can its user reach %s? %s", err, p.dir, out)
	}
	log, err := os.Create(filepath.Join(p.dir, "log"))
	if err != nil {
		return err
	}
	defer log.Close()
	p.cmd = exec.Command(p.path, "-D", data, "-k", p.dir, "-c", "listen_addresses=", "-c", "autovacuum=off",
		"-c", "shared_buffers=1GB", "-c", "work_mem=256MB", "-c", "maintenance_work_mem=512MB")
	p.cmd.Dir, p.cmd.SysProcAttr, p.cmd.Stdout, p.cmd.Stderr = p.dir, attributes, log, log
	if err := p.cmd.Start(); err != nil {
		p.cmd = nil
		return err
	}
	p.exited = make(chan error, 1)
	go func() { p.exited <- p.cmd.Wait() }()
	return p.connect(ctx)
}

const connectPause = 20 * time.Millisecond

// connect returns when the server answers.
func (p *postgres) connect(ctx context.Context) error {
	for {
		conn, err := pgx.Connect(ctx, "host="+p.dir+" user=bench dbname=postgres")
		if err == nil {
			p.conn = conn
			return nil
		}
		select {
		case <-time.After(connectPause):
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		case ended := <-p.exited:
			p.cmd = nil
			log, _ := os.ReadFile(filepath.Join(p.dir, "log")) // best effort
			return fmt.Errorf("the server has ended: %w: %s", errors.Join(ended, err), log)
		}
	}
}

func (p *postgres) stop() error {
	if p.conn != nil {
		_ = p.conn.Close(context.Background()) // the server ends anyway
	}
	if p.cmd == nil {
		return nil
	}
	err := p.cmd.Process.Signal(syscall.SIGINT) // ends connections, and then the server
	return errors.Join(err, <-p.exited)
}

// load brings the trades of files from DuckDB to the server, as CSV.
func (p *postgres) load(ctx context.Context, duck *sql.DB, files []string) error {
	if _, err := p.conn.Exec(ctx, pgTable); err != nil {
		return err
	}
	for _, file := range files {
		if err := p.copy(ctx, duck, file); err != nil {
			return err
		}
	}
	for _, statement := range pgTuning {
		if _, err := p.conn.Exec(ctx, statement); err != nil {
			return fmt.Errorf("%s: %w", statement, err)
		}
	}
	return nil
}

func (p *postgres) copy(ctx context.Context, duck *sql.DB, file string) error {
	csv := filepath.Join(p.dir, "trades.csv")
	defer func() { _ = os.Remove(csv) }() // otherwise it is removed with its directory
	if _, err := duck.ExecContext(ctx, fmt.Sprintf("COPY (SELECT %s FROM read_parquet('%s')) TO '%s' (HEADER false)", pgColumns, file, csv)); err != nil {
		return err
	}
	f, err := os.Open(csv)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = p.conn.PgConn().CopyFrom(ctx, f, "COPY trades FROM STDIN (FORMAT csv)")
	return err
}

func (p *postgres) measure(ctx context.Context, same *agreement) (s measure.Sample, err error) {
	before, err := familyTime(p.cmd.Process.Pid)
	if err != nil {
		return s, err
	}
	start := time.Now()
	r, err := p.conn.Query(ctx, pgBars)
	if err != nil {
		return s, err
	}
	defer r.Close()
	a, err := readBars(r)
	if err != nil {
		return s, err
	}
	elapsed := time.Since(start)
	after, err := familyTime(p.cmd.Process.Pid)
	if err != nil {
		return s, err
	}
	return measure.Sample{Value: (after - before).Seconds(), More: map[string]float64{"elapsed s": elapsed.Seconds()}}, same.check(a)
}

// familyTime returns the processor time of a single-threaded process and its children, including those that have
// exited.
func familyTime(pid int) (time.Duration, error) {
	for {
		own, ended, err := processTime(pid)
		if err != nil {
			return 0, err
		}
		list, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/children", pid, pid))
		if err != nil {
			return 0, err
		}
		total := own + ended
		for _, child := range strings.Fields(string(list)) {
			id, err := strconv.Atoi(child)
			if err != nil {
				return 0, err
			}
			if t, _, err := processTime(id); err == nil { // otherwise it has just exited, and the loop repeats
				total += t
			}
		}
		if _, now, err := processTime(pid); err != nil || now == ended {
			return total, err
		}
	}
}

// processTime returns the processor time of a process, and of its children that have
// ended; see proc_pid_stat(5).
func processTime(pid int) (own, ended time.Duration, err error) {
	const tick = time.Second / 100 // USER_HZ, on all machines that Go runs on
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, 0, err
	}
	fields := strings.Fields(string(stat[slices.Index(stat, ')')+1:]))
	const user = 11 // index of utime; stime, cutime and cstime follow
	var ticks [4]time.Duration
	for i := range ticks {
		n, err := strconv.ParseInt(fields[user+i], 10, 64)
		if err != nil {
			return 0, 0, err
		}
		ticks[i] = time.Duration(n) * tick
	}
	return ticks[0] + ticks[1], ticks[2] + ticks[3], nil
}
