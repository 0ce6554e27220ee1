package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/countinghouse/countinghouse/cmd/exchange/command"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
)

// A bad command line gives an error that names the flag, and creates nothing.
func TestBadCommandLines(t *testing.T) {
	shards := noStorage(t, "test")
	file := func(text string) string {
		path := filepath.Join(t.TempDir(), "file.yaml")
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		return path
	}
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	for name, c := range map[string]struct {
		args  []string // for newArgs
		code  int
		words []string
	}{
		"open port":           {[]string{"--listen", "0.0.0.0:0"}, program.ExitUsage, []string{"--listen", "--tls-dir", "--insecure"}},
		"open readers' port":  {[]string{"--readers-listen", ":0"}, program.ExitUsage, []string{"--readers-listen", "--tls-dir", "--insecure"}},
		"no address":          {[]string{"--listen", ""}, program.ExitUsage, []string{"--listen", "host:port"}},
		"no shards":           {[]string{"--shards", ""}, program.ExitUsage, []string{"--shards", "required"}},
		"no outbox":           {[]string{"--outbox", ""}, program.ExitUsage, []string{"--outbox", "required"}},
		"unknown flag":        {[]string{"--frobnicate"}, program.ExitUsage, []string{"--frobnicate"}},
		"argument":            {[]string{"now"}, program.ExitUsage, []string{`"now"`}},
		"missing file":        {[]string{"--shards", "/nonexistent.yaml"}, program.ExitUsage, []string{"--shards", "/nonexistent.yaml"}},
		"no map in time":      {[]string{"--shards", "/nonexistent.yaml", "--cluster", "test", "--storage-wait", "20ms"}, program.ExitFailed, []string{"/nonexistent.yaml", "--storage-wait"}},
		"malformed map":       {[]string{"--shards", file("shards: [")}, program.ExitUsage, []string{"--shards", "yaml"}},
		"unknown field":       {[]string{"--shards", file("cluster: x\nshrads: []\n")}, program.ExitUsage, []string{"shrads"}},
		"unowned stream":      {[]string{"--shards", file("cluster: test\nshards: [{name: s1, instruments: [IF2501], members: [{id: a, address: '127.0.0.1:1'}]}]\n"), "--storage-wait", "20ms"}, program.ExitUsage, []string{"--shards", "no shard owns"}},
		"other cluster":       {[]string{"--cluster", "prod"}, program.ExitUsage, []string{"--shards", `"test"`, `"prod"`}},
		"malformed terms":     {[]string{"--instruments", file("currency: CNY\nminor_unit: [0.01]\n")}, program.ExitUsage, []string{"--instruments", "minor_unit", "[0.01]"}},
		"quota":               {[]string{"--quota", "lots"}, program.ExitUsage, []string{"--quota", "lots", "GiB"}},
		"quota zero":          {[]string{"--quota", "0MiB"}, program.ExitUsage, []string{"--quota"}},
		"quota negative":      {[]string{"--quota", "-1"}, program.ExitUsage, []string{"--quota", "above zero"}},
		"quota overflow":      {[]string{"--quota", "99999999TiB"}, program.ExitUsage, []string{"--quota"}},
		"quota too small":     {[]string{"--quota", "1KiB"}, program.ExitUsage, []string{"--quota", "use at least"}},
		"segment records":     {[]string{"--segment-records", "31"}, program.ExitUsage, []string{"--segment-records", "32"}},
		"dial from":           {[]string{"--dial-from", "here"}, program.ExitUsage, []string{"--dial-from", "here", "IP address"}},
		"stop grace":          {[]string{"--stop-grace=-1s"}, program.ExitUsage, []string{"--stop-grace", "negative"}},
		"policy":              {[]string{"--policy", "pray"}, program.ExitUsage, []string{"--policy", "reject", "drop"}},
		"subscriber":          {[]string{"--subscriber", "none"}, program.ExitUsage, []string{"--subscriber", "internal", "external"}},
		"preset":              {[]string{"--preset", "fast"}, program.ExitUsage, []string{"--preset", "production"}},
		"batch size":          {[]string{"--batch-size", "0"}, program.ExitUsage, []string{"--batch-size"}},
		"batch size too big":  {[]string{"--batch-size", "100000"}, program.ExitUsage, []string{"--batch-size", "8192"}},
		"linger":              {[]string{"--linger", "0s"}, program.ExitUsage, []string{"--linger"}},
		"linger no duration":  {[]string{"--linger", "soon"}, program.ExitUsage, []string{"--linger", "soon"}},
		"window":              {[]string{"--window", "-1"}, program.ExitUsage, []string{"--window"}},
		"wait":                {[]string{"--storage-wait", "-1s"}, program.ExitUsage, []string{"--storage-wait"}},
		"wait of a standby":   {[]string{"--standby", "--close-wait", "-1s"}, program.ExitUsage, []string{"--close-wait"}},
		"headroom of a pair":  {[]string{"--partner", "127.0.0.1:1", "--takeover-after", "100ms", "--headroom-records", "99999"}, program.ExitUsage, []string{"--headroom-records"}},
		"takeover":            {[]string{"--partner", "127.0.0.1:1", "--takeover-after", "1ms"}, program.ExitUsage, []string{"--takeover-after: 1ms"}},
		"log level":           {[]string{"--log-level", "loud"}, program.ExitUsage, []string{"--log-level", "warn"}},
		"log format":          {[]string{"--log-format", "xml"}, program.ExitUsage, []string{"--log-format", "json"}},
		"listen":              {[]string{"--listen", "here"}, program.ExitUsage, []string{"--listen", "here"}},
		"port in use":         {[]string{"--listen", taken.Addr().String()}, program.ExitFailed, []string{"--listen", taken.Addr().String(), "in use"}},
		"metrics port in use": {[]string{"--metrics-listen", taken.Addr().String()}, program.ExitFailed, []string{"--metrics-listen", "in use"}},
		"no storage":          {[]string{"--init=false", "--storage-wait", "50ms"}, program.ExitFailed, []string{"--init", "shard s1"}},
	} {
		t.Run(name, func(t *testing.T) {
			outbox := filepath.Join(t.TempDir(), "outbox")
			var out, log bytes.Buffer
			args := newArgs([]string{"--shards", shards, "--outbox", outbox, "--init", "--offline-after", "10ms"}, c.args...)
			if code := program.Run(t.Context(), command.New(), args, &out, &log); code != c.code {
				t.Errorf("exit code %d, want %d", code, c.code)
			}
			for _, word := range c.words {
				if !strings.Contains(log.String(), word) {
					t.Errorf("%q does not mention %q", log.String(), word)
				}
			}
			if _, err := os.Stat(outbox); err == nil && c.code == program.ExitUsage {
				t.Error("an outbox was created")
			}
			if out.Len() > 0 {
				t.Errorf("printed %q", out.String())
			}
		})
	}
}

