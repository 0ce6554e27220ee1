package e2e

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"sigs.k8s.io/kind/pkg/cluster/nodeutils"

	"github.com/countinghouse/countinghouse/lab/testkit/manual"
)

// reader follows the manual in a directory of its own.
type reader struct {
	*testing.T
	dir     string
	env     []string
	replace []string // pairs of the manual's text and the suite's
}

func (s *suite) newReader(t *testing.T) *reader {
	root, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	repository, tag, _ := strings.Cut(s.image, ":")
	lake, _, _ := strings.Cut(s.lakeImage, ":")
	return &reader{
		T: t, dir: t.TempDir(),
		env: []string{"KUBECONFIG=" + s.kubeconfig, "PATH=" + root + "/bin:" + os.Getenv("PATH"), "no_proxy=127.0.0.1"},
		replace: []string{
			"LAKE_IMAGE", lake, "IMAGE", repository, "TAG", tag, " charts/", " " + root + "/charts/", "--timeout 1h", "--timeout 5m",
			" ch-", " e2e-" + strings.ToLower(rand.Text()[:8]) + "-", // never a container or volume of the developer
		},
	}
}

func (r *reader) try(ctx context.Context, script string) (string, error) {
	return try(ctx, r.dir, r.env, "sh", "-ec", strings.NewReplacer(r.replace...).Replace(script))
}

func (r *reader) run(script string) string {
	r.Helper()
	out, err := r.try(r.Context(), script)
	if err != nil {
		r.Fatal(err)
	}
	return out
}

func (r *reader) follow(page, heading string, replace ...string) string {
	r.Helper()
	return r.run(manual.Script(r, "../docs/operating/"+page, heading, replace...))
}

// await repeats a script until its output matches, and returns the match.
func (r *reader) await(script, pattern string) (match string) {
	r.Helper()
	await(r.T, readyWait, "the output has "+pattern, func(ctx context.Context) error {
		out, err := r.try(ctx, script)
		match = regexp.MustCompile(pattern).FindString(out)
		if err == nil && match == "" {
			return fmt.Errorf("it is %s", out)
		}
		return err
	})
	return match
}

// publishing returns curl's arguments after the server's URL, for trade n.
func publishing(n int) string {
	return fmt.Sprintf(`/v1/publish -H 'Content-Type: application/json' -d '{"engine": "spot", "durable": true, "transactions": [{"sequence": %d,
		"events": [{"instrument": "DEMO", "trade": {"tradeId": %[1]d, "price": "1", "quantity": "1"}}]}]}'`, n)
}

// useContainer imports one trade and publishes two. It returns the position after the first of those, and stops the container.
func (r *reader) useContainer() (position string) {
	r.Cleanup(func() {
		if r.Failed() {
			r.Log(r.try(context.Background(), "docker logs ch-up 2>&1"))
		}
		r.try(context.Background(), "docker rm --force ch-up ch-retire || true; docker volume rm ch-data")
	})
	r.run(`printf 'time,symbol,price,quantity\n2020-01-02T03:04:05Z,OLD,5,1\n' >trades.csv; chmod a+r trades.csv`)
	r.follow("up.md", "In a container", withoutCompose(r.T, "--engine spot")...)
	printed := func(pattern string) string { return r.await("docker logs ch-up", pattern) }
	withKeys := printed(`ENGINE_KEY=\S+`) + "; " + printed(`READER_KEY=\S+`) + "; "
	r.run(withKeys + printed(`curl .*/v1/publish.*`))
	r.await(withKeys+strings.Replace(printed(`PGPASSWORD=.*`), "/data/up.access/", "", 1), `(?s)spot.*100\.25.*history.*OLD`)
	event := r.await(withKeys+printed(`curl .*/v1/feed.*`)+"'&types=trade&untilNow=true'", `id: .*\n(event.*\n)?data: .*100\.25`)
	const curl = `curl -sS --cacert tls.crt -H "Authorization: Bearer $ENGINE_KEY" https://127.0.0.1:7071`
	r.await(withKeys+curl+publishing(2), `"sequence": *"2"`)
	if code := r.run("docker stop ch-up >/dev/null; docker wait ch-up"); code != "0\n" {
		r.Fatal("exit code ", code)
	}
	r.await("docker run --rm -v ch-data:/data LAKE_IMAGE:TAG /countinghouse lake verify --lake /data/spot/lake", "transaction 2")
	return strings.Fields(event)[1]
}

func (s *suite) runContainer(t *testing.T) {
	s.ownNodes(t)
	s.newReader(t).useContainer()
}

// grow follows docs/operating/grow.md from a container to the chart.
func (s *suite) grow(t *testing.T) {
	s.ownNodes(t)
	r := s.newReader(t)
	position := r.useContainer()
	r.follow("grow.md", "From a container", withoutCompose(t, "")...)
	s.awaitEnginesGone(t)
	r.follow("grow.md", "Kubernetes",
		"restartPolicy: Never", "restartPolicy: Never\n  nodeSelector: {kubernetes.io/hostname: "+s.lakeWorker(t)+"}", // all pods of that image follow the volume
		"helm install", "helm install --set=view.feed.replicas=1 "+slowTakeover)

	r.await(s.curl(r, "spot-exchange-tls", "venue-spot-writer-0")+publishing(3), `"sequence": *"3"`)
	feed := s.curl(r, "venue-view-reader-tls", s.readyPod(t, engineNamespace, "venue-view", "feed")) + "'/v1/feed?types=trade&untilNow=true&after=" + position + "'"
	ids := regexp.MustCompile(`"tradeId":"\d"`).FindAllString(r.await(feed, `(?s).*"tradeId":"3".*`), -1)
	if got := fmt.Sprint(ids); got != `["tradeId":"2" "tradeId":"3"]` {
		t.Errorf("after %s the feed gives %s", position, got)
	}
	if got := s.countAs(t, "venue-view", engineNamespace, s.readyPod(t, engineNamespace, "venue-view", "history"), "trades"); got != 4 {
		t.Errorf("SQL has %d of 4 trades", got)
	}
	s.removeEngines(t, "venue")
}

// lakeWorker gives the lake's image to one worker, and returns its name.
func (s *suite) lakeWorker(t *testing.T) string {
	all, err := s.kind.ListInternalNodes(clusterName)
	if err != nil {
		t.Fatal(err)
	}
	workers, err := nodeutils.SelectNodesByRole(all, "worker")
	if err != nil {
		t.Fatal(err)
	}
	loadOn(t, workers[:1], s.lakeImage)
	return workers[0].String()
}

// curl returns a command up to the path, which calls a pod with the certificate of a secret.
func (s *suite) curl(r *reader, secret, pod string) string {
	r.run(fmt.Sprintf(`for f in ca.crt tls.crt tls.key; do
		kubectl get secret %s --namespace engine -o "go-template={{index .data \"$f\" | base64decode}}" >%[1]s.$f; done`, secret))
	const command = "curl -sS --noproxy localhost --cacert %s.ca.crt --cert %[1]s.tls.crt --key %[1]s.tls.key https://localhost:%d"
	return fmt.Sprintf(command, secret, s.forward(r.T, engineNamespace, pod, 7080))
}
