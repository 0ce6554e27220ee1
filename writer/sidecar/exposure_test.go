package sidecar

import "testing"

func TestAnOpenServerRefusesOtherNames(t *testing.T) {
	open := Exposure{Insecure: true, Hosts: []string{"store"}}
	for host, want := range map[string]bool{"192.0.2.1:7071": true, "[2001:db8::1]:1": true, "Store:7071": true, "store.example:7071": false, "": false} {
		if open.answersTo(host) != want {
			t.Errorf("%q: want %t", host, want)
		}
		if new(Exposure).answersTo(host) {
			t.Errorf("a closed server answers to %q", host)
		}
	}
}
