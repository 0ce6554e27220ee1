package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/manual"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
)

const growPage = "../../../docs/operating/grow.md"

// terminal runs commands in one directory, with free ports in place of the manual's.
type terminal struct {
	*testing.T
	ctx      context.Context
	bin, dir string
	ports    map[string]string
}

func newTerminal(t *testing.T) *terminal {
	bin := build(t)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	t.Cleanup(cancel)
	return &terminal{t, ctx, bin, t.TempDir(), make(map[string]string)}
}

func (m *terminal) withFreePorts(text string) string {
	return regexp.MustCompile(`127\.0\.0\.1:7\d{3}`).ReplaceAllStringFunc(text, func(address string) string {
		if m.ports[address] == "" {
			m.ports[address] = ports.For(m)
		}
		return m.ports[address]
	})
}

func (m *terminal) command(script string) *exec.Cmd {
	cmd := exec.CommandContext(m.ctx, "sh", "-ec", m.withFreePorts(script))
	cmd.Dir, cmd.Env = m.dir, append(os.Environ(), "PATH="+m.bin+":"+os.Getenv("PATH"), "TMPDIR="+m.dir)
	return cmd
}

// start runs a script in the background. kill ends it, with all its jobs.
func (m *terminal) start(script string) (kill func()) {
	cmd := m.command(script + "\nwait")
	cmd.Stderr, cmd.SysProcAttr = m.Output(), &syscall.SysProcAttr{Setpgid: true}
	check(m.T, cmd.Start())
	kill = func() {
		if cmd.ProcessState == nil {
			syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
			cmd.Wait() // until the last of them has closed stderr
		}
	}
	m.Cleanup(kill)
	return kill
}

func (m *terminal) says(script, want string) {
	m.Helper()
	if got, err := m.command(script).CombinedOutput(); err != nil || !strings.Contains(string(got), want) {
		m.Fatalf("%s: %v: got %s, want %s", script, err, got, want)
	}
}

func (m *terminal) refuses(command, want string) {
	m.Helper()
	m.says("! "+command, want)
}

// await repeats a request until the answer matches, and returns it. One with a body is a POST.
func (m *terminal) await(portAndPath, body, pattern string) string {
	m.Helper()
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	var got []byte
	defer func() {
		if m.Failed() {
			m.Logf("the last answer: %s", got)
		}
	}()
	wait.Limit(2*time.Minute).Until(m.T, portAndPath+" shows "+pattern, func() bool {
		request, err := http.NewRequestWithContext(m.ctx, method, m.withFreePorts("http://127.0.0.1:"+portAndPath), strings.NewReader(body))
		check(m.T, err)
		request.Header.Set("Content-Type", "application/json")
		if answer, err := http.DefaultClient.Do(request); err == nil {
			defer answer.Body.Close()
			got, _ = io.ReadAll(answer.Body)
		}
		return regexp.MustCompile(pattern).Match(got)
	})
	return string(got)
}

func (m *terminal) trade(n int, durable bool) {
	m.Helper()
	m.await("7071/v1/publish", fmt.Sprintf(`{"engine": "spot", "durable": %t, "transactions": [{"sequence": %d, "events": [
		{"instrument": "BTC/USDT", "trade": {"tradeId": %[2]d, "price": "1", "volume": 1}}]}]}`, durable, n), fmt.Sprintf(`"sequence": *"%d"`, n))
}

