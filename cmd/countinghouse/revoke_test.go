package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/identity/revocation"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lab/testkit/identitytest"
)

func TestRevoke(t *testing.T) {
	ca := identitytest.Authority(t, "demo")
	dirOf := func(cluster string) string {
		d := identitytest.NewDir(t)
		d.Put(identitytest.Pair(t, ca, identity.Identity{Cluster: cluster, Role: identity.Reader}), identitytest.Bundle(ca))
		return d.Path
	}
	leaked, server := dirOf("demo"), dirOf("demo")
	cert := filepath.Join(leaked, identity.CertFile)
	for _, c := range []struct {
		args  []string
		code  int
		says  string
		lines int
	}{
		{[]string{filepath.Join(leaked, identity.TrustFile), server}, 2, "not the certificate of a role", 0},
		{[]string{filepath.Join(leaked, identity.KeyFile), server}, 2, "no certificate in PEM", 0},
		{[]string{cert, dirOf("other")}, 2, "belongs to cluster other", 0},
		{[]string{cert, t.TempDir(), server}, 2, "give a program's --tls-dir", 1},
		{[]string{cert, server, leaked}, 0, "holds the revoked certificate", 1},
	} {
		var out strings.Builder
		code := program.Run(t.Context(), newRoot(), append([]string{"revoke"}, c.args...), &out, &out)
		list, _ := os.ReadFile(filepath.Join(server, revocation.File))
		if code != c.code || !strings.Contains(out.String(), c.says) || strings.Count(string(list), "\n") != c.lines {
			t.Errorf("%v: exit %d, %s, list %q", c.args, code, &out, list)
		}
	}
	if _, err := identity.Open(leaked, identity.Options{}); err == nil || !strings.Contains(err.Error(), "is revoked") {
		t.Error(err)
	}
}
