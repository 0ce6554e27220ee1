package main

import (
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

// conversation is a run of the program on a terminal.
type conversation struct {
	t      *testing.T
	screen *os.File
	shown  chan string
	unread string
	cmd    *exec.Cmd
}

// converse starts the program on a terminal of its own.
func converse(t *testing.T, state string, args ...string) *conversation {
	t.Helper()
	screen, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { screen.Close() })
	if err := unix.IoctlSetPointerInt(int(screen.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	number, err := unix.IoctlGetInt(int(screen.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	if err := unix.IoctlSetWinsize(int(screen.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 50, Col: 200}); err != nil {
		t.Fatal(err)
	}
	terminal, err := os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer terminal.Close()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	c := &conversation{t: t, screen: screen, shown: make(chan string, 1000), cmd: exec.CommandContext(t.Context(), self, args...)}
	c.cmd.Stdin, c.cmd.Stdout, c.cmd.Stderr = terminal, terminal, terminal
	c.cmd.Env = append(os.Environ(), "TERM=xterm", "XDG_STATE_HOME="+state)
	c.cmd.SysProcAttr = &unix.SysProcAttr{Setsid: true, Setctty: true}
	if err := c.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		defer close(c.shown)
		for b := make([]byte, 4096); ; {
			n, err := screen.Read(b)
			if err != nil { // the program has ended
				return
			}
			c.shown <- string(b[:n])
		}
	}()
	return c
}

// expect waits until the terminal shows a match after the previous one.
func (c *conversation) expect(pattern string) {
	c.t.Helper()
	wanted, late := regexp.MustCompile(pattern), time.After(time.Minute)
	for {
		if at := wanted.FindStringIndex(c.unread); at != nil {
			c.unread = c.unread[at[1]:]
			return
		}
		select {
		case more, ok := <-c.shown:
			if !ok {
				c.t.Fatalf("the program has ended; want %q after %q", pattern, c.unread)
			}
			c.unread += more
		case <-late:
			c.t.Fatalf("want %q, the terminal shows %q", pattern, c.unread)
		}
	}
}

func (c *conversation) enter(keys string) {
	c.t.Helper()
	if _, err := c.screen.WriteString(keys); err != nil {
		c.t.Fatal(err)
	}
}

// end leaves the prompt.
func (c *conversation) end() {
	c.t.Helper()
	c.enter("exit\r")
	if err := c.cmd.Wait(); err != nil {
		c.t.Error(err)
	}
}

// On a terminal the program prompts for queries. It completes names, shows how long a query runs, survives
// Ctrl-C, and keeps its history between runs.
func TestPrompt(t *testing.T) {
	long.Scenario(t)
	shards, dir := laketest.StartShards(t, 1), t.TempDir()
	shards.Store(t, laketest.Day(t, 1, 100))
	lake := filepath.Join(dir, "lake")
	l, err := warehouse.Open(t.Context(), lake, warehouse.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := export.New(export.Config{Client: shards.Client, Lake: l, Log: slog.New(slog.DiscardHandler)}).Once(t.Context()); err != nil {
		t.Fatal(err)
	}
	c := converse(t, dir, "--lake", lake)
	c.expect("ends with a semicolon")
	c.expect("> ")
	c.enter("select 40 +\r")
	c.expect("… ")
	c.enter("2 as answer;\r")
	c.expect(`answer\s+42\s`)
	c.expect(`\(\d+\.\d\d s\)\s+.*> `)
	c.enter("select count(*) > 50 as enough from stored.cash_m\t;\r")
	c.expect(`enough\s+true\s`)
	c.enter("help\r")
	c.expect("Tables: trades")
	c.enter("select nothing;\r")
	c.expect(`(?i)nothing.*not found`)
	c.expect("> ")
	c.enter("select count(*) from range(1000000000000) a;\r")
	c.expect(`(running|%)  \d+ s`)
	c.enter("\x03")
	c.expect("> ")
	c.enter("select 6 * 7 as product;\r")
	c.expect(`product\s+42\s`)
	c.expect("> ")
	c.end()

	history, err := os.ReadFile(filepath.Join(dir, "countinghouse", "sql-history"))
	if err != nil || !strings.HasPrefix(string(history), "select 40 + 2 as answer;\n") {
		t.Errorf("the history is %q, %v", history, err)
	}
	c = converse(t, dir, "--lake", lake)
	c.expect("> ")
	c.enter("\x1b[A\r") // the previous query
	c.expect(`product\s+42\s`)
	c.expect("> ")
	c.end()
}
