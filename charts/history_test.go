package charts

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/countinghouse/countinghouse/controllers/resource"
)

// containers returns a Deployment's containers by name, and its volume sources.
func containers(t *testing.T, objects []object, name string) (map[string]corev1.Container, map[string]corev1.VolumeSource) {
	t.Helper()
	return partsOf(&find[appsv1.Deployment](t, objects, "Deployment", name).Spec.Template.Spec)
}

func partsOf(spec *corev1.PodSpec) (map[string]corev1.Container, map[string]corev1.VolumeSource) {
	all, volumes := map[string]corev1.Container{}, map[string]corev1.VolumeSource{}
	for _, c := range spec.Containers {
		all[c.Name] = c
	}
	for _, v := range spec.Volumes {
		volumes[v.Name] = v.VolumeSource
	}
	return all, volumes
}

// mounts returns a container's volume mounts.
func mounts(c *corev1.Container) map[string]string {
	all := map[string]string{}
	for _, m := range c.VolumeMounts {
		all[m.Name] = m.MountPath
	}
	return all
}

func TestHistoryOnAVolume(t *testing.T) {
	objects := render(t, "history: {enabled: true, sql: {enabled: true}}")
	all, volumes := containers(t, objects, "x-history")
	for name, c := range all {
		if !slices.Contains(c.Args, "--lake=/lake") || mounts(&c)["lake"] != "/lake" || mounts(&c)["tls"] != "/tls" {
			t.Errorf("%s has the arguments %v and the mounts %v", name, c.Args, mounts(&c))
		}
	}
	if sql := all["sql"]; mounts(&sql)["tmp"] != "/tmp" {
		t.Error("queries have no room for temporary files")
	}
	if name := volumes["tls"].Secret.SecretName; name != "countinghouse-exporter-tls" {
		t.Errorf("the certificate is %s", name)
	}
	claim := find[corev1.PersistentVolumeClaim](t, objects, "PersistentVolumeClaim", volumes["lake"].PersistentVolumeClaim.ClaimName)
	if claim.Annotations["helm.sh/resource-policy"] != "keep" {
		t.Error("the lake goes with the chart")
	}
	if how := find[appsv1.Deployment](t, objects, "Deployment", "x-history").Spec.Strategy.Type; how != appsv1.RecreateDeploymentStrategyType {
		t.Errorf("strategy %s: the next pod could wait for the volume of the last", how)
	}
	findsShards(t, &find[appsv1.Deployment](t, objects, "Deployment", "x-history").Spec.Template.Spec, resource.ShardMap("countinghouse"))
}

func TestHistoryInS3(t *testing.T) {
	objects := render(t, everything)
	all, volumes := containers(t, objects, "x-history")
	if len(all) != 2 || volumes["lake"].PersistentVolumeClaim != nil {
		t.Errorf("%d containers, the lake's volume is %+v", len(all), volumes["lake"])
	}
	for name, c := range all {
		if !slices.Contains(c.Args, "--lake=s3://history/demo") || c.EnvFrom[0].SecretRef.Name != "history-s3" || mounts(&c)["authorities"] != "/etc/ssl/certs" {
			t.Errorf("%s: arguments %v, variables from %+v, mounts %v", name, c.Args, c.EnvFrom, mounts(&c))
		}
	}
	sql := all["sql"]
	if !slices.Contains(sql.Args, "--password-file=/passwords/passwords") || volumes["passwords"].Secret.SecretName != "history-passwords" {
		t.Errorf("arguments %v, passwords from %+v", sql.Args, volumes["passwords"])
	}
	leads := func(service string, to *corev1.Container, ports ...int32) {
		t.Helper()
		found := find[corev1.Service](t, objects, "Service", service).Spec.Ports
		for i, p := range found {
			if i >= len(ports) || p.Port != ports[i] || !slices.Contains(portNames(to), p.TargetPort.StrVal) {
				t.Errorf("the Service %s leads to %+v, the server has %v", service, p, portNames(to))
			}
		}
		if len(found) != len(ports) {
			t.Errorf("the Service %s has %d ports, want %d", service, len(found), len(ports))
		}
	}
	leads("x-history", &sql, 5432, 5433)
	exporter := all["exporter"]
	leads("x-history-catalog", &exporter, 8181)
	leads("x-history-checkpoints", &exporter, 7300)
	if !slices.Contains(exporter.Args, "--catalog-listen-token-file="+mounts(&exporter)["catalog"]+"/token") || volumes["catalog"].Secret.SecretName != "history-catalog" {
		t.Errorf("arguments %v, the token from %+v", exporter.Args, volumes["catalog"])
	}
}

func TestOnlyALakeOutsideTheNamespaceHasAnOwner(t *testing.T) {
	for values, isOutside := range map[string]bool{"": false, "lake: s3://b/p": true, "externalCatalog: {url: 'https://c'}": true} {
		all, _ := containers(t, render(t, "history: {enabled: true, "+values+"}"), "x-history")
		if env := all["exporter"].Env; slices.Contains(env, corev1.EnvVar{Name: "COUNTINGHOUSE_LAKE_OWNER", Value: namespace}) != isOutside {
			t.Errorf("with %q the exporter has %v", values, env)
		}
	}
}

func portNames(c *corev1.Container) (names []string) {
	for _, p := range c.Ports {
		names = append(names, p.Name)
	}
	return names
}

func TestALakesNameIsNotTakenForYAML(t *testing.T) {
	const lake = "s3://history/a: b #1 历史"
	all, _ := containers(t, render(t, strings.Replace(everything, "s3://history/demo", strconv.Quote(lake), 1)), "x-history")
	for name, c := range all {
		if !slices.Contains(c.Args, "--lake="+lake) {
			t.Errorf("%s: arguments %q", name, c.Args)
		}
	}
}
