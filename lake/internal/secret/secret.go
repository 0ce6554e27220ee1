// Package secret reads tokens and credentials from files.
package secret

import (
	"fmt"
	"os"
	"strings"
	"unicode"

	"github.com/countinghouse/countinghouse/internal/cli/bom"
)

// Read returns the only line of a file. Its errors never quote the content.
func Read(file string) (string, error) {
	content, err := os.ReadFile(file)
	if err != nil {
		return "", err
	}
	line := strings.TrimSpace(string(bom.Strip(content)))
	if line == "" {
		return "", fmt.Errorf("%s is empty", file)
	}
	if strings.ContainsFunc(line, unicode.IsControl) {
		return "", fmt.Errorf("%s must have one line, in UTF-8", file)
	}
	return line, nil
}
