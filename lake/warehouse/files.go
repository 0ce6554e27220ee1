package warehouse

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	iceio "github.com/apache/iceberg-go/io"
	"github.com/apache/iceberg-go/io/gocloud/blobfs"
	"github.com/apache/iceberg-go/io/gocloud/s3"
	"github.com/apache/iceberg-go/utils"
	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/smithy-go"
	"github.com/aws/smithy-go/middleware"
	"gocloud.dev/blob"
	"gocloud.dev/gcerrors"
)

// files is the storage of a lake. The context of open bounds every operation on the file
// system that open returns.
type files struct {
	root  string            // file:///… or s3://…, without a slash at the end
	props map[string]string // for Iceberg's package io
	aws   *aws.Config       // nil for a directory
}

// answerTimeout bounds how long S3 may be silent, before or within its answer, so that one lost request does not stop trimming or
// compaction for ever. Tests shorten it.
var answerTimeout = time.Minute

// newFiles sets up what all operations on a lake share, such as connections.
func newFiles(ctx context.Context, root string) (files, error) {
	f := files{root: root, props: s3Properties()}
	if !strings.HasPrefix(root, "s3:") {
		return f, nil
	}
	config, err := s3.ParseAWSConfig(ctx, f.props)
	if err != nil {
		return f, fmt.Errorf("lake %s: %w", root, err)
	}
	transport := awshttp.NewBuildableClient()
	if b, ok := config.HTTPClient.(*awshttp.BuildableClient); ok {
		transport = b
	}
	shared := transport.GetTransport()
	shared.ResponseHeaderTimeout = answerTimeout // with HTTP/2 the connection may be busy with others
	dial, silence := shared.DialContext, answerTimeout
	shared.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return impatient{c, silence}, nil
	}
	// Given a BuildableClient, each S3 client would open its own connections.
	config.HTTPClient = &http.Client{
		Transport:     shared,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	config.APIOptions = append(config.APIOptions, func(s *middleware.Stack) error {
		return s.Initialize.Add(middleware.InitializeMiddlewareFunc("Without301", without301), middleware.After)
	})
	f.aws = config
	return f, nil
}

// impatient is a connection that fails when it has neither read nor written for a while.
type impatient struct {
	net.Conn
	silence time.Duration
}

func (c impatient) Read(b []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.silence)) // if it fails, so does the read
	return c.Conn.Read(b)
}

func (c impatient) Write(b []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.silence)) // also for the read that waits during an upload
	return c.Conn.Write(b)
}

// shortened is an error with another text.
type shortened struct {
	error
	text string
}

func (s shortened) Error() string { return s.text }
func (s shortened) Unwrap() error { return s.error }

// without301 is an AWS middleware that removes "301" from error texts. Package s3blob treats every error with these
// digits as a missing file, even a denied or conditional write whose random request ID happens to contain them.
func without301(ctx context.Context, in middleware.InitializeInput, next middleware.InitializeHandler) (middleware.InitializeOutput, middleware.Metadata, error) {
	out, metadata, err := next.HandleInitialize(ctx, in)
	var answer smithy.APIError
	if !errors.As(err, &answer) || !strings.Contains(err.Error(), "301") {
		return out, metadata, err
	}
	text := answer.ErrorCode() + ": " + answer.ErrorMessage()
	if strings.Contains(text, "301") {
		text = answer.ErrorCode()
	}
	return out, metadata, shortened{err, text}
}

// Location turns user input into the URL of a lake. Users may give a directory by its
// path.
func Location(s string) (string, error) {
	u, err := url.Parse(s)
	switch {
	case s == "":
		return "", errors.New("no lake is named: use a directory or s3://BUCKET/PREFIX")
	case err == nil && u.Scheme == "s3" && u.Host != "":
		return strings.TrimRight(s, "/"), nil
	case err == nil && u.Scheme == "file" && u.Host == "":
		s = u.Path
	case strings.Contains(s, "://"):
		return "", fmt.Errorf("lake %q: use a directory or s3://BUCKET/PREFIX", s)
	}
	dir, err := filepath.Abs(s)
	if err != nil {
		return "", err
	}
	if i := strings.IndexAny(dir, "*?["); i >= 0 {
		return "", fmt.Errorf("lake %s: use a directory without a %q in its path: engines take it for a pattern", dir, dir[i])
	}
	return (&url.URL{Scheme: "file", Path: dir}).String(), nil
}

