package postgres

import (
	"context"
	"errors"
	"fmt"
	"math/big"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/bench/child"
)

const (
	table = `create table trades (time timestamptz, instrument text, price numeric, quantity numeric, taker_side text, trade_id uuid primary key,
		maker_order_id uuid, taker_order_id uuid, maker_account text, taker_account text,
		maker_fee_asset text, maker_fee numeric, taker_fee_asset text, taker_fee numeric)`
	columns = "time, instrument, price, quantity, taker_side, trade_id, maker_order_id, taker_order_id, maker_account, taker_account, " +
		"maker_fee_asset, maker_fee, taker_fee_asset, taker_fee"
	idColumn = 5
	// nobody runs the server for root, which it refuses.
	nobody = 65534
)

var (
	newest      = fmt.Sprintf("order by time desc limit %d", pageFills)
	marketQuery = fmt.Sprintf("select %s from trades where instrument = $1 order by time desc limit %d", columns, pageTrades)
	// With "or", PostgreSQL would read all fills of the account.
	fillsQuery = fmt.Sprintf("(select %[1]s from trades where maker_account = $1 %[2]s) union all (select %[1]s from trades where taker_account = $1 %[2]s) %[2]s", columns, newest)
)

// postgres is a PostgreSQL server with a venue's tables, and its client.
type postgres struct {
	server
	address string
}

func startPostgres(ctx context.Context, dir string) (*postgres, error) {
	p := new(postgres)
	if err := p.start(ctx, dir); err != nil {
		p.stop()
		return nil, err
	}
	return p, nil
}

func (p *postgres) start(ctx context.Context, dir string) error {
	if err := p.run(ctx, dir, "initdb", "-U", "bench", "-A", "trust", "-E", "UTF8", "--locale", "C"); err != nil {
		return err
	}
	if _, err := p.pool.Exec(ctx, table); err != nil {
		return err
	}
	return p.openConnections(ctx)
}

// run fills a new directory with one of PostgreSQL's programs, and starts the server there.
func (p *postgres) run(ctx context.Context, dir, filler string, fillerArgs ...string) error {
	programs, err := findPrograms()
	if err != nil {
		return err
	}
	user, err := makeHome(dir)
	if err != nil {
		return err
	}
	command := func(program string, args ...string) *exec.Cmd {
		cmd := exec.Command(filepath.Join(programs, program), append(args, "-D", ".")...)
		cmd.Dir, cmd.SysProcAttr = dir, &syscall.SysProcAttr{Credential: user}
		return cmd
	}
	if out, err := command(filler, fillerArgs...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", filler, err, out)
	}
	free, err := p.ports.Free(1)
	if err != nil {
		return err
	}
	host, port, _ := net.SplitHostPort(free[0])
	if p.process, err = child.Start(dir+".log", command("postgres", "-h", host, "-p", port, "-k", "", "-c", "timezone=UTC")); err != nil {
		return err
	}
	p.address = free[0]
	return p.connect(ctx, p.address, "postgres")
}

// openConnections fills the pool, so that no run pays for a connection.
func (p *postgres) openConnections(ctx context.Context) error {
	for range p.pool.Config().MaxConns {
		conn, err := p.pool.Acquire(ctx)
		if err != nil {
			return err
		}
		defer conn.Release()
	}
	return nil
}

// findPrograms returns the directory of initdb and postgres. Debian does not put it into PATH.
func findPrograms() (string, error) {
	if initdb, err := exec.LookPath("initdb"); err == nil {
		initdb, err = filepath.EvalSymlinks(initdb) // the other programs may have no links
		return filepath.Dir(initdb), err
	}
	installed, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb") // the pattern is valid
	if len(installed) == 0 {
		return "", errors.New("initdb is not in PATH: install PostgreSQL's server, or name the other suites")
	}
	return filepath.Dir(installed[len(installed)-1]), nil
}

// makeHome makes the server's directory, and returns who runs the server, or nil for the present user.
func makeHome(dir string) (*syscall.Credential, error) {
	if err := os.Mkdir(dir, 0o700); err != nil || os.Getuid() != 0 {
		return nil, err
	}
	return &syscall.Credential{Uid: nobody, Gid: nobody}, errors.Join(os.Chmod(filepath.Dir(dir), 0o711), os.Chown(dir, nobody, nobody))
}

// The columns of the indexes that an account's fills need, and of those for other lookups and for queries.
var (
	fillsIndexes = []string{"maker_account, time", "taker_account, time"}
	otherIndexes = []string{"time", "instrument, time"}
)

func (p *postgres) index(ctx context.Context, indexes []string) error {
	for _, indexed := range indexes {
		if _, err := p.pool.Exec(ctx, "create index on trades ("+indexed+")"); err != nil {
			return err
		}
	}
	if _, err := p.pool.Exec(ctx, "vacuum analyze"); err != nil {
		return err
	}
	_, err := p.pool.Exec(ctx, "checkpoint")
	return err
}

func (p *postgres) store(ctx context.Context, trades []timed) error {
	number := func(d countinghouse.Decimal) pgtype.Numeric {
		return pgtype.Numeric{Int: big.NewInt(d.Units), Exp: -int32(d.Scale), Valid: true}
	}
	rows := make([][]any, len(trades))
	for i := range trades {
		t := &trades[i]
		var ids [3]pgtype.UUID
		if err := errors.Join(ids[0].Scan(t.IDText), ids[1].Scan(t.MakerOrderText), ids[2].Scan(t.TakerOrderText)); err != nil {
			return err
		}
		rows[i] = []any{
			t.at, t.Instrument, number(t.Price), number(countinghouse.Decimal{Units: t.Volume, Scale: 4}), "buy", ids[0], ids[1], ids[2],
			t.MakerAccountText, t.TakerAccountText, t.MakerFeeAsset, number(t.MakerFee), t.TakerFeeAsset, number(t.TakerFee),
		}
	}
	if len(rows) == 1 {
		_, err := p.pool.Exec(ctx, "insert into trades values ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14) on conflict do nothing", rows[0]...)
		return err
	}
	_, err := p.pool.CopyFrom(ctx, pgx.Identifier{"trades"}, strings.Split(columns, ", "), pgx.CopyFromRows(rows))
	return err
}

func (p *postgres) lastFills(ctx context.Context, account string) ([]string, error) {
	return p.find(ctx, fillsQuery, account, idColumn)
}

// trade needs no instrument, because the id is the key.
func (p *postgres) trade(ctx context.Context, id, _ string) ([]string, error) {
	return p.find(ctx, "select "+columns+" from trades where trade_id = $1", id, idColumn)
}

func (p *postgres) newestTrades(ctx context.Context, instrument string) ([]string, error) {
	return p.find(ctx, marketQuery, instrument, idColumn)
}

// find makes a string of each value, as the client of up does.
func (p *postgres) find(ctx context.Context, query, argument string, keyColumn int) ([]string, error) {
	rows, err := p.pool.Query(ctx, query, pgx.QueryResultFormats{pgx.TextFormatCode}, argument)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, func(row pgx.CollectableRow) (string, error) {
		values := make([]string, len(row.RawValues()))
		for i, value := range row.RawValues() {
			values[i] = string(value)
		}
		return values[keyColumn], nil
	})
}

func (p *postgres) settle(ctx context.Context) error {
	return p.await(ctx, func(ctx context.Context) error {
		return p.expect(ctx, "select coalesce(bool_and(replay_lsn >= sent_lsn), true) from pg_stat_replication")
	})
}
