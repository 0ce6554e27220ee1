package tradefile

import (
	"archive/zip"
	"bufio"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/countinghouse/countinghouse/internal/cli/table"
	"github.com/countinghouse/countinghouse/internal/cli/table/parquetrows"
)

// noTable matches the members of an archive that are folders, hidden, or documents.
var noTable = regexp.MustCompile(`(?i)/$|(^|/)(\.|(readme|licen[cs]e|manifest)(\b|_))[^/]*$|\.(checksum|md|pdf)$`)

// Stdin is the path of standard input.
const Stdin = "-"

// Each calls read for a file, or for each table in it if it is a zip archive. Errors begin with the name.
func Each(path string, stdin io.Reader, read func(name string, from io.Reader) error) error {
	from := stdin
	if path != Stdin {
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		if info, err := f.Stat(); err == nil && info.IsDir() {
			return fmt.Errorf("%s is a directory: name the files in it, as with %s", path, filepath.Join(path, "*"))
		}
		from = f
	}
	from, isArchive := beginsWith(from, "PK\x03\x04")
	if !isArchive {
		return named(path, read(path, from))
	}
	return withFile(from, func(f *os.File, size int64) error { return eachMember(path, f, size, read) })
}

// withTable calls use with the beginning of a file of text or of Parquet. All bytes that are read go to seen.
func withTable(kind table.Any, from io.Reader, seen io.Writer, use func(*table.Head) error) error {
	from, isParquet := beginsWith(from, "PAR1")
	if !isParquet {
		head, err := kind.Open(io.TeeReader(from, seen))
		if err != nil {
			return err
		}
		return use(head)
	}
	return withFile(from, func(f *os.File, size int64) error {
		if _, err := io.Copy(seen, io.NewSectionReader(f, 0, size)); err != nil {
			return err
		}
		rows, err := parquetrows.Open(f, size)
		if err != nil {
			return err
		}
		head := kind.OpenRows(rows.Names, rows.Sample(), rows.Next)
		head.Float32s, head.Unread = rows.Float32s, rows.Lists
		return use(head)
	})
}

// beginsWith also returns what to read from instead. That is an *os.File only if it can be read at any place.
func beginsWith(from io.Reader, magic string) (io.Reader, bool) {
	begin := make([]byte, len(magic))
	if f, isFile := from.(*os.File); isFile {
		_, err := f.ReadAt(begin, 0)
		if err == nil {
			return f, string(begin) == magic
		}
	}
	buffered := bufio.NewReader(from)
	begin, _ = buffered.Peek(len(magic)) // the next read fails again
	return buffered, string(begin) == magic
}

// TempFile makes a file without a name, which a crash cannot leave behind.
func TempFile(dir string) (*os.File, error) {
	f, err := os.CreateTemp(dir, ".import-")
	if err != nil {
		return nil, err
	}
	return f, os.Remove(f.Name())
}

// withFile copies a pipe or an archive's member to a temporary file first.
func withFile(from io.Reader, use func(f *os.File, size int64) error) error {
	if f, isFile := from.(*os.File); isFile {
		info, err := f.Stat()
		if err != nil {
			return err
		}
		return use(f, info.Size())
	}
	f, err := TempFile("")
	if err != nil {
		return err
	}
	defer f.Close()
	size, err := io.Copy(f, from)
	if err != nil {
		return err
	}
	return use(f, size)
}

func eachMember(path string, f *os.File, size int64, read func(name string, from io.Reader) error) error {
	archive, err := zip.NewReader(f, size)
	if err != nil {
		return fmt.Errorf("%s: %w: is the download complete?", path, err)
	}
	if slices.ContainsFunc(archive.File, func(f *zip.File) bool { return f.Name == "[Content_Types].xml" || f.Name == "mimetype" }) {
		return fmt.Errorf("%s: the file is a workbook: save it as CSV", path)
	}
	members := slices.DeleteFunc(archive.File, func(f *zip.File) bool { return f.UncompressedSize64 == 0 || noTable.MatchString(f.Name) })
	if len(members) == 0 {
		return fmt.Errorf("%s: the archive has no tables", path)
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

func named(name string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", name, err)
}
