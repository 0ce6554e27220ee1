package main

import "testing"

func TestACopyInAnotherNamespaceDoesNotExport(t *testing.T) {
	for _, c := range []struct {
		owner, namespace string
		exports          bool
	}{{"live", "live", true}, {"live", "copy", false}, {"live", "", false}, {"", "copy", true}, {"", "", true}} {
		if err := checkOwner(c.owner, c.namespace, "s3://lakes/live"); (err == nil) != c.exports {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
