package main

import (
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lab/testkit/identitytest"
	"github.com/countinghouse/countinghouse/lab/testkit/testcluster"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// Commands that read a cluster work with a certificate. They are refused without one, or if its role may not read.
func TestCommandsWithCertificates(t *testing.T) {
	ca := identitytest.Authority(t, "test")
	dirOf := func(id identity.Identity) string {
		d := identitytest.NewDir(t)
		d.Put(identitytest.Pair(t, ca, id), identitytest.Bundle(ca))
		return d.Path
	}
	role := func(r identity.Role) identity.Identity { return identity.Identity{Cluster: "test", Role: r} }
	shards := testcluster.StartWith(t, localcluster.Options{
		Args:   []string{"--tls-dir", dirOf(identity.Identity{Cluster: "test", Role: identity.Node, Shard: "s1"})},
		Shards: []localcluster.Shard{{Name: "s1", Instruments: []string{"IF2501"}, Replicas: 1}},
		Client: client.Options{TLS: identitytest.Source(t, ca, role(identity.Operator))},
	}).MapPath
	reader, operator := dirOf(role(identity.Reader)), dirOf(role(identity.Operator))
	for _, args := range [][]string{
		{"stats", "--tls-dir", reader}, {"scan", "IF2501", "--tls-dir", reader}, {"verify", "--tls-dir", operator},
	} {
		if _, _, err := execute(t, append(args, "--shards", shards)...); err != nil {
			t.Errorf("%v: %v", args, err)
		}
	}
	for _, bad := range []struct {
		args []string
		code int
		want string
	}{
		{[]string{"scan", "IF2501", "--timeout", "300ms"}, program.ExitUnavailable, "shard s1"},
		{[]string{"verify", "--tls-dir", reader}, program.ExitUnavailable, "role reader may not call"},
		{[]string{"scan", "IF2501", "--tls-dir", dirOf(role(identity.Trader))}, program.ExitFailed, "role trader may not call"},
		{[]string{"scan", "IF2501", "--tls-dir", dirOf(identity.Identity{Cluster: "other", Role: identity.Reader})}, program.ExitUsage, "spiffe://other/reader"},
		{[]string{"scan", "IF2501", "--tls-dir", "/nonexistent"}, program.ExitUsage, "--tls-dir"},
	} {
		out, _, err := execute(t, append(bad.args, "--shards", shards)...)
		if err == nil || program.ExitCode(err) != bad.code || !strings.Contains(out+err.Error(), bad.want) {
			t.Errorf("%v: exit code %d, %v", bad.args, program.ExitCode(err), err)
		}
	}
}
