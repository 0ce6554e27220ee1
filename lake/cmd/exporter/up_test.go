package main

import (
	"bufio"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/manual"
	"github.com/countinghouse/countinghouse/lab/testkit/samples"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
)

// The README's commands lead to the trade that it shows. A second start goes on from the first, and offers no sample trade.
func TestUp(t *testing.T) {
	long.Needs(t, "all programs")
	bin, dir := build(t), t.TempDir()
	readme, err := os.ReadFile("../../../README.md")
	check(t, err)
	recipe, err := exec.CommandContext(t.Context(), "make", "-C", "../../..", "--dry-run", "up").Output()
	check(t, err)
	check(t, os.Symlink(bin, filepath.Join(dir, "bin")))
	shell := func(line string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), "sh", "-c", "exec "+line)
		cmd.Dir, cmd.Stderr, cmd.Env = dir, os.Stderr, append(os.Environ(), "no_proxy=127.0.0.1")
		return cmd
	}
	start := func(line string) (*exec.Cmd, *bufio.Scanner) {
		cmd := shell(line)
		out, err := cmd.StdoutPipe()
		check(t, err)
		check(t, cmd.Start())
		return cmd, bufio.NewScanner(out)
	}
	lineWith := func(lines *bufio.Scanner, text string) string {
		for lines.Scan() {
			if strings.Contains(lines.Text(), text) {
				return lines.Text()
			}
		}
		t.Fatalf("no line has %q", text)
		return ""
	}
	for run := 1; run <= 2; run++ {
		up, printed := start(regexp.MustCompile(`(?m)^bin/countinghouse up .*`).FindString(string(recipe)))
		sample, follow := "", lineWith(printed, "curl ")
		if run == 1 {
			sample, follow = follow, lineWith(printed, "curl ")
		}
		if !strings.Contains(follow, "/v1/feed") {
			t.Fatalf("run %d offers %s", run, follow)
		}
		query := lineWith(printed, "psql ")
		address := regexp.MustCompile(`127\.0\.0\.1:\d+`) // the README's ports may be in use
		asWritten := func(pattern, printed string) string {
			return address.ReplaceAllString(regexp.MustCompile(pattern).FindString(string(readme)), address.FindString(printed))
		}
		publish := asWritten(`(?ms)^curl .*?'$`, follow)
		if run == 1 {
			query = asWritten(`(?m)^curl .*/v1/sql.*`, follow)
			if answers, err := shell(sample).Output(); strings.Count(string(answers), `"durable"`) != 1 {
				t.Fatalf("the printed sample: %s, %v", answers, err)
			}
		} else {
			publish = strings.ReplaceAll(publish, ": 1,", ": 2,")
		}
		check(t, shell(publish).Run())
		follower, events := start(follow)
		lineWith(events, "100.25")
		check(t, follower.Process.Kill())
		_ = follower.Wait()
		rows, err := shell(query).Output()
		if err != nil || strings.Count(string(rows), "100.25") != run {
			t.Errorf("run %d: %s, %v", run, rows, err)
		}
		if run == 1 && !strings.Contains(string(readme), "```\n"+string(rows)+"```") {
			t.Errorf("the README does not show\n%s", rows)
		}
		wait.Limit(time.Minute).Until(t, "the lake has the trade", func() bool {
			files, _ := filepath.Glob(filepath.Join(dir, "data/lake/exchange/trades/data/*/*.parquet"))
			return len(files) >= run
		})
		check(t, up.Process.Signal(syscall.SIGINT))
		check(t, up.Wait())
	}
	var used int64
	check(t, filepath.Walk(filepath.Join(dir, "data"), func(_ string, info fs.FileInfo, err error) error {
		if err == nil {
			used += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return err
	}))
	if used > 64<<20 {
		t.Errorf("two trades take %d MiB", used>>20)
	}
}

// The upgrade guide leads from a release's directory to the daily bar of a new trade.
func TestUpIsUpgraded(t *testing.T) {
	long.Needs(t, "all programs")
	for _, release := range samples.UpReleases(t) {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			m, dir := newTerminal(t), samples.UnpackUp(t, release, samples.Alone)
			up := startUp(t, m.bin, dir)
			spot := newSampleEngine("spot", 5)
			spot.sequence, spot.now = up.sequence("spot"), time.Date(2026, 6, 1, 9, 0, 0, 0, time.UTC)
			spot.add(object{"instrument": "BTC/USDT", "trade": spot.spotTrade()})
			spot.publish(up)
			const page, sql = "../../../docs/operating/upgrade.md", "postgresql://reader@127.0.0.1:7072/countinghouse"
			m.says(manual.Script(t, page, "The directory of `up`", "data/", dir+"/", sql, up.SQL), "2026-06-01")
			up.stop()
		})
	}
}