func TestHelpNamesTheFlags(t *testing.T) {
	var out bytes.Buffer
	if code := program.Run(t.Context(), command.New(), []string{"--help"}, &out, io.Discard); code != program.ExitOK {
		t.Errorf("exit code %d", code)
	}
	for _, flag := range []string{"--shards", "--outbox", "--quota", "--policy", "--init", "--metrics-listen"} {
		if !strings.Contains(out.String(), flag) {
			t.Errorf("no %s in the help", flag)
		}
	}
}

// The program prints one line when it is ready, serves metrics, and reports undelivered records on SIGTERM. While it runs, a second one on
// the same outbox is refused.
func TestProgram(t *testing.T) {
	outbox := filepath.Join(t.TempDir(), "outbox")
	shards := noStorage(t, "test")
	args := []string{"--shards", shards, "--outbox", outbox, "--init", "--offline-after", "20ms", "--close-wait", "20ms", "--segment-records", "4096"}
	p := mustStart(t, append(args, "--metrics-listen", "127.0.0.1:0")...)
	said := regexp.MustCompile(`^exchange test takes orders on 127\.0\.0\.1:\d+; (\d+) records so far\n$`).FindStringSubmatch(p.ready)
	if said == nil || said[1] == "0" {
		t.Fatalf("printed %q", p.ready)
	}
	second := start(t, args...)
	<-second.exited
	if code := second.cmd.ProcessState.ExitCode(); code != program.ExitFailed || !strings.Contains(second.log.String(), "another process writes here") || !strings.Contains(second.log.String(), outbox) {
		t.Errorf("a second exchange: exit code %d: %s", code, second.log)
	}
	if body := metricsOf(t, p); !strings.Contains(body, "countinghouse_exchange_published_records "+said[1]+"\n") {
		t.Errorf("metrics: %.200s", body)
	}
	before, err := pb.NewControlClient(p.dial(t)).State(t.Context(), &pb.StateRequest{})
	if err != nil {
		t.Fatal(err)
	}
	if code := p.terminate(t); code != program.ExitFailed || !strings.Contains(p.log.String(), "undelivered records: records 1 to ") {
		t.Errorf("exit code %d: %s", code, p.log)
	}
	var noted struct {
		GlobalSeq uint64 `json:"global"`
		Hash      string
	}
	text, err := os.ReadFile(outbox + ".state")
	if err != nil || json.Unmarshal(text, &noted) != nil || noted.Hash != before.Hash || fmt.Sprint(noted.GlobalSeq) != said[1] {
		t.Errorf("state file %s, %v", text, err)
	}

	foreign := start(t, newArgs(args, "--shards", noStorage(t, "prod"))...)
	<-foreign.exited
	if code := foreign.cmd.ProcessState.ExitCode(); code != program.ExitFailed || !strings.Contains(foreign.log.String(), `"prod"`) {
		t.Errorf("an outbox of another cluster: exit code %d: %s", code, foreign.log)
	}
}

