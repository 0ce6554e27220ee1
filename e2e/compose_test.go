package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"
)

// withoutCompose returns pairs of the manual's Compose commands and Docker's own, for the service up of compose.yaml.
// So the suite needs no Compose, and uses the lake's image instead of building another. flags are added to the service's command.
func withoutCompose(t *testing.T, flags string) []string {
	t.Helper()
	text, err := os.ReadFile("../compose.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var file struct {
		Services struct {
			Up struct {
				Command         []string `json:"command"`
				Ports           []string `json:"ports"`
				Volumes         []string `json:"volumes"`
				Restart         string   `json:"restart"`
				StopGracePeriod string   `json:"stop_grace_period"`
			} `json:"up"`
		} `json:"services"`
	}
	if err := yaml.Unmarshal(text, &file); err != nil {
		t.Fatal(err)
	}
	up := file.Services.Up
	grace, err := time.ParseDuration(up.StopGracePeriod)
	if err != nil {
		t.Fatal(err)
	}
	run := "docker run -v ch-" + strings.Join(up.Volumes, " -v ch-")
	return []string{
		"docker compose up", fmt.Sprintf("%s -d --name ch-up --restart %s --stop-timeout %.0f -p %s LAKE_IMAGE:TAG %s %s\n%s",
			run, up.Restart, grace.Seconds(), strings.Join(up.Ports, " -p "), strings.Join(up.Command, " "), flags, awaitUp),
		"docker compose exec up", "docker exec ch-up",
		"docker compose cp up:", "docker cp ch-up:",
		"docker compose stop", "docker stop ch-up",
		"docker compose run", run,
		" up /countinghouse", " LAKE_IMAGE:TAG /countinghouse",
	}
}

// awaitUp waits, as a person would, until up has printed its commands.
const awaitUp = `timeout 120 sh -c 'until docker logs ch-up 2>&1 | grep -q /v1/publish; do sleep 0.2; done'`
