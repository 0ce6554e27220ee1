package main

import (
	"os"
	"path/filepath"
	"testing"
)

func TestClusterDomain(t *testing.T) {
	path := filepath.Join(t.TempDir(), "resolv.conf")
	for text, want := range map[string]string{
		"nameserver 10.96.0.10\nsearch system.svc.east.example svc.east.example east.example\n": "east.example",
		"search svc.svc.cluster.local.": "cluster.local",
		"search example.com\n":          "",
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := clusterDomain(path); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}
