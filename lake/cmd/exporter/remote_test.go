package main

import (
	"bufio"
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/sidecarpb"
)

// isolatedBin has the directory of the programs once the test runs in a network of its own.
const isolatedBin = "TEST_ISOLATED_BIN"

// isolate runs the test again in a network namespace that has only loopback, where a server may listen on all addresses.
func isolate(t *testing.T) {
	again := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	again.Env = append(os.Environ(), isolatedBin+"="+build(t))
	again.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}}, GidMappings: []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}},
	}
	if said, err := again.CombinedOutput(); err != nil {
		t.Fatalf("in a network namespace: %v\n%s", err, said)
	}
}

func raiseLoopback(t *testing.T) {
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
	check(t, err)
	defer unix.Close(socket)
	request, err := unix.NewIfreq("lo")
	check(t, err)
	request.SetUint16(unix.IFF_UP)
	check(t, unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, request))
}

// keyedUp is up on all addresses, as it has printed itself.
type keyedUp struct {
	GRPC, Page, SQL string
	Keys            struct{ Engine, Reader string }
	Commands        struct{ Publish, Follow, Query, CurlQuery, Tail string }

	t       *testing.T
	dir     string
	process *exec.Cmd
}

func startKeyedUp(t *testing.T, dir string) *keyedUp {
	u := &keyedUp{t: t, dir: dir}
	var printed *bufio.Reader
	u.process, printed = u.start("exec countinghouse up --dir data --host 0.0.0.0 --metrics-listen :7073 -o json", "")
	check(t, json.NewDecoder(printed).Decode(u))
	return u
}

// shell gives a command one key for both of the printed variables.
func (u *keyedUp) shell(line, key string) *exec.Cmd {
	cmd := exec.CommandContext(u.t.Context(), "sh", "-c", line)
	cmd.Dir = u.dir
	cmd.Env = append(os.Environ(), "PATH="+os.Getenv(isolatedBin)+":"+os.Getenv("PATH"), "no_proxy=*", "ENGINE_KEY="+key, "READER_KEY="+key)
	return cmd
}

func (u *keyedUp) start(line, key string) (*exec.Cmd, *bufio.Reader) {
	cmd := u.shell(line, key)
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	check(u.t, err)
	check(u.t, cmd.Start())
	return cmd, bufio.NewReader(out)
}

// follow returns once a command has printed the sample trade.
func (u *keyedUp) follow(line, key string) *exec.Cmd {
	cmd, printed := u.start(line, key)
	for said := ""; !strings.Contains(said, "100.25"); {
		var err error
		said, err = printed.ReadString('\n')
		check(u.t, err)
	}
	return cmd
}

func (u *keyedUp) says(line, key, want string) {
	u.t.Helper()
	if said, _ := u.shell(line, key).CombinedOutput(); !strings.Contains(string(said), want) {
		u.t.Errorf("%s\nsays %s\nwant %s", line, said, want)
	}
}

func (u *keyedUp) newKey(name string) string {
	key, err := u.shell("countinghouse new-key --dir data "+name, "").Output()
	check(u.t, err)
	return strings.TrimSpace(string(key))
}

// lists makes a call over gRPC that only the engine may make.
func (u *keyedUp) lists(key string, want codes.Code) {
	u.t.Helper()
	conn, err := grpc.NewClient(u.GRPC, countinghouse.WithKey(key))
	check(u.t, err)
	defer conn.Close()
	_, err = sidecarpb.NewSidecarClient(conn).List(u.t.Context(), &sidecarpb.ListRequest{Engine: "example"})
	if status.Code(err) != want {
		u.t.Errorf("got %v, want %v", err, want)
	}
}

func (u *keyedUp) lookUp(ctx context.Context, key string) (countinghouse.Page, error) {
	l, err := countinghouse.OpenLookups(countinghouse.LookupOptions{Servers: []string{u.GRPC}, Key: key})
	check(u.t, err)
	defer l.Close()
	return l.Fills(ctx, countinghouse.Lookup{Text: "desk-1"})
}

func (u *keyedUp) stop() {
	check(u.t, u.process.Process.Signal(syscall.SIGINT))
	check(u.t, u.process.Wait())
}

