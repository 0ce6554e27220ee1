package main

import (
	"bufio"
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/countinghouse/countinghouse/cmd/countinghouse/subscribercmd"
	"github.com/countinghouse/countinghouse/cmd/exchange/command"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lab/testkit/testcluster"
	"github.com/countinghouse/countinghouse/lab/testkit/testlog"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// The test binary stands in for the exchange's and a storage node's program.
func TestMain(m *testing.M) {
	testcluster.RunIfNode()
	if len(os.Args) > 1 {
		switch os.Args[1] {
		case "subscriber":
			os.Exit(carry(os.Args[2:]))
		case "exchange":
			os.Exit(program.Run(context.Background(), command.New(), os.Args[2:], os.Stdout, os.Stderr))
		}
	}
	os.Exit(m.Run())
}

// carry runs the external subscriber's command.
func carry(args []string) int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	cmd := subscribercmd.Command()
	cmd.SetArgs(args)
	cmd.SilenceUsage = true
	return program.ExitCode(cmd.ExecuteContext(ctx))
}

func self(t *testing.T) string {
	t.Helper()
	path, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// storage starts two shards, and returns them with the shard map's file.
func storage(t *testing.T) (*localcluster.Cluster, string) {
	t.Helper()
	v := testcluster.Start(t,
		localcluster.Shard{Name: "s1", Instruments: []string{"IF2501", record.AccountStream}, Replicas: 1},
		localcluster.Shard{Name: "s2", Instruments: []string{"IC2501", "IH2501"}, Replicas: 1})
	return v.Cluster, v.MapPath
}

// noStorage writes a shard map whose nodes are not running.
func noStorage(t *testing.T, cluster string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "shards.yaml")
	text := "cluster: " + cluster + "\nshards:\n- name: s1\n  instruments: [IF2501, IC2501, IH2501, __ACCOUNT__]\n  members:\n  - {id: a, address: \"127.0.0.1:1\"}\n"
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

// process is an exchange in a process of its own.
type process struct {
	cmd     *exec.Cmd
	address string // empty when it ended before it took orders
	ready   string // its ready line
	log     *testlog.Buffer
	exited  chan struct{}
}

// start runs the program until it takes orders or has ended.
func start(t *testing.T, args ...string) *process {
	t.Helper()
	p, line := begin(t, args...)
	select {
	case p.ready = <-line:
	case <-time.After(30 * time.Second):
		t.Fatalf("neither ready nor ended: %s", p.log)
	}
	if _, rest, ok := strings.Cut(p.ready, "takes orders on "); ok {
		p.address, _, _ = strings.Cut(rest, ";")
	}
	return p
}

// begin starts the program; line receives what it prints first.
func begin(t *testing.T, args ...string) (p *process, line <-chan string) {
	t.Helper()
	return spawn(t, "exchange", args...)
}

// spawn starts one of the test binary's programs; line receives what it prints first.
func spawn(t *testing.T, name string, args ...string) (p *process, line <-chan string) {
	t.Helper()
	p, out := startProgram(t, append([]string{name}, args...)...)
	first := make(chan string, 1)
	go func() {
		text, _ := bufio.NewReader(out).ReadString('\n')
		first <- text
		_ = p.cmd.Wait()
		close(p.exited)
	}()
	t.Cleanup(p.kill)
	return p, first
}

// startProgram starts one of the test binary's programs. The caller reads what it prints.
func startProgram(t *testing.T, args ...string) (p *process, out io.Reader) {
	t.Helper()
	p = &process{cmd: exec.Command(self(t), args...), log: new(testlog.Buffer), exited: make(chan struct{})}
	p.cmd.Stderr = p.log
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	out, err := p.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	return p, out
}

// mustStart is start, but fails the test unless the program takes orders.
func mustStart(t *testing.T, args ...string) *process {
	t.Helper()
	p := start(t, args...)
	if p.address == "" {
		<-p.exited
		t.Fatalf("the exchange ended: %s", p.log)
	}
	return p
}

// kill ends the program with SIGKILL and waits until it is gone.
func (p *process) kill() {
	_ = p.cmd.Process.Kill()
	<-p.exited
}

// pause halts the program with SIGSTOP and waits until it stands still. On a busy machine its threads go on for a while.
func (p *process) pause(t *testing.T) {
	t.Helper()
	if err := p.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	err := error(unix.EINTR)
	for errors.Is(err, unix.EINTR) {
		err = unix.Waitid(unix.P_PID, p.cmd.Process.Pid, new(unix.Siginfo), unix.WSTOPPED|unix.WEXITED|unix.WNOWAIT, nil)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// terminate asks the program to end and returns its exit code.
func (p *process) terminate(t *testing.T) int {
	t.Helper()
	if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	select {
	case <-p.exited:
	case <-time.After(30 * time.Second):
		t.Fatalf("does not end: %s", p.log)
	}
	return p.cmd.ProcessState.ExitCode()
}

func (p *process) dial(t *testing.T) *grpc.ClientConn {
	t.Helper()
	conn, err := grpc.NewClient(p.address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}
