package main

import (
	"crypto/tls"
	"net"
	"net/http"

	"github.com/jackc/pgx/v5/pgproto3"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	built "github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/identity/identitytest"
)

// oldSQLServer adds a server of v0.6, which passes its probes, and gives one answer to a query.
func oldSQLServer(answer pgproto3.BackendMessage) func(*world) {
	return func(w *world) {
		ca := identitytest.Authority(w.t, "view")
		for _, role := range []identity.Role{identity.Reader, identity.Exporter} {
			pair := identitytest.Pair(w.t, ca, identity.Identity{Cluster: "view", Role: role})
			w.create(&corev1.Secret{
				ObjectMeta: metav1.ObjectMeta{Namespace: "trading", Name: built.RoleSecret("view", string(role))},
				Data:       map[string][]byte{identity.CertFile: pair.Cert, identity.KeyFile: pair.Key, identity.TrustFile: identitytest.Bundle(ca)},
			})
		}
		pod := serverPod("old", "history")
		pod.Spec.Volumes = []corev1.Volume{{Name: "tls", VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: "view-exporter-tls"}}}}
		w.answers(pod, http.StatusOK, "")

		l := loopback(w.t)
		w.t.Cleanup(func() { l.Close() })
		w.addrs["old:5432"] = l.Addr().String()
		config := identitytest.Source(w.t, ca, identity.Identity{Cluster: "view", Role: identity.Exporter}).ServerConfig()
		go func() {
			for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
				answerQuery(conn, config, answer)
			}
		}()
	}
}

// answerQuery ignores errors, because the client reports them.
func answerQuery(conn net.Conn, config *tls.Config, answer pgproto3.BackendMessage) {
	defer conn.Close()
	_, _ = pgproto3.NewBackend(conn, conn).ReceiveStartupMessage() // the request for TLS
	_, _ = conn.Write([]byte("S"))
	secure := tls.Server(conn, config)
	server := pgproto3.NewBackend(secure, secure)
	_, _ = server.ReceiveStartupMessage()
	for _, message := range []pgproto3.BackendMessage{&pgproto3.AuthenticationOk{}, answer} {
		server.Send(message)
		server.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
		_ = server.Flush()
		_, _ = server.Receive()
	}
}