func TestUpAsksForKeysBeyondLoopback(t *testing.T) {
	if os.Getenv(isolatedBin) == "" {
		long.Needs(t, "all programs")
		isolate(t)
		return
	}
	raiseLoopback(t)
	u := startKeyedUp(t, t.TempDir())
	engine, reader, c := u.Keys.Engine, u.Keys.Reader, u.Commands
	const refused = "missing, wrong or replaced"
	wrong := "A" + reader
	u.says(c.Publish, "", refused)
	u.says(c.Publish, reader, "may not call")
	u.says(c.Publish, engine, `"durable"`)
	u.says(c.Follow, wrong, refused)
	u.says(c.Tail, wrong, refused)
	u.says(c.Query, reader, "100.25")
	u.says(c.CurlQuery, reader, "100.25")
	u.says(c.CurlQuery, wrong, refused)
	u.says(c.Query, wrong, "password is wrong")
	u.says(strings.Replace(c.Query, "=verify-ca", "=disable", 1), reader, "not encrypted")
	u.says(`PGPASSWORD=$READER_KEY psql '`+u.SQL+`' -c "from read_text('`+u.dir+`/data/up.access/tls.key')"`, reader, "ERROR")
	const trusting = "curl -sS --cacert data/up.access/tls.crt "
	u.says(trusting+"-u me:$READER_KEY "+u.Page+"/v1/status", reader, `"durable"`)
	u.says(trusting+"https://localhost:7073/metrics", "", refused)
	u.says(trusting+"https://localhost:7073/metrics -u me:$READER_KEY", reader, "countinghouse_writer_ready")
	u.says(trusting+"https://localhost:7073/healthz", "", "ALIVE")
	u.says("countinghouse status --dir data; echo status $?", "", "status 0")
	u.says("grep -rc -e "+engine+" -e "+reader+" data >/dev/null; echo found $?", "", "found 1")
	u.lists(reader, codes.PermissionDenied)
	u.lists(wrong, codes.Unauthenticated)
	if page, err := u.lookUp(t.Context(), reader); err != nil || len(page.Found) != 1 {
		t.Errorf("a lookup: %v, %v", page, err)
	}
	if _, err := u.lookUp(t.Context(), reader+"0"); err == nil || !strings.Contains(err.Error(), "not the one that the key was made for") {
		t.Errorf("with the key of another server: %v", err)
	}

	idleSQL := strings.Replace(c.Query, " -c ", " -f - <<END\n", 1)
	idleSQL = strings.ReplaceAll(idleSQL, "'select", "select")
	idleSQL = strings.TrimSuffix(idleSQL, "'") + " \\watch 0.1\nEND"
	streams := []*exec.Cmd{u.follow(c.Follow, reader), u.follow(c.Tail, reader), u.follow(idleSQL, reader)}
	newReader := u.newKey("reader")
	u.says(c.Query, newReader, "100.25")
	u.says(c.Query, reader, "password is wrong")
	for _, stream := range streams {
		_ = stream.Wait() // each ends in its own way
	}

	unused, newEngine := u.newKey("engine"), u.newKey("engine")
	u.lists(engine, codes.OK)
	u.lists(newEngine, codes.OK)
	u.lists(engine, codes.Unauthenticated)
	u.lists(unused, codes.Unauthenticated)
	u.stop()

	u = startKeyedUp(t, u.dir)
	if u.Keys.Engine+u.Keys.Reader != "" {
		t.Error("a second start has made keys")
	}
	u.lists(newEngine, codes.OK)
	u.says(c.Query, newReader, "100.25")
	u.stop()

	check(t, os.Rename(filepath.Join(u.dir, "data/up.access/tls.crt"), filepath.Join(u.dir, "tls.crt"))) // a client's copy
	check(t, os.RemoveAll(filepath.Join(u.dir, "data/up.access")))
	u = startKeyedUp(t, u.dir)
	u.says(u.Commands.Query, u.Keys.Reader, "100.25")
	u.says(strings.Replace(c.Query, u.dir+"/data/up.access/", "", 1), u.Keys.Reader, "certificate verify failed")
	u.stop()
}
