package charts

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/resource"
)

func TestExporterSQLAndRestoreTakeTheSameCatalog(t *testing.T) {
	for settings, want := range map[string]string{
		`{url: "https://c?warehouse=w", tokenSecretName: login}`: "--catalog-url=https://c?warehouse=w --catalog-token-file=/catalog-login/token",
		`{url: "https://c", credentialSecretName: login, oauthURL: "https://o", oauthScope: "a: b"}`: "--catalog-url=https://c " +
			"--catalog-credential-file=/catalog-login/credential --catalog-oauth-url=https://o --catalog-oauth-scope=a: b",
	} {
		check := func(all map[string]corev1.Container, volumes map[string]corev1.VolumeSource) {
			for name, c := range all {
				args := slices.DeleteFunc(c.Args, func(arg string) bool { return !strings.HasPrefix(arg, "--catalog") })
				if strings.Join(args, " ") != want || mounts(&c)["catalog-login"] != "/catalog-login" || volumes["catalog-login"].Secret.SecretName != "login" {
					t.Errorf("%s: %s has %q and %v", settings, name, args, mounts(&c))
				}
			}
		}
		check(containers(t, render(t, "history: {enabled: true, sql: {enabled: true}, externalCatalog: "+settings+"}"), "x-history"))
		var shard v1.InstrumentShard
		if err := yaml.UnmarshalStrict([]byte("spec: {restore: {externalCatalog: "+settings+"}}"), &shard); err != nil {
			t.Fatal(err)
		}
		pod, err := resource.Restore(&shard)
		if err != nil {
			t.Fatal(err)
		}
		check(partsOf(&pod.Spec))
	}
}

func TestCatalogSettingsMustFit(t *testing.T) {
	for settings, want := range map[string]string{
		`null`: "",
		`{url: "https://c"}, catalog: {enabled: true, tokenSecretName: a}`: "one catalog",
	} {
		_, stderr, err := template(t, "history: {enabled: true, externalCatalog: "+settings+"}")
		if (err == nil) != (want == "") || !strings.Contains(stderr, want) {
			t.Errorf("%s: %v: %s", settings, err, stderr)
		}
	}
}
