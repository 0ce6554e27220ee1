package tradefile

import (
	"archive/zip"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
)

// noTable matches the members of an archive that are folders, hidden, or documents.
var noTable = regexp.MustCompile(`(?i)/$|(^|/)(\.|(readme|licen[cs]e|manifest)(\b|_))[^/]*$|\.(checksum|md|pdf)$`)

// Each calls read for a file, or for each table in it if it is a zip archive. Errors begin with the name.
func Each(path string, read func(name string, from io.Reader) error) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	var magic [4]byte
	_, _ = f.ReadAt(magic[:], 0) // a pipe or a short file is no archive
	if string(magic[:]) != "PK\x03\x04" {
		return named(path, read(path, f))
	}
	members, err := tablesIn(f, info.Size())
	if err != nil {
		return named(path, err)
	}
	for _, member := range members {
		name := path + "/" + member.Name
		content, err := member.Open()
		if err == nil {
			err = read(name, content)
			content.Close()
		}
		if err != nil {
			return named(name, err)
		}
	}
	return nil
}

func tablesIn(f *os.File, size int64) ([]*zip.File, error) {
	archive, err := zip.NewReader(f, size)
	if err != nil {
		return nil, fmt.Errorf("%w: is the download complete?", err)
	}
	if slices.ContainsFunc(archive.File, func(f *zip.File) bool { return f.Name == "[Content_Types].xml" || f.Name == "mimetype" }) {
		return nil, errors.New("the file is a workbook: save it as CSV")
	}
	tables := slices.DeleteFunc(archive.File, func(f *zip.File) bool { return f.UncompressedSize64 == 0 || noTable.MatchString(f.Name) })
	if len(tables) == 0 {
		return nil, errors.New("the archive has no tables")
	}
	return tables, nil
}

func named(name string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", name, err)
}
