package controllers

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/countinghouse/countinghouse/api/v1"
)

func (w *world) expectImage(want string) {
	w.t.Helper()
	w.expect()
	for id := range w.members {
		if got := w.pod(id).Spec.Containers[0].Image; got != want {
			w.t.Errorf("member %s runs %s, want %s", id, got, want)
		}
	}
}

func TestOnlyTheSpecTakesAnImageBack(t *testing.T) {
	const older = "countinghouse:older"
	for name, happens := range map[string]func(*world){
		"the pod is deleted": func(w *world) { w.must(w.client.Delete(w.t.Context(), w.pod("futures-0"))) },
		"members join":       func(w *world) { w.spec(func(s *v1.InstrumentShardSpec) { s.Replicas = 3 }) },
		"the shard is applied again": func(w *world) {
			w.deleteShard()
			w.createShard(1)
		},
		"it is restored, with a claim written by hand": func(w *world) {
			shard, claims := w.loseAll("futures-0")
			claims["futures-0"].Annotations = nil
			w.restore(claims["futures-0"])
			w.restore(shard)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			ran := w.defaults.Image
			w.runs(1)
			w.defaults.Image = older
			happens(w)
			w.converge()
			w.expectImage(ran)
			w.spec(func(s *v1.InstrumentShardSpec) { s.Image = older })
			w.converge()
			w.expectImage(older)
		})
	}
}

func TestAnImageStaysWhenTheSpecDropsIt(t *testing.T) {
	w := newWorld(t)
	w.runs(1)
	for _, image := range []string{"countinghouse:newer", "", brokenImage, ""} {
		w.spec(func(s *v1.InstrumentShardSpec) { s.Image = image })
		w.converge()
	}
	w.expectImage("countinghouse:newer")
}

func TestAnImageIsRememberedAsItWasBeforeAdmission(t *testing.T) {
	w := newWorld(t)
	w.admit = func(pod *corev1.Pod) { pod.Spec.Containers[0].Image = "mirror/" + pod.Spec.Containers[0].Image }
	w.runs(1)
	w.must(w.client.Delete(t.Context(), w.pod("futures-0")))
	w.converge()
	w.expectImage("mirror/" + w.defaults.Image)
}

func TestADefaultImageThatNeverRanIsCorrected(t *testing.T) {
	w := newWorld(t)
	w.pullsNothingBad()
	w.defaults.Image = badImage
	w.runs(1)
	w.defaults.Image = fixedImage
	w.converge()
	w.expectImage(fixedImage)
}
