package controllers

import (
	"bytes"
	"strings"
	"testing"

	built "github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/identity/revocation"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

func TestARevokedCertificateIsReplacedAndListedUntilItExpires(t *testing.T) {
	long.Scenario(t)
	w := newWorld(t)
	w.createShard(3)
	w.converge()
	reader, exchange := built.RoleSecret("demo", "reader"), built.RoleSecret("demo", "exchange")
	leaked, other, list := w.secret(reader), w.secret(exchange), revocation.List{}
	list.Add(w.certs.parse(leaked.Data))
	other.Data[revocation.File] = list.Text()
	if err := w.client.Update(t.Context(), other); err != nil {
		t.Fatal(err)
	}
	w.converge()
	now := w.secret(reader)
	if bytes.Equal(now.Data[identity.KeyFile], leaked.Data[identity.KeyFile]) || !bytes.Equal(now.Data[identity.TrustFile], leaked.Data[identity.TrustFile]) {
		t.Error("want a new key from the same authority")
	}
	if !strings.Contains(now.Annotations[revocation.AnnotationEarlier], list.Lines()[0]) {
		t.Errorf("the replaced certificate is forgotten: %v", now.Annotations)
	}
	if !bytes.Equal(w.secret(exchange).Data[identity.CertFile], other.Data[identity.CertFile]) {
		t.Error("another certificate was replaced")
	}
	everywhere := func(want []byte) {
		t.Helper()
		for _, name := range []string{reader, exchange, built.NodeSecret(w.shard())} {
			if got := w.secret(name).Data[revocation.File]; !bytes.Equal(got, want) {
				t.Errorf("%s lists %q, want %q", name, got, want)
			}
		}
	}
	w.loseSecret(exchange)
	w.converge()
	for range 10 {
		everywhere(list.Text())
		w.pass(defaultCertificateLifetime / 10)
	}
	w.pass(2 * expiredKept)
	everywhere(nil)
}
