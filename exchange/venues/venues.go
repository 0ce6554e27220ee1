// Package venues embeds instrument files of real venues. No code is specific to a venue.
package venues

import (
	"embed"
	"strings"
)

//go:embed *.yaml
var files embed.FS

// File is the instrument file of one venue.
type File struct {
	Name  string // such as "cffex"
	Title string // the venue and what it trades, for people
	Text  []byte // as order.ParseSet reads it; the source of each value is in a comment
}

// Files returns the files of all venues by name.
func Files() ([]File, error) {
	entries, err := files.ReadDir(".")
	if err != nil {
		return nil, err
	}
	var all []File
	for _, e := range entries {
		text, err := files.ReadFile(e.Name())
		if err != nil {
			return nil, err
		}
		title, _, _ := strings.Cut(string(text), "\n")
		all = append(all, File{Name: strings.TrimSuffix(e.Name(), ".yaml"), Title: strings.TrimPrefix(title, "# "), Text: text})
	}
	return all, nil
}
