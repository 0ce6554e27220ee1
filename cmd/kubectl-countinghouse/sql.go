package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	corev1 "k8s.io/api/core/v1"

	"github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/identity"
)

const (
	sqlContainer = "sql"
	sqlPort      = 5432
)

// sqlProblem judges an SQL server whose probe has passed. Since v0.7 the probe runs a query. An earlier server passes it
// whatever happens, as after a rollback that leaves it with a later lake, so it gets a query from here.
func (s *session) sqlProblem(ctx context.Context, pod *corev1.Pod, gauges map[string]float64) string {
	if _, checksItself := gauges["countinghouse_sql_failing"]; checksItself {
		return ""
	}
	err := s.queryTrades(ctx, pod)
	var answer *pgconn.PgError
	switch {
	case err == nil:
		return ""
	case errors.As(err, &answer):
		cause, _, _ := strings.Cut(answer.Message, "\n")
		return "fails queries: " + cause + ". It is of v0.6 or earlier, and cannot read a lake that a later exporter has written: after a rollback, upgrade it again"
	}
	return "is of v0.6 or earlier, and could not be sent a query: " + err.Error()
}

// queryTrades reads one trade as a reader of the server's cluster or view.
func (s *session) queryTrades(ctx context.Context, pod *corev1.Pod) error {
	reader, err := s.readerOf(ctx, pod)
	if err != nil {
		return err
	}
	config, err := pgconn.ParseConfig("host=127.0.0.1 dbname=countinghouse user=status sslmode=disable")
	if err != nil {
		return err
	}
	config.Password = "" // one from the user's environment is meant for another server
	config.TLSConfig = reader.ClientConfig(identity.Identity{Cluster: reader.Self().Cluster, Role: identity.Exporter})
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	config.DialFunc = func(context.Context, string, string) (net.Conn, error) {
		socket, err := s.reach(ctx, s.namespace, pod.Name, sqlPort)
		if err == nil {
			context.AfterFunc(ctx, func() { _ = socket.Close() }) // a forwarded port may ignore deadlines
		}
		return socket, err
	}
	conn, err := pgconn.ConnectConfig(ctx, config)
	if err != nil {
		return fmt.Errorf("no login: %s", err.Error()) // a refused login says nothing about queries
	}
	defer conn.Close(ctx)
	return conn.Exec(ctx, "SELECT * FROM trades LIMIT 1").Close()
}

// readerOf returns the reader's certificate of the cluster whose certificate an SQL server presents.
func (s *session) readerOf(ctx context.Context, pod *corev1.Pod) (*identity.Source, error) {
	i := slices.IndexFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == "tls" && v.Secret != nil })
	if i < 0 {
		return nil, errors.New("its pod has no secret as the volume tls")
	}
	server, err := s.certificateIn(ctx, pod.Spec.Volumes[i].Secret.SecretName)
	if err != nil {
		return nil, err
	}
	return s.certificateIn(ctx, resource.RoleSecret(server.Self().Cluster, string(identity.Reader)))
}