// During recovery the program reports its state on the order port and serves metrics. Here recovery lasts
// because the shards do not answer.
func TestHealthDuringRecovery(t *testing.T) {
	p, _ := begin(t, "--shards", noStorage(t, "test"), "--outbox", filepath.Join(t.TempDir(), "outbox"), "--storage-wait", "1m",
		"--metrics-listen", "127.0.0.1:0")
	address := regexp.MustCompile(`recovering.*address=(127\.0\.0\.1:\d+)`)
	for deadline := time.Now().Add(20 * time.Second); p.address == ""; time.Sleep(10 * time.Millisecond) {
		if m := address.FindStringSubmatch(p.log.String()); m != nil {
			p.address = m[1]
		}
		if time.Now().After(deadline) {
			t.Fatalf("no address: %s", p.log)
		}
	}
	h, err := grpc_health_v1.NewHealthClient(p.dial(t)).Check(t.Context(), &grpc_health_v1.HealthCheckRequest{Service: "countinghouse.exchange.v1.OrderEntry"})
	if err != nil || h.Status != grpc_health_v1.HealthCheckResponse_NOT_SERVING {
		t.Errorf("health: %v, %v", h, err)
	}
	if body := metricsOf(t, p); !strings.Contains(body, "countinghouse_exchange_started 0") {
		t.Errorf("metrics: %.200s", body)
	}
	if code := p.terminate(t); code != program.ExitInterrupted || !strings.Contains(p.log.String(), "interrupted") {
		t.Errorf("exit code %d: %s", code, p.log)
	}
}

// metricsOf fetches the metrics from the address in the program's log.
func metricsOf(t *testing.T, p *process) string {
	t.Helper()
	r, err := http.Get(regexp.MustCompile(`http://127\.0\.0\.1:\d+/metrics`).FindString(p.log.String()))
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

// A context that ends during the recovery ends the command.
func TestInterruptedStart(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var log bytes.Buffer
	code := program.Run(ctx, command.New(), []string{"--shards", noStorage(t, "test"), "--outbox", filepath.Join(t.TempDir(), "outbox")}, io.Discard, &log)
	if code != program.ExitInterrupted || !strings.Contains(log.String(), "interrupted") {
		t.Errorf("exit code %d: %s", code, log.String())
	}
}

// The program waits for the shard map, and until each instrument has a shard.
func TestShardsThatComeLater(t *testing.T) {
	path := filepath.Join(t.TempDir(), "shards.yaml")
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(path+".new", []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(path+".new", path); err != nil {
			t.Fatal(err)
		}
	}
	p, ready := begin(t, "--shards", path, "--cluster", "test", "--outbox", filepath.Join(t.TempDir(), "outbox"), "--init",
		"--offline-after", "20ms", "--close-wait", "20ms", "--segment-records", "4096", "--metrics-listen", "127.0.0.1:0")
	p.awaitLog(t, "there is no file "+path)
	write("cluster: test\nshards: [{name: s1, instruments: [IF2501, IC2501, IH2501], members: [{id: a, address: '127.0.0.1:1'}]}]\n")
	p.awaitLog(t, "no shard has __ACCOUNT__")
	write("cluster: test\nshards: [{name: s1, instruments: [IF2501, IC2501, IH2501, __ACCOUNT__], members: [{id: a, address: '127.0.0.1:1'}]}]\n")
	select {
	case line := <-ready:
		if !strings.HasPrefix(line, "exchange test takes orders") {
			t.Fatalf("printed %q: %s", line, p.log)
		}
	case <-time.After(30 * time.Second):
		t.Fatalf("not ready: %s", p.log)
	}
	if body := metricsOf(t, p); !strings.Contains(body, `countinghouse_shards_members{shard="s1"} 1`) {
		t.Errorf("metrics: %.200s", body)
	}
	if code := p.terminate(t); code != program.ExitFailed || !strings.Contains(p.log.String(), "undelivered records: records 1 to ") {
		t.Errorf("exit code %d: %s", code, p.log)
	}
}

// awaitLog waits until the program has logged a text.
func (p *process) awaitLog(t *testing.T, text string) {
	t.Helper()
	if !wait.Holds(30*time.Second, func() bool { return strings.Contains(p.log.String(), text) }) {
		t.Fatalf("no %q is logged: %s", text, p.log)
	}
}
