package pairhost

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/succession/pairing"
)

// owedPath names the file that holds the position of pairrules.Remember, in decimal, and then the name of its history if
// that has one. There is no file for 0.
func owedPath(outboxDir string) string { return filepath.Clean(outboxDir) + ".owed" }

// ReadOwed implements pairing.Site.
func (f Files) ReadOwed() (owed pairing.Owed, err error) {
	content, err := os.ReadFile(owedPath(f().OutboxDir))
	if errors.Is(err, os.ErrNotExist) {
		return owed, nil
	}
	if err != nil {
		return owed, err
	}
	position, name, _ := strings.Cut(strings.TrimSpace(string(content)), " ")
	if owed.Through, err = strconv.ParseUint(position, 10, 64); err == nil {
		owed.History, err = lineage.FromText(name)
	}
	if err != nil {
		return owed, fmt.Errorf("%s is damaged: start the other exchange, then remove this file: %w", owedPath(f().OutboxDir), err)
	}
	return owed, nil
}

// WriteOwed implements pairing.Site.
func (f Files) WriteOwed(owed pairing.Owed) error {
	path := owedPath(f().OutboxDir)
	if owed.Through == 0 {
		return os.RemoveAll(path)
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
		return err
	}
	return atomicfile.Write(path, fmt.Appendln(nil, strings.TrimSpace(fmt.Sprintf("%d %s", owed.Through, owed.History))))
}
