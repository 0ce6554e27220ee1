package e2e

import (
	"bufio"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"
)

// The playground of compose.yaml runs in its container, and ends when it is told to.
func TestPlaygroundInAContainer(t *testing.T) {
	text, err := os.ReadFile("../compose.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var file struct {
		Volumes  any `json:"volumes"`
		Services struct {
			Up         any `json:"up"`
			Playground struct {
				Image           string   `json:"image"`
				Profiles        []string `json:"profiles"`
				Command         []string `json:"command"`
				NetworkMode     string   `json:"network_mode"`
				PID             string   `json:"pid"`
				Tmpfs           []string `json:"tmpfs"`
				StopGracePeriod string   `json:"stop_grace_period"`
			} `json:"playground"`
		} `json:"services"`
	}
	if err := yaml.UnmarshalStrict(text, &file); err != nil {
		t.Fatal(err)
	}
	run(t, "..", nil, "make", "images")
	s := &file.Services.Playground
	args := []string{"run", "--rm", "--name", "countinghouse-playground", "--network", s.NetworkMode, "--pid", s.PID}
	for _, at := range s.Tmpfs {
		args = append(args, "--tmpfs", at)
	}
	image := strings.TrimSuffix(strings.TrimPrefix(s.Image, "${IMAGE:-"), "}")
	cmd := exec.CommandContext(t.Context(), "docker", append(append(append(args, image), s.Command...), "-o", "json")...)
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = exec.Command("docker", "rm", "--force", "countinghouse-playground").Run() }) // gone, if all went well
	line, err := bufio.NewReader(out).ReadBytes('\n')
	if err != nil {
		t.Fatal(err)
	}
	var where struct{ HTTP string }
	if err := json.Unmarshal(line, &where); err != nil {
		t.Fatalf("%v: %s", err, line)
	}
	answer, err := http.Get(where.HTTP + "/v1/instruments")
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	if body, err := io.ReadAll(answer.Body); err != nil || !strings.Contains(string(body), "IF2501") {
		t.Errorf("%v: %s", err, body)
	}
	grace, err := time.ParseDuration(s.StopGracePeriod)
	if err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	run(t, ".", nil, "docker", "stop", "--time", "60", "countinghouse-playground")
	if took := time.Since(began); cmd.Wait() != nil || took > grace {
		t.Errorf("it ended after %v: %v", took, cmd.ProcessState)
	}
}