// checkDir returns an error if the URL of a lake names something other than a directory
// that may be read. The directory may be missing.
func checkDir(root string) error {
	u, err := url.Parse(root)
	if err != nil || u.Scheme != "file" {
		return err
	}
	dir, err := os.Open(u.Path)
	switch {
	case errors.Is(err, syscall.ENOTDIR):
		return fmt.Errorf("%s: a part of this path is a file: name a directory", u.Path)
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	}
	defer dir.Close()
	if _, err := dir.Readdirnames(1); errors.Is(err, syscall.ENOTDIR) {
		return fmt.Errorf("%s is a file: name a directory", u.Path)
	} else if !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}

// MakeRoot creates a local lake's directory, and checks that files can be created there.
func (l *Lake) MakeRoot() error {
	u, err := url.Parse(l.root)
	if err != nil || u.Scheme != "file" {
		return err
	}
	if err := makeDir(u.Path); err != nil {
		return err
	}
	f, err := os.CreateTemp(u.Path, ".new-*")
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), os.Remove(f.Name()))
}

// s3Properties reads the environment variables that other S3 clients use too.
func s3Properties() map[string]string {
	props := make(map[string]string)
	for key, names := range map[string][]string{
		iceio.S3EndpointURL:     {"AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"},
		iceio.S3Region:          {"AWS_REGION", "AWS_DEFAULT_REGION"},
		iceio.S3AccessKeyID:     {"AWS_ACCESS_KEY_ID"},
		iceio.S3SecretAccessKey: {"AWS_SECRET_ACCESS_KEY"},
		iceio.S3SessionToken:    {"AWS_SESSION_TOKEN"},
	} {
		for _, name := range names {
			if v := os.Getenv(name); v != "" && props[key] == "" {
				props[key] = v
			}
		}
	}
	return props
}

func (f *files) open(ctx context.Context) (fullIO, error) {
	if f.aws != nil {
		ctx = utils.WithAwsConfig(ctx, f.aws)
	}
	io, err := iceio.LoadFS(ctx, f.props, f.root)
	if err != nil {
		return nil, err
	}
	if local, is := io.(iceio.LocalFS); is {
		return syncedFS{local}, nil
	}
	full, ok := io.(fullIO)
	if !ok {
		return nil, fmt.Errorf("lake %s: %T cannot be written to", f.root, io)
	}
	return full, nil
}

// fullIO is implemented by both file systems.
type fullIO interface {
	iceio.WriteFileIO
	iceio.ReadFileIO
	iceio.ListableIO
	iceio.StatIO
}

// list returns the names of a directory's files that begin with a prefix. It does not use
// WalkDir for buckets: WalkDir takes no context, so storage that hangs would block the
// caller forever.
func list(ctx context.Context, from fullIO, dir, prefix string) (names []string, err error) {
	u, err := url.Parse(dir)
	if err != nil {
		return nil, err
	}
	remote, ok := from.(*blobfs.FileIO)
	if !ok {
		entries, err := os.ReadDir(u.Path)
		if errors.Is(err, fs.ErrNotExist) {
			return nil, nil
		}
		for _, e := range entries {
			if strings.HasPrefix(e.Name(), prefix) {
				names = append(names, e.Name())
			}
		}
		return names, err
	}
	objects := remote.List(&blob.ListOptions{Prefix: strings.TrimPrefix(u.Path, "/") + "/" + prefix, Delimiter: "/"})
	for {
		o, err := objects.Next(ctx)
		if errors.Is(err, io.EOF) {
			return names, nil
		}
		if err != nil {
			return nil, err
		}
		names = append(names, path.Base(o.Key))
	}
}

// create writes a file only if none of that name exists. Otherwise the error wraps
// fs.ErrExist. After any other error the file may exist, or may still appear.
func create(ctx context.Context, io fullIO, name string, content []byte) error {
	if remote, ok := io.(*blobfs.FileIO); ok {
		return createObject(ctx, remote, name, content)
	}
	u, err := url.Parse(name)
	if err != nil {
		return err
	}
	return createLinked(u.Path, content)
}

func createObject(ctx context.Context, remote *blobfs.FileIO, name string, content []byte) error {
	u, err := url.Parse(name)
	if err != nil {
		return err
	}
	err = remote.WriteAll(ctx, strings.TrimPrefix(u.Path, "/"), content, &blob.WriterOptions{IfNotExist: true})
	if gcerrors.Code(err) != gcerrors.FailedPrecondition {
		return err
	}
	// If an answer is lost, the S3 client repeats the write and then finds its own
	// object.
	there, err := remote.ReadFile(name)
	if err != nil {
		return err
	}
	if !bytes.Equal(there, content) {
		return fmt.Errorf("%s: %w", name, fs.ErrExist)
	}
	return nil
}
