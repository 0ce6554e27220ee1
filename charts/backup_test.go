package charts

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/countinghouse/countinghouse/internal/cli/program"
)

// programs returns the rendered containers by name.
func programs(t *testing.T, values string) map[string]corev1.Container {
	t.Helper()
	all := map[string]corev1.Container{}
	for _, o := range render(t, values) {
		if spec, _ := pod(o); spec != nil {
			for _, c := range spec.Containers {
				all[c.Name] = c
			}
		}
	}
	return all
}

func TestTheReleaseThatWritesHasALakeByDefault(t *testing.T) {
	const exchange = "exchange: {enabled: true}\n"
	for values, image := range map[string]string{
		"": "",
		exchange + "image: {repository: r.example/ch, tag: a}":                           "r.example/ch-lake:a",
		exchange + "history: {enabled: false}":                                           "",
		"engine: {enabled: true}\nhistory: {image: {repository: r.example/own, tag: b}}": "r.example/own:b",
	} {
		all := programs(t, values)
		if got := all["exporter"].Image; got != image {
			t.Errorf("%s: the exporter has the image %q, want %q", values, got, image)
		}
		asks := slices.Contains(append(all["exchange"].Args, all["writer"].Args...), "--exporter=x-history-checkpoints:7300")
		if asks != (image != "") {
			t.Errorf("%s: the writer asks the exporter: %v", values, asks)
		}
	}
}

func TestTheDefaultLakeNeedsACertificateToo(t *testing.T) {
	_, stderr, err := template(t, "exchange: {enabled: true, tls: {secretName: own}}")
	if err == nil || !strings.Contains(stderr, "history.tls.secretName") {
		t.Errorf("%v: %s", err, stderr)
	}
}

func TestOnlyServersWithoutTLSAreInsecure(t *testing.T) {
	const catalog = "catalog: {enabled: true, tokenSecretName: t}"
	for values, want := range map[string][]string{
		"exchange: {enabled: true}":                                 nil,
		"exchange: {enabled: true, tls: {enabled: false}}":          {"exchange", "exporter"},
		"exchange: {enabled: true}\nhistory: {" + catalog + "}":     {"exporter"},
		"engines: [{name: a, shards: []}]\nview: {" + catalog + "}": {"catalog"},
	} {
		for name, c := range programs(t, values) {
			isInsecure := slices.Contains(c.Env, corev1.EnvVar{Name: program.InsecureVariable, Value: "true"})
			if isInsecure != slices.Contains(want, name) {
				t.Errorf("%s: %s is insecure: %v", values, name, isInsecure)
			}
			if name == "exporter" && slices.Contains(c.Args, "--tls-dir=/tls") == slices.Contains(want, "exchange") {
				t.Errorf("%s: exchange and exporter disagree about TLS", values)
			}
		}
	}
}
