package localcluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// process is a child process, such as a storage node. It can be restarted after it has exited.
type process struct {
	id      string
	address string
	argv    []string
	logFile string
	logFrom int64 // size of the log file when the current process started; guarded by mu

	mu     sync.Mutex
	cmd    *exec.Cmd
	exited chan struct{} // closed when cmd has been reaped
	err    error         // exit error, valid once exited is closed
}

// starter runs functions on a thread that lives as long as this process. Linux sends
// Pdeathsig when the thread that has started a process ends, which Go's threads may do at any
// time; see prctl(2).
var starter = sync.OnceValue(func() chan<- func() {
	work := make(chan func())
	go func() {
		runtime.LockOSThread()
		for do := range work {
			do()
		}
	}()
	return work
})

func onStarter(do func() error) error {
	done := make(chan error)
	starter() <- func() { done <- do() }
	return <-done
}

// start starts the process. The kernel kills it when this process ends, so that a killed
// demo leaves no processes behind.
func (p *process) start() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.cmd != nil {
		return fmt.Errorf("node %s runs already, as process %d", p.id, p.cmd.Process.Pid)
	}
	log, err := os.OpenFile(p.logFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, fileMode)
	if err != nil {
		return fmt.Errorf("node %s: log file: %w", p.id, err)
	}
	defer log.Close()
	info, err := log.Stat()
	if err != nil {
		return fmt.Errorf("node %s: log file: %w", p.id, err)
	}
	p.logFrom = info.Size()
	cmd := exec.Command(p.argv[0], p.argv[1:]...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	if err := onStarter(cmd.Start); err != nil {
		return fmt.Errorf("node %s: start %s: %w", p.id, p.argv[0], err)
	}
	exited := make(chan struct{})
	p.cmd, p.exited, p.err = cmd, exited, nil
	go p.reap(cmd, exited)
	return nil
}

func (p *process) reap(cmd *exec.Cmd, exited chan struct{}) {
	err := cmd.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cmd, p.err = nil, err
	close(exited)
}

// signal sends sig and reports whether there was a process to send it to.
func (p *process) signal(sig syscall.Signal) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.cmd == nil || p.cmd.Process.Signal(sig) != nil {
		return false
	}
	// The threads of a process stop one by one. On a busy machine, some go on answering for a while.
	for err := error(unix.EINTR); sig == syscall.SIGSTOP && errors.Is(err, unix.EINTR); {
		err = unix.Waitid(unix.P_PID, p.cmd.Process.Pid, new(unix.Siginfo), unix.WSTOPPED|unix.WEXITED|unix.WNOWAIT, nil)
	}
	return true
}

// running returns the channel that is closed when the current process ends, or nil if
// none runs.
func (p *process) running() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.cmd == nil {
		return nil
	}
	return p.exited
}

// kill ends the process with SIGKILL and waits until it is reaped.
func (p *process) kill() {
	if exited := p.running(); exited != nil {
		p.signal(syscall.SIGKILL)
		<-exited
	}
}

// stop asks the process to end, and kills it if it has not ended within grace. It returns
// an error if it had to kill the process, or if the exit code was not 0.
func (p *process) stop(grace time.Duration) error {
	exited := p.running()
	if exited == nil {
		return nil
	}
	p.signal(syscall.SIGTERM)
	timer := time.NewTimer(grace)
	defer timer.Stop()
	select {
	case <-exited:
		return p.endError()
	case <-timer.C:
		p.kill()
		return fmt.Errorf("node %s did not end within %s of SIGTERM and was killed", p.id, grace)
	}
}

func (p *process) endError() error {
	if err := p.end(); err != nil {
		return fmt.Errorf("node %s: %w%s", p.id, err, p.printed())
	}
	return nil
}

// end returns the exit error of the last process.
func (p *process) end() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.err
}

// listens reports whether the current process listens on its address.
func (p *process) listens() (bool, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.cmd == nil {
		return false, nil
	}
	return listens(p.cmd.Process.Pid, p.address)
}

// awaitListening waits until the current process listens on its address. If it ends first, the
// error contains its output.
func (p *process) awaitListening(ctx context.Context) error {
	exited := p.running()
	if exited == nil {
		return p.endedAtStart()
	}
	ticker := time.NewTicker(dialPause)
	defer ticker.Stop()
	for {
		if own, err := p.listens(); own || err != nil {
			return err
		}
		select {
		case <-ticker.C:
		case <-exited:
			return p.endedAtStart()
		case <-ctx.Done():
			return fmt.Errorf("node %s does not listen on %s: %w%s", p.id, p.address, ctx.Err(), p.printed())
		}
	}
}

// pid returns the current process id, 0 if none runs.
func (p *process) pid() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.cmd == nil {
		return 0
	}
	return p.cmd.Process.Pid
}

const (
	logTailBytes = 4 << 10
	logTailLines = 6
	logLineRunes = 200
)

// logTail returns the last lines that the process has printed since its start. Long lines
// are cut.
func (p *process) logTail() string {
	p.mu.Lock()
	from := p.logFrom
	p.mu.Unlock()
	f, err := os.Open(p.logFile)
	if err != nil {
		return ""
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return ""
	}
	begin := max(from, info.Size()-logTailBytes)
	b := make([]byte, max(0, info.Size()-begin))
	n, _ := f.ReadAt(b, begin) // fewer bytes if the file shrank
	lines := strings.Split(strings.TrimSpace(string(b[:n])), "\n")
	lines = lines[max(0, len(lines)-logTailLines):]
	for i, line := range lines {
		if runes := []rune(line); len(runes) > logLineRunes {
			lines[i] = string(runes[:logLineRunes]) + "…"
		}
	}
	return strings.Join(lines, "\n")
}

// printed returns logTail as the end of an error message.
func (p *process) printed() string {
	tail := p.logTail()
	if tail == "" {
		return " (it has printed nothing)"
	}
	return "; it has printed, in " + p.logFile + ":\n" + tail
}

func logName(dir, id string) string { return filepath.Join(dir, id+".log") }

// endedAtStart returns the error for a process that ended before it accepted connections.
func (p *process) endedAtStart() error {
	return fmt.Errorf("node %s ended at its start%s", p.id, p.printed())
}
