package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/readback"
)

// advised returns the rest of the line after command in a message, as a shell splits it.
func advised(t *testing.T, message any, command string) []string {
	t.Helper()
	_, rest, found := strings.Cut(fmt.Sprint(message), ": "+command+" ")
	if !found {
		t.Fatalf("no %q in: %v", command, message)
	}
	line, _, _ := strings.Cut(rest, "\n")
	words, err := exec.CommandContext(t.Context(), "sh", "-c", `printf '%s\n' `+line).Output()
	check(t, err)
	return strings.Split(strings.TrimSpace(string(words)), "\n")
}

func TestTheAdviceAboutALakeWorksAsPrinted(t *testing.T) {
	long.Scenario(t)
	root := filepath.Join(t.TempDir(), "Jo's $data")
	in := func(name string) string { return filepath.Join(root, name) }
	write := func(name string, n int) error {
		return writeTrades(t.Context(), countinghouse.WriterOptions{Dir: in(name)}, n)
	}
	lake := in("own/lake")
	check(t, write("own", 1), exec.Command("cp", "-a", in("own"), in("twin")).Run(), write("own", 5), write("twin", 20), write("stranger", 20))
	mustSay(t, "trades", "--once", "--data-dir", in("own"), "--lake", lake)
	out, err := execute(t, "restore", "--from", lake, "--data-dir", in("past"), "--at", "6")
	check(t, err)
	if got := advised(t, out, "countinghouse up --dir"); got[0] != in("past") {
		t.Errorf("up --dir %q", got)
	}

	for _, name := range []string{"past", "twin", "stranger"} {
		check(t, os.CopyFS(in(name+"/lake"), os.DirFS(lake)), os.Mkdir(in(name+"/other-lake"), 0o750))
		refusal := write(name, 0)
		mustSay(t, "transaction 6:", advised(t, refusal, "countinghouse")...)
		move := advised(t, refusal, "mv")
		check(t, os.Rename(move[0], move[1]))
		w, err := countinghouse.OpenWriter(t.Context(), countinghouse.WriterOptions{Dir: in(name), BacklogBytes: 35 << 20})
		check(t, err)
		mustSay(t, "trades", "--once", "--shards", w.Shards(), "--lake", move[0])
		mustSay(t, "it is the backup", append([]string{"lake"}, advised(t, refusal, "countinghouse lake")...)...)
		check(t, w.Close())
	}

	for name, place := range map[string]string{"above": "above", "below": "below/lake/lake"} {
		check(t, os.CopyFS(in(place), os.DirFS(lake)))
		mustSay(t, "transaction 6:", advised(t, write(name, 0), "countinghouse")...)
		check(t, write(name, 1))
	}

	check(t, write("own", 1), os.Rename(in("own"), in("moved")))
	verify := []string{"lake", "verify", "--lake", in("moved/lake"), "--data-dir", in("moved")}
	_, err = execute(t, verify...)
	if !errors.Is(err, readback.ErrMissingRecords) {
		t.Fatalf("a moved lake that lacks a trade: %v", err)
	}
	mustSay(t, "trades", advised(t, err, "exporter")...)
	mustSay(t, "it has every record", verify...)
}
