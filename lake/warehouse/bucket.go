package warehouse

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path"
	"strings"
	"time"

	iceio "github.com/apache/iceberg-go/io"
	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

const (
	// A conditional write that collides with another is repeated up to conflictsMax times. The pause doubles each time.
	conflictsMax  = 6
	conflictPause = 20 * time.Millisecond
)

// bucketFS is a bucket of S3. It replaces Iceberg's own file system, which takes any error with "301" in its text for a
// missing file. Here a file is missing only if the storage has answered NoSuchKey: a bare 404 may be a proxy's.
type bucketFS struct {
	ctx    context.Context // Iceberg's interfaces take none
	client *s3.Client
	keys   *vendedKeys
	name   string
}

type s3Option = func(*s3.Options)

func statusOf(err error) int {
	var answer interface{ HTTPStatusCode() int }
	if errors.As(err, &answer) {
		return answer.HTTPStatusCode()
	}
	return 0
}

// readError translates the error of a GET or HEAD.
func readError(name string, err error) error {
	answer, ok := errors.AsType[smithy.APIError](err)
	switch {
	case ok && answer.ErrorCode() == "NoSuchKey":
		err = fs.ErrNotExist
	case statusOf(err) == http.StatusForbidden:
		err = fmt.Errorf("%w: check the key, and that it has s3:GetObject and s3:ListBucket", err)
	}
	return &fs.PathError{Op: "read", Path: name, Err: err}
}

// key returns the key of a URL. Other engines may spell the scheme s3a or s3n.
func (b bucketFS) key(name string) (string, error) {
	_, rest, _ := strings.Cut(name, "://")
	key, ok := strings.CutPrefix(rest, b.name+"/")
	if !ok {
		return "", fmt.Errorf("%s is not in bucket %s", name, b.name)
	}
	return key, nil
}

func (b bucketFS) Stat(name string) (fs.FileInfo, error) {
	key, err := b.key(name)
	if err != nil {
		return nil, err
	}
	out, err := with(b.ctx, b.keys, name, func(o ...s3Option) (*s3.HeadObjectOutput, error) {
		return b.client.HeadObject(b.ctx, &s3.HeadObjectInput{Bucket: &b.name, Key: &key}, o...)
	})
	if statusOf(err) == http.StatusNotFound { // the answer to a HEAD has no body that could say more
		return b.statByGet(name, key)
	}
	if err == nil && out.ETag == nil { // a search for the newest version would never end
		err = errors.New("the answer describes no object of a bucket: check the endpoint, and any proxy before it")
	}
	if err != nil {
		return nil, readError(name, err)
	}
	return objectInfo{name, aws.ToInt64(out.ContentLength), aws.ToTime(out.LastModified)}, nil
}

func (b bucketFS) get(name, key string) (*s3.GetObjectOutput, error) {
	return with(b.ctx, b.keys, name, func(o ...s3Option) (*s3.GetObjectOutput, error) {
		return b.client.GetObject(b.ctx, &s3.GetObjectInput{Bucket: &b.name, Key: &key}, o...)
	})
}

func (b bucketFS) statByGet(name, key string) (fs.FileInfo, error) {
	out, err := b.get(name, key)
	if err != nil {
		return nil, readError(name, err)
	}
	defer out.Body.Close()
	return objectInfo{name, aws.ToInt64(out.ContentLength), aws.ToTime(out.LastModified)}, nil
}

// stream returns the content of an object as it arrives.
func (b bucketFS) stream(name string) (io.ReadCloser, error) {
	key, err := b.key(name)
	if err != nil {
		return nil, err
	}
	out, err := b.get(name, key)
	if err != nil {
		return nil, readError(name, err)
	}
	return out.Body, nil
}

func (b bucketFS) ReadFile(name string) ([]byte, error) {
	in, err := b.stream(name)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	content, err := io.ReadAll(in)
	if err != nil {
		return nil, &fs.PathError{Op: "read", Path: name, Err: err}
	}
	return content, nil
}

// Open reads the whole object into memory. Iceberg calls it for manifests, which are small.
func (b bucketFS) Open(name string) (iceio.File, error) { return openChecked(b, name) }

func (b bucketFS) Create(name string) (iceio.FileWriter, error) {
	return &upload{to: b, name: name}, nil
}

func (b bucketFS) WriteFile(name string, content []byte) error {
	return b.put(name, bytes.NewReader(content), int64(len(content)), nil)
}

func (bucketFS) temporary(string) (*os.File, error) { return unnamedTemp() }

