package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// keepLinks returns the flag with which go test lets runTool keep linked tests in dir. Go's cache does not keep them, and
// linking takes as long as the quick tests themselves. It returns nil unless the disk has ample room.
func keepLinks(dir string) []string {
	const freeBytesMin = 20 << 30
	self, err := os.Executable()
	if err != nil || !hasRoomForPrograms(".", freeBytesMin) {
		return nil
	}
	return []string{fmt.Sprintf("-toolexec=%q -links %q", self, dir)}
}

// runTool runs a tool for go's -toolexec. It keeps the linker's last output for each package, under Go's own hash of all inputs.
func runTool(ctx context.Context, dir string, words []string) error {
	if len(words) == 0 {
		return errors.New("-links needs a command")
	}
	tool := exec.CommandContext(ctx, words[0], words[1:]...)
	tool.Stdin, tool.Stdout, tool.Stderr = os.Stdin, os.Stdout, os.Stderr
	pkg := os.Getenv("TOOLEXEC_IMPORTPATH")
	id := slices.IndexFunc(words, func(word string) bool { return strings.HasPrefix(word, "-buildid=") })
	o := slices.Index(words[:len(words)-1], "-o")
	if filepath.Base(words[0]) != "link" || pkg == "" || id < 0 || o < 0 {
		return tool.Run()
	}
	dir = filepath.Join(dir, url.PathEscape(pkg))
	kept, linked := filepath.Join(dir, fmt.Sprintf("%x", sha256.Sum256([]byte(words[id])))), words[o+1]
	err := copyProgram(kept, linked)
	if err == nil {
		return nil
	}
	if err := tool.Run(); err != nil {
		return err
	}
	_ = errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o755), copyProgram(linked, kept)) // without it, the next run links again
	return nil
}

// copyProgram makes a whole copy or none.
func copyProgram(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }()
	out, err := os.CreateTemp(filepath.Dir(to), "copy")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(out.Name()) }()
	_, err = io.Copy(out, in)
	err = errors.Join(err, out.Chmod(0o755), out.Close())
	if err != nil {
		return err
	}
	return os.Rename(out.Name(), to)
}
