package pod

import "testing"

func TestPlaceInResolvConf(t *testing.T) {
	for text, want := range map[string]Place{
		"nameserver 10.96.0.10\nsearch system.svc.east.example svc.east.example east.example\n": {"system", "east.example"},
		"search svc.svc.cluster.local.": {"svc", "cluster.local"},
		"search example.com\n":          {},
		"":                              {},
	} {
		if got := placeIn(text); got != want {
			t.Errorf("%q: %+v, want %+v", text, got, want)
		}
	}
}