// unnamedTemp returns a file that disappears when it is closed.
func unnamedTemp() (*os.File, error) {
	f, err := os.CreateTemp("", "countinghouse-*.parquet")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func (b bucketFS) createFrom(name string, content *os.File) error {
	info, err := content.Stat()
	if err != nil {
		return err
	}
	return b.put(name, content, info.Size(), nil)
}

func (b bucketFS) put(name string, content io.ReaderAt, size int64, ifNoneMatch *string) error {
	key, err := b.key(name)
	if err != nil {
		return err
	}
	_, err = with(b.ctx, b.keys, name, func(o ...s3Option) (*s3.PutObjectOutput, error) {
		return b.client.PutObject(b.ctx, &s3.PutObjectInput{Bucket: &b.name, Key: &key, Body: io.NewSectionReader(content, 0, size), IfNoneMatch: ifNoneMatch}, o...)
	})
	if err != nil {
		return &fs.PathError{Op: "write", Path: name, Err: err}
	}
	return nil
}

func (b bucketFS) createNew(name string, content []byte) error {
	collided, err := b.tryCreate(name, content)
	for n := 0; collided && n < conflictsMax && sleep.For(b.ctx, conflictPause<<n); n++ {
		collided, err = b.tryCreate(name, content)
	}
	return err
}

// tryCreate makes one conditional write. collided says that another write of the name is still under way.
func (b bucketFS) tryCreate(name string, content []byte) (collided bool, err error) {
	refusal := b.put(name, bytes.NewReader(content), int64(len(content)), new("*"))
	if status := statusOf(refusal); status != http.StatusPreconditionFailed {
		return status == http.StatusConflict, refusal
	}
	// If an answer is lost, the S3 client repeats the write and then finds its own object.
	there, err := b.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) { // versitygw refuses before the other write is visible
		return true, fmt.Errorf("the storage says that the object exists, but does not return it: %w", refusal)
	}
	if err == nil && !bytes.Equal(there, content) {
		err = fmt.Errorf("%s: %w", name, fs.ErrExist)
	}
	return false, err
}

// Remove succeeds for a missing object too.
func (b bucketFS) Remove(name string) error {
	key, err := b.key(name)
	if err != nil {
		return err
	}
	_, err = with(b.ctx, b.keys, name, func(o ...s3Option) (*s3.DeleteObjectOutput, error) {
		return b.client.DeleteObject(b.ctx, &s3.DeleteObjectInput{Bucket: &b.name, Key: &key}, o...)
	})
	if err != nil && statusOf(err) != http.StatusNotFound {
		return &fs.PathError{Op: "remove", Path: name, Err: err}
	}
	return nil
}

// WalkDir visits all objects under root, and no directories.
func (b bucketFS) WalkDir(root string, visit fs.WalkDirFunc) error {
	return b.each(strings.TrimSuffix(root, "/")+"/", nil, func(o objectInfo) error {
		return visit(o.url, fs.FileInfoToDirEntry(o), nil)
	})
}

func (b bucketFS) list(dir, prefix string) (names []string, err error) {
	err = b.each(dir+"/"+prefix, new("/"), func(o objectInfo) error {
		names = append(names, o.Name())
		return nil
	})
	return names, err
}

// each visits the objects whose URL begins with prefix.
func (b bucketFS) each(prefix string, delimiter *string, visit func(objectInfo) error) error {
	key, err := b.key(prefix)
	if err != nil {
		return err
	}
	pages := s3.NewListObjectsV2Paginator(b.client, &s3.ListObjectsV2Input{Bucket: &b.name, Prefix: &key, Delimiter: delimiter})
	for pages.HasMorePages() {
		page, err := with(b.ctx, b.keys, prefix, func(o ...s3Option) (*s3.ListObjectsV2Output, error) { return pages.NextPage(b.ctx, o...) })
		if err == nil && page.Name == nil && page.IsTruncated == nil { // the library reads any page as an empty listing
			err = errors.New("the answer is no listing of a bucket: check the endpoint, and any proxy before it")
		}
		if err != nil {
			return &fs.PathError{Op: "list", Path: prefix, Err: err}
		}
		for _, o := range page.Contents {
			url := prefix + strings.TrimPrefix(aws.ToString(o.Key), key)
			if strings.HasSuffix(url, "/") { // some tools mark directories with empty objects
				continue
			}
			if err := visit(objectInfo{url, aws.ToInt64(o.Size), aws.ToTime(o.LastModified)}); err != nil {
				return err
			}
		}
	}
	return nil
}

type objectInfo struct {
	url      string
	bytes    int64
	modified time.Time
}

func (o objectInfo) Name() string       { return path.Base(o.url) }
func (o objectInfo) Size() int64        { return o.bytes }
func (o objectInfo) ModTime() time.Time { return o.modified }
func (objectInfo) Mode() fs.FileMode    { return 0 }
func (objectInfo) IsDir() bool          { return false }
func (objectInfo) Sys() any             { return nil }

type download struct {
	*bytes.Reader
	url string
}

func (d download) Stat() (fs.FileInfo, error) { return objectInfo{url: d.url, bytes: d.Size()}, nil }
func (download) Close() error                 { return nil }

// upload is an object that Close writes.
type upload struct {
	bytes.Buffer
	to   bucketFS
	name string
}

func (u *upload) Close() error { return u.to.WriteFile(u.name, u.Bytes()) }
