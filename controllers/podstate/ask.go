package podstate

import (
	"context"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/countinghouse/countinghouse/controllers/resource"
)

// answerBytesMax leaves room for a few more words in an event.
const answerBytesMax = 512

// Ask gets a path from a pod's port named metrics. It returns the status code, 0 without an answer, and the start of
// the body as one line.
func Ask(ctx context.Context, c *http.Client, pod *corev1.Pod, path string) (code int, text string) {
	containers := slices.Concat(pod.Spec.Containers, pod.Spec.InitContainers)
	if i := slices.IndexFunc(containers, func(c corev1.Container) bool { return c.Name == resource.ComponentWriter }); i >= 0 {
		containers = containers[i : i+1] // an engine beside it may have such a port too
	}
	for _, container := range containers {
		i := slices.IndexFunc(container.Ports, func(p corev1.ContainerPort) bool { return p.Name == "metrics" })
		if i < 0 || pod.Status.PodIP == "" {
			continue
		}
		address := net.JoinHostPort(pod.Status.PodIP, strconv.Itoa(int(container.Ports[i].ContainerPort)))
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+path, nil)
		if err != nil {
			return 0, ""
		}
		answer, err := c.Do(request)
		if err != nil {
			return 0, ""
		}
		defer answer.Body.Close()
		body, _ := io.ReadAll(io.LimitReader(answer.Body, answerBytesMax)) // the code counts even without it
		return answer.StatusCode, strings.Join(strings.Fields(strings.ToValidUTF8(string(body), "")), " ")
	}
	return 0, ""
}
