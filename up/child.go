package up

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync"
	"syscall"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/internal/system/socket"
)

const (
	restartPauseMin, restartPauseMax = time.Second, time.Minute
	listenWait                       = 30 * time.Second
	stopGrace                        = 5 * time.Second
)

// child is another program that runs as long as this one.
type child struct {
	path   string
	args   []string
	stderr io.Writer
	log    *slog.Logger
	ended  chan struct{} // closed when its first run has

	metricsAt socket.Path // "" if it serves none
}

func newChild(path string, args []string, stderr io.Writer, log *slog.Logger) *child {
	return &child{path: path, args: args, stderr: stderr, log: log, ended: make(chan struct{})}
}

// serveMetrics has the program serve its metrics and probes on a socket in dir.
func (c *child) serveMetrics(dir string) socket.Path {
	c.metricsAt = socket.Path(filepath.Join(dir, filepath.Base(c.path)+".sock"))
	c.args = append(c.args, "--metrics-listen", c.metricsAt.String())
	return c.metricsAt
}

// run runs the program once, and stops it if ctx ends. stdout may be nil.
func (c *child) run(ctx context.Context, stdout io.Writer) error {
	runtime.LockOSThread() // Linux sends Pdeathsig when the thread that has started a process ends
	defer runtime.UnlockOSThread()
	cmd := exec.CommandContext(ctx, c.path, c.args...)
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = stdout, c.stderr, stopGrace
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL} // Ctrl-C is for this process alone
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	return cmd.Run()
}

// keep runs the program until ctx ends, and starts it again whenever it stops.
func (c *child) keep(ctx context.Context) {
	if c.metricsAt != "" {
		defer func() { _ = c.metricsAt.Remove() }() // the program leaves it if it is killed
	}
	noteEnd := sync.OnceFunc(func() { close(c.ended) })
	for pause := restartPauseMin; ; pause = min(2*pause, restartPauseMax) {
		began, err := time.Now(), c.run(ctx, nil)
		if noteEnd(); ctx.Err() != nil {
			return
		}
		if time.Since(began) > restartPauseMax {
			pause = restartPauseMin
		}
		if c.log.Error("a program has stopped, and is started again", "program", c.path, "error", err, "in", pause); !sleep.For(ctx, pause) {
			return
		}
	}
}

// awaitListener waits until the program accepts connections.
func (c *child) awaitListener(ctx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(ctx, listenWait)
	defer cancel()
	for sleep.For(ctx, 20*time.Millisecond) {
		if conn, err := new(net.Dialer).DialContext(ctx, "tcp", address); err == nil {
			return conn.Close()
		}
		select {
		case <-c.ended:
			return errors.New(c.path + " has stopped: see its message")
		default:
		}
	}
	return fmt.Errorf("%s does not listen on %s yet", c.path, address)
}
