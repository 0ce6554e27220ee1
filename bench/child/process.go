package child

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
)

// Process is a child that ends with the benchmark.
type Process struct {
	*os.Process
	log   string
	ended chan struct{}
}

// StartProcess runs a command, whose output goes to the file log.
func StartProcess(log string, command ...string) (*Process, error) {
	return Start(log, exec.Command(command[0], command[1:]...))
}

// Start is StartProcess for a command with further settings.
func Start(log string, cmd *exec.Cmd) (*Process, error) {
	out, err := os.Create(log)
	if err != nil {
		return nil, err
	}
	defer out.Close()
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = out, out, cmp.Or(cmd.SysProcAttr, new(syscall.SysProcAttr))
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &Process{cmd.Process, log, make(chan struct{})}
	go func() {
		defer close(p.ended)
		_ = cmd.Wait() // the log says why
	}()
	return p, nil
}

// Check fails if the process has ended.
func (p *Process) Check() error {
	select {
	case <-p.ended:
		text, _ := os.ReadFile(p.log)
		return fmt.Errorf("%s: the process has ended: %s", filepath.Base(p.log), text[max(0, len(text)-2000):])
	default:
		return nil
	}
}

// Stop sends a signal, and waits for the end.
func (p *Process) Stop(with os.Signal) {
	_ = p.Signal(with) // it may have ended
	<-p.ended
}
