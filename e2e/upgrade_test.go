package e2e

import (
	"fmt"
	"path/filepath"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	v1 "github.com/countinghouse/countinghouse/api/v1"
)

// releasedSource returns a directory with the source of a release, from the repository's history.
func releasedSource(t *testing.T, commit string) string {
	t.Helper()
	dir := t.TempDir()
	if commit == "" {
		t.Fatal("E2E_RELEASE is not set: use make e2e, or name the commit to upgrade from")
	}
	archive := filepath.Join(t.TempDir(), "source.tar")
	run(t, "..", nil, "git", "archive", "--output", archive, commit)
	run(t, dir, nil, "tar", "-xf", archive)
	return dir
}

func buildRelease(t *testing.T, commit string) build {
	t.Helper()
	source, image := releasedSource(t, commit), "countinghouse:e2e-"+commit
	run(t, source, nil, "make", "images", "IMAGE="+image, "GIT_DESC="+commit)
	return build{image, filepath.Join(source, chart)}
}

// upgradeRelease upgrades CRD, operator and exchange from the installed release, as docs/operating/upgrade.md says. The members keep
// running the release's build.
func (s *suite) upgradeRelease(t *testing.T) {
	before := s.podUIDs(t)
	crd := new(unstructured.Unstructured)
	if err := yaml.Unmarshal([]byte(s.helm(t, "show", "crds", chart)), crd); err != nil {
		t.Fatal(err)
	}
	if err := s.Apply(t.Context(), client.ApplyConfigurationFromUnstructured(crd), client.FieldOwner("kubectl"), client.ForceOwnership); err != nil {
		t.Fatal(err)
	}
	s.switchTo(t, s.today(), before)
	for _, name := range s.trader.shards {
		haveImage(t, s.released.image, s.pods(t, namespace, name)...)
	}
}

// switchTo gives operator and exchange another build. The members must keep the pods that they had before.
func (s *suite) switchTo(t *testing.T, b build, before map[string]string) {
	t.Helper()
	s.installed = b.image
	s.helm(t, "upgrade", release, b.chart, "--values="+s.values(t, withExchange(t, "10s")), "--wait", "--timeout=3m")
	s.helm(t, "test", release)
	s.healthy(t)
	if after := s.podUIDs(t); fmt.Sprint(after) != fmt.Sprint(before) {
		t.Errorf("members were restarted: %v, then %v", before, after)
	}
	var exchange corev1.Pod
	if err := s.Get(t.Context(), client.ObjectKey{Namespace: namespace, Name: exchangeName + "-0"}, &exchange); err != nil {
		t.Fatal(err)
	}
	haveImage(t, b.image, exchange)
}

// rolloutImage gives all shards today's image.
func (s *suite) rolloutImage(t *testing.T) {
	if s.released.image == s.image {
		t.Log("E2E_RELEASE_IMAGE is not set: limits are changed in place of the image")
	}
	s.roll(t, map[string]string{"accounts": s.image, "index": s.image, "futures": s.image})
}

// roll sets the shards' images, and waits until the pods are replaced, one at a time in each shard.
func (s *suite) roll(t *testing.T, images map[string]string) {
	t.Helper()
	for name, image := range images {
		s.change(t, namespace, name, func(x *v1.InstrumentShard) {
			if x.Spec.Image = image; s.released.image == s.image {
				x.Spec.Limits.Queries++
			}
		})
	}
	for name, image := range images {
		s.settled(t, namespace, name)
		haveImage(t, image, s.pods(t, namespace, name)...)
	}
}

func haveImage(t *testing.T, image string, pods ...corev1.Pod) {
	t.Helper()
	for _, p := range pods {
		if got := p.Spec.Containers[0].Image; got != image {
			t.Errorf("pod %s has image %s, not %s", p.Name, got, image)
		}
	}
}
