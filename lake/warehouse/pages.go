package warehouse

import (
	"bufio"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"
)

var errPage = errors.New("the pages do not fit their checksums or the footer")

// checkPages checks a file of another engine as far as Parquet allows: its structure, and the CRCs of the pages that have one.
// It decompresses nothing, so it suits every codec and encoding.
func (f *File) checkPages(content io.ReaderAt) error {
	from := &watchedReader{ReaderAt: content}
	err := f.readPages(from)
	if from.failure != nil {
		return from.failure
	}
	if err != nil {
		return Damage{Path: f.Path, Bytes: f.Bytes, Found: f.Bytes, Changed: true}
	}
	return nil
}

// watchedReader tells a failure of the storage, which proves nothing, from content that cannot be parsed.
type watchedReader struct {
	io.ReaderAt
	failure error
}

func (r *watchedReader) ReadAt(p []byte, at int64) (int, error) {
	if at < 0 {
		return 0, errPage
	}
	n, err := r.ReaderAt.ReadAt(p, at)
	if err != nil && !errors.Is(err, io.EOF) {
		r.failure = err
	}
	return n, err
}

func (f *File) readPages(from io.ReaderAt) error {
	file, err := parquet.OpenFile(from, f.Bytes, parquet.SkipPageIndex(true), parquet.SkipBloomFilters(true))
	if err != nil {
		return err
	}
	rows, pages := int64(0), bufio.NewReaderSize(nil, 1<<16)
	for _, group := range file.Metadata().RowGroups {
		rows += group.NumRows
		for i := range group.Columns {
			chunk := &group.Columns[i].MetaData
			first := chunk.DataPageOffset
			if chunk.DictionaryPageOffset > 0 {
				first = chunk.DictionaryPageOffset
			}
			pages.Reset(io.NewSectionReader(from, first, chunk.TotalCompressedSize))
			if err := readChunk(pages, chunk.NumValues); err != nil {
				return err
			}
		}
	}
	isMiscounted := f.Rows != unknownRows && rows != f.Rows
	if isMiscounted || rows != file.NumRows() {
		return errPage
	}
	return f.checkRange(file)
}

// checkRange fails if the footer states records outside those that the manifest gives the file.
func (f *File) checkRange(file *parquet.File) error {
	column, has := file.Schema().Lookup("global_seq")
	if !has || f.Rows == unknownRows {
		return nil
	}
	for _, group := range file.Metadata().RowGroups {
		stated := group.Columns[column.ColumnIndex].MetaData.Statistics
		for _, bound := range [][]byte{stated.MinValue, stated.MaxValue} {
			if len(bound) != 8 { // they are optional
				continue
			}
			if globalSeq := binary.LittleEndian.Uint64(bound); !f.Overlaps(globalSeq, globalSeq) {
				return errPage
			}
		}
	}
	return nil
}

// readChunk reads the pages of one column of a row group, which has so many values.
func readChunk(pages *bufio.Reader, values int64) error {
	headers, sum := thrift.NewDecoder(new(thrift.CompactProtocol).NewReader(pages)), crc32.NewIEEE()
	for values > 0 {
		var header format.PageHeader
		if err := headers.Decode(&header); err != nil {
			return err
		}
		sum.Reset()
		if _, err := io.CopyN(sum, pages, int64(header.CompressedPageSize)); err != nil {
			return err
		}
		if header.CRC != 0 && uint32(header.CRC) != sum.Sum32() {
			return errPage
		}
		values -= int64(header.DataPageHeader.V.NumValues) + int64(header.DataPageHeaderV2.V.NumValues)
	}
	if values < 0 {
		return errPage
	}
	return nil
}
