package postgres

// This file keeps three copies in both systems. Each answers once two of them are synced.

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/countinghouse/countinghouse/bench/child"
	"github.com/countinghouse/countinghouse/bench/results"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

const copies = 3

// threeCopies gives PostgreSQL the indexes of the lookups, because each of our members builds its own.
func (c *contest) threeCopies(ctx context.Context) error {
	theirs, err := startPostgres(ctx, filepath.Join(c.dir, "primary"))
	if err != nil {
		return fmt.Errorf("start PostgreSQL: %w", err)
	}
	defer theirs.stop()
	if err := theirs.index(ctx, slices.Concat(fillsIndexes, otherIndexes)); err != nil {
		return err
	}
	for i := range copies - 1 {
		standby := new(postgres)
		defer standby.stop()
		if err := standby.follow(ctx, filepath.Join(c.dir, fmt.Sprint("standby-", i)), theirs); err != nil {
			return fmt.Errorf("start a standby of PostgreSQL: %w", err)
		}
	}
	if err := theirs.requireQuorum(ctx); err != nil {
		return err
	}
	ours := new(members)
	defer ours.stop()
	if err := ours.start(ctx, filepath.Join(c.dir, "members"), c.instruments); err != nil {
		return fmt.Errorf("start three members: %w", err)
	}
	replicated := *c
	replicated.hasCopies = true
	return replicated.measureWrites(ctx, writingsWith(results.WithThreeCopies, &ours.up), theirs)
}

// follow starts a standby.
func (p *postgres) follow(ctx context.Context, dir string, primary *postgres) error {
	host, port, _ := net.SplitHostPort(primary.address)
	return p.run(ctx, dir, "pg_basebackup", "-h", host, "-p", port, "-U", "bench", "--write-recovery-conf", "--checkpoint", "fast")
}

// requireQuorum makes each commit wait for one of the standbys.
func (p *postgres) requireQuorum(ctx context.Context) error {
	for _, statement := range []string{"alter system set synchronous_standby_names = 'ANY 1 (*)'", "select pg_reload_conf()"} {
		if _, err := p.pool.Exec(ctx, statement); err != nil {
			return err
		}
	}
	return p.await(ctx, func(ctx context.Context) error {
		return p.expect(ctx, fmt.Sprintf("select count(*) = %d from pg_stat_replication where sync_state = 'quorum'", copies-1))
	})
}

// expect fails unless a query gives true.
func (p *postgres) expect(ctx context.Context, query string) error {
	var holds bool
	if err := p.pool.QueryRow(ctx, query).Scan(&holds); err != nil || holds {
		return err
	}
	return fmt.Errorf("not yet true: %s", query)
}

// members is a shard with a sidecar and an exporter. It serves only writes.
type members struct {
	up
	shard    *localcluster.Venue
	exporter *child.Process
}

func (m *members) start(ctx context.Context, dir string, instruments []string) error {
	node, err := child.Command("node")
	if err != nil {
		return err
	}
	shard := localcluster.Shard{Name: "s0", Replicas: copies, Instruments: append([]string{record.AccountStream}, instruments...)}
	m.shard, err = localcluster.StartVenue(ctx, localcluster.Options{Cluster: "bench", Dir: dir, Command: node, Shards: []localcluster.Shard{shard}})
	if err != nil {
		return err
	}
	free, err := m.ports.Free(1)
	if err != nil {
		return err
	}
	sidecar, sidecarErr := child.Command("sidecar", "--dir", filepath.Join(dir, "engine"), "--shards", m.shard.MapPath, "--listen", free[0])
	exporter, exporterErr := child.Exporter("--lake", filepath.Join(dir, "lake"), "--shards", m.shard.MapPath)
	if err := errors.Join(sidecarErr, exporterErr); err != nil {
		return err
	}
	if m.process, err = child.StartProcess(filepath.Join(dir, "sidecar.log"), sidecar...); err != nil {
		return err
	}
	if m.conn, err = grpc.NewClient(free[0], grpc.WithTransportCredentials(insecure.NewCredentials())); err != nil {
		return err
	}
	if err := m.await(ctx, func(ctx context.Context) error {
		m.conn.ResetConnectBackoff()
		return m.list(ctx, instruments)
	}); err != nil {
		return err
	}
	m.exporter, err = child.StartProcess(filepath.Join(dir, "exporter.log"), exporter...)
	return err
}

func (m *members) stop() {
	if m.exporter != nil {
		m.exporter.Stop(os.Interrupt)
	}
	m.up.stop()
	if m.shard != nil {
		m.shard.Close()
	}
}
