package path

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"syscall"
)

// A process is a child that listens on no port.
type process struct {
	*os.Process
	log   string
	ended chan struct{}
}

func startProcess(log string, command ...string) (*process, error) {
	out, err := os.Create(log)
	if err != nil {
		return nil, err
	}
	defer out.Close()
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = out, out, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &process{cmd.Process, log, make(chan struct{})}
	go func() {
		defer close(p.ended)
		_ = cmd.Wait() // the log says why
	}()
	return p, nil
}

// check fails if the process has ended.
func (p *process) check() error {
	select {
	case <-p.ended:
		text, _ := os.ReadFile(p.log)
		return fmt.Errorf("%s: the process has ended: %s", filepath.Base(p.log), text[max(0, len(text)-2000):])
	default:
		return nil
	}
}

func (p *process) stop(with os.Signal) {
	_ = p.Signal(with) // it may have ended
	<-p.ended
}

// profilesVariable names a directory for profiles of all processes.
const profilesVariable = "BENCH_PROFILES"

var notInFileNames = regexp.MustCompile(`[^a-zA-Z0-9]+`)

// profile runs a trial, under perf if profilesVariable is set. Unlike Go's profiler, perf also sees the kernel's share.
func profile(name string, roles map[int]string, trial func() error) (err error) {
	dir := os.Getenv(profilesVariable)
	if dir == "" {
		return trial()
	}
	dir = filepath.Join(dir, notInFileNames.ReplaceAllString(name, "-"))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	all := map[int]string{os.Getpid(): "client"}
	maps.Copy(all, roles)
	for pid, role := range all {
		file := filepath.Join(dir, fmt.Sprintf("%s-%d", notInFileNames.ReplaceAllString(role, "-"), pid))
		perf, startErr := startProcess(file+".log", "perf", "record", "-g", "-F", "499", "-p", strconv.Itoa(pid), "-o", file+".perf")
		if startErr != nil {
			return fmt.Errorf("%s needs the program perf: %w", profilesVariable, startErr)
		}
		defer func() {
			err = errors.Join(err, perf.check())
			perf.stop(os.Interrupt)
		}()
	}
	return trial()
}