// The page leads from an up that is killed to three members.
func TestUpGrows(t *testing.T) {
	long.Needs(t, "all programs")
	const up = "countinghouse up --dir data --listen 127.0.0.1:7070 --http-listen 127.0.0.1:7071 --pg-listen 127.0.0.1:7072 --metrics-listen 127.0.0.1:7073"
	const load, trades = "countinghouse import --dir data trades.csv", "/v1/feed?types=trade&untilNow=true&after="
	m, retire := newTerminal(t), manual.Script(t, growPage, "Retire the directory")
	m.says(`printf 'time,symbol,price,quantity\n2020-01-02T03:04:05Z,OLD,5,1\n' >trades.csv; `+load, "")
	kill := m.start(up + " --engine spot,currency=USDT,instrument=BTC/USDT=1 --keep-hot 1h")
	m.await("7073/readyz", "", "READY")
	m.trade(1, true)
	events := m.await("7071"+trades, "", `"tradeId":"1"`)
	position := strings.Fields(events[strings.LastIndex(events, "id: "):])[1]
	m.trade(2, true)
	for _, series := range []string{
		`countinghouse_writer_sequence.container="writer",countinghouse_io_cluster="spot",pod="spot-writer". 2`,
		`countinghouse_raft_leader.*countinghouse_io_shard="embedded".* 1`,
		`countinghouse_exporter_last_trim_timestamp_seconds.*countinghouse_io_cluster="spot"`,
		`countinghouse_feed_cluster_up.*name="spot".* 1`, `up.container="sql",pod="sql". 1`,
	} {
		m.await("7073/metrics", "", "(?m)^"+series)
	}
	const sql = "psql postgresql://reader@127.0.0.1:7072/countinghouse -Atc "
	m.refuses(sql+`"select * from read_text('$PWD/data/clusters.yaml')"`, "ERROR")
	m.refuses(retire, "stop it first")
	m.trade(3, false)
	kill()

	m.says(retire, "up to transaction 3")
	m.says(retire, "up to transaction 3")
	for _, slip := range []string{
		up, up + " --engine futures", load, "countinghouse sidecar --dir data/spot --listen 127.0.0.1:0",
		"countinghouse retire --dir data --to second",
	} {
		m.refuses(slip, "is retired")
	}

	m.start(manual.Script(t, growPage, "Three members"))
	m.await("7071/v1/status", "", `"sequence": *"3"`)
	m.trade(4, true)
	for _, feed := range []string{"7081" + trades + position, "7071" + trades + regexp.MustCompile(`spot:([^,]+)`).FindStringSubmatch(position)[1]} {
		ids := regexp.MustCompile(`"tradeId":"\d"`).FindAllString(m.await(feed, "", `"tradeId":"4"`), -1)
		if got := fmt.Sprint(ids); got != `["tradeId":"2" "tradeId":"3" "tradeId":"4"]` {
			t.Errorf("%s gives %s", feed, got)
		}
	}
	wait.Limit(time.Minute).Until(t, "SQL has each trade once", func() bool {
		rows, _ := m.command(sql + "'select cluster, count(*) from trades group by 1 order by 1'").Output()
		return string(rows) == "history|1\nspot|4\n"
	})
}

// A restore may be a drill, so only retire ends a directory.
func TestOnlyRetireEndsADirectory(t *testing.T) {
	long.Scenario(t)
	const sidecar = "countinghouse sidecar --dir data --instrument BTC/USDT=1 --listen 127.0.0.1:7070 --http-listen 127.0.0.1:7071"
	const restore = "countinghouse restore --from data/lake --shards new.yaml"
	m := newTerminal(t)
	m.says(`echo '{cluster: c, shards: [{name: s, instruments: [__ACCOUNT__], patterns: ["*"], members: [{id: a, address: "127.0.0.1:7001"}]}]}' >new.yaml`, "")
	m.start("storagenode --cluster c --shard s --id a --data-dir a --instruments __ACCOUNT__ --listen 127.0.0.1:7001 --peers a=127.0.0.1:7001")
	kill := m.start(sidecar)
	m.trade(1, true)
	m.says("exporter --once --shards data/shards.yaml --lake data/lake", "")
	m.says(restore, "transaction 1")
	m.trade(2, false)
	kill()

	m.says("mkdir data/other; cp -r data/lake data/other", "")
	m.refuses("countinghouse retire --dir data --to venue", "left behind")
	m.says(`rm -r data/other; mkdir used; echo 'clusters: [{name: spot, lake: a}, {name: main, lake: b}]' >used/clusters.yaml`, "")
	m.refuses("countinghouse retire --dir data --to used", "lists another cluster")
	m.says("countinghouse retire --dir data --to venue", "up to transaction 2")
	m.says("ls venue/clusters", "main") // readers have seen that name, whatever the engine's
	m.refuses(sidecar, "is retired")
	m.says("rm data/retired.txt", "")
	m.refuses("countinghouse retire --dir data --to venue", "exists")
}
