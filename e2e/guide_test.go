package e2e

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/countinghouse/countinghouse/api/v1"
)

// guideRelease is the release that docs/start/kind.md installs.
const guideRelease = "records"

// guideCommands returns the words of each command in the guide's section on the first trade, for the suite's namespace.
func guideCommands(t *testing.T) (commands [][]string) {
	t.Helper()
	text, err := os.ReadFile("../docs/start/kind.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(strings.ReplaceAll(string(text), "\\\n", ""), "\n## The first trade\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for line := range strings.Lines(section) {
		if strings.HasPrefix(line, "    bin/") {
			commands = append(commands, strings.Fields(strings.ReplaceAll(line, "--namespace trial", "--namespace "+namespace)))
		}
	}
	if len(commands) < 3 || len(commands) > 5 || commands[0][0] != "bin/helm" {
		t.Fatalf("want one helm install and at most four more commands: %q", commands)
	}
	return commands
}

// firstTrade runs the guide's commands with the suite's image. The last one serves the page.
func (s *suite) firstTrade(t *testing.T) {
	commands := guideCommands(t)
	repository, tag, _ := strings.Cut(s.image, ":")
	s.helm(t, append(commands[0][1:], "--set-string=image.repository="+repository+",image.tag="+tag, s.lakeImageFlag(), lakeOnControlPlane)...)
	var out string
	for _, words := range commands[1 : len(commands)-1] {
		out = run(t, "..", []string{"KUBECONFIG=" + s.kubeconfig}, words[0], append(words[1:], "--timeout=30s")...)
		t.Log(out)
	}
	if !strings.Contains(out, "traded 1 at 3921.4") || !strings.Contains(out, "stored") {
		t.Fatal("no trade was stored")
	}
	await(t, time.Minute, "the default lake has records", func(context.Context) error {
		screen, err := s.plugin(t, "status") // the trial's shard of one member may fail it
		if !regexp.MustCompile(`up to record [1-9]`).MatchString(screen) {
			return errors.Join(errors.New(screen), err)
		}
		return nil
	})
	page := s.servePage(t, commands[len(commands)-1])
	for path, want := range map[string]string{
		"": "<title>", "v1/instruments": "IF2501", "watch?instrument=IF2501": "3921.4",
		"watch/orders/IF2501/" + regexp.MustCompile(`\d+`).FindString(out): "3921.4", // from the shard
	} {
		await(t, time.Minute, "/"+path+" shows "+want, func(ctx context.Context) error { return pageShows(ctx, page+path, want) })
	}
}

// servePage runs a command until the test ends, and returns the URL that it prints.
func (s *suite) servePage(t *testing.T, words []string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), words[0], words[1:]...)
	cmd.Dir, cmd.Env, cmd.Stderr = "..", append(os.Environ(), "KUBECONFIG="+s.kubeconfig), os.Stderr
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	line, err := bufio.NewReader(out).ReadString('\n')
	url := regexp.MustCompile(`http://\S+/`).FindString(line)
	if url == "" {
		t.Fatalf("%v: %q, %v", words, line, err)
	}
	return url
}

// pageShows reads an answer, which may be a stream, up to a text.
func pageShows(ctx context.Context, url, want string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	for lines := bufio.NewReader(answer.Body); ; {
		switch line, err := lines.ReadString('\n'); {
		case answer.StatusCode == http.StatusOK && strings.Contains(line, want):
			return nil
		case err != nil:
			return fmt.Errorf("%s: %s: %w", answer.Status, line, err)
		}
	}
}

// holdExchanges keeps the journal's only member of the guide's release down. Neither an eviction nor a rollout may then
// stop an exchange.
func (s *suite) holdExchanges(t *testing.T) {
	s.change(t, namespace, "accounts", func(x *v1.InstrumentShard) { x.Spec.Hibernated = true })
	set := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: guideRelease + "-exchange"}}
	for _, name := range []string{set.Name + "-0", set.Name + "-1"} {
		await(t, time.Minute, "the eviction of "+name+" waits", func(ctx context.Context) error {
			err := s.set.PolicyV1().Evictions(namespace).Evict(ctx, &policyv1.Eviction{
				ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}, DeleteOptions: &metav1.DeleteOptions{DryRun: []string{metav1.DryRunAll}},
			})
			if cause, _ := apierrors.StatusCause(err, policyv1.DisruptionBudgetCause); strings.Contains(cause.Message, "unsafe-to-stop") {
				return nil
			}
			return cmp.Or(err, errors.New("it is allowed"))
		})
	}
	if err := s.Patch(t.Context(), set, client.RawPatch(types.MergePatchType, []byte(`{"spec":{"template":{"metadata":{"annotations":{"rolled":"1"}}}}}`))); err != nil {
		t.Fatal(err)
	}
	await(t, time.Minute, "the rollout says why it waits", func(ctx context.Context) error {
		events, err := s.set.CoreV1().Events(namespace).List(ctx, metav1.ListOptions{FieldSelector: "involvedObject.name=" + set.Name})
		if err == nil && !slices.ContainsFunc(events.Items, func(e corev1.Event) bool { return strings.Contains(e.Message, "unsafe to stop") }) {
			err = errors.New("no event does")
		}
		return err
	})
	s.helm(t, "uninstall", guideRelease)
	if err := s.Delete(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: namespace}}); err != nil {
		t.Fatal(err)
	}
}
