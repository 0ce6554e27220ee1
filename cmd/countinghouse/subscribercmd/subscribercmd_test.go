package subscribercmd

import (
	"context"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/lab/testkit/testlog"
)

const oneShard = "cluster: test\nshards:\n- name: s1\n  instruments: [IF2501]\n  members:\n  - {id: a, address: \"127.0.0.1:1\"}\n"

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path+".tmp", []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(path+".tmp", path); err != nil {
		t.Fatal(err)
	}
}

func execute(ctx context.Context, log io.Writer, args ...string) error {
	cmd := Command()
	cmd.SetArgs(args)
	cmd.SetOut(io.Discard)
	cmd.SetErr(log)
	cmd.SilenceUsage, cmd.SilenceErrors = true, true
	return cmd.ExecuteContext(ctx)
}

// Errors in the arguments name the flag.
func TestBadWords(t *testing.T) {
	dir := t.TempDir()
	good, bad := filepath.Join(dir, "good.yaml"), filepath.Join(dir, "bad.yaml")
	write(t, good, oneShard)
	write(t, bad, "shards: [")
	for words, args := range map[string][]string{
		"--shards":         {"--shards", bad},
		"--cluster":        {"--cluster", "other"},
		"--preset":         {"--preset", "fast"},
		"--batch-size":     {"--batch-size", "0"},
		"--batch-size: 1":  {"--batch-size", "100000"},
		"--linger":         {"--linger", "0s"},
		"--log-level":      {"--log-level", "loud"},
		"--metrics-listen": {"--metrics-listen", "here"},
		"--tls-dir":        {"--tls-dir", dir},
	} {
		err := execute(t.Context(), io.Discard, append([]string{"--outbox", dir, "--shards", good}, args...)...)
		if err == nil || program.ExitCode(err) != program.ExitUsage || !strings.Contains(err.Error(), words) {
			t.Errorf("%v: exit code %d, %v", args, program.ExitCode(err), err)
		}
	}
	if err := execute(t.Context(), io.Discard, "--shards", good); err == nil || !strings.Contains(err.Error(), "outbox") {
		t.Errorf("without an outbox: %v", err)
	}
}

// The command waits for the shard map and then for the outbox, and ends without an error
// when interrupted.
func TestWaitsForWhatIsNotThereYet(t *testing.T) {
	address := ports.For(t)
	dir := t.TempDir()
	shards := filepath.Join(dir, "shards.yaml")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	log, done := new(testlog.Buffer), make(chan error, 1)
	go func() {
		done <- execute(ctx, log, "--outbox", filepath.Join(dir, "outbox"), "--shards", shards, "--metrics-listen", address)
	}()
	log.Await(t, "there is no file "+shards)
	r, err := http.Get("http://" + address + "/readyz")
	if err != nil {
		t.Fatal(err)
	}
	text, _ := io.ReadAll(r.Body)
	r.Body.Close()
	if r.StatusCode != http.StatusServiceUnavailable || !strings.Contains(string(text), shards) {
		t.Errorf("not ready: %s, %s", r.Status, text)
	}
	write(t, shards, oneShard)
	log.Await(t, "has not created the outbox yet")
	cancel()
	if err := <-done; err != nil {
		t.Error(err)
	}
}
