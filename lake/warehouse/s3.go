package warehouse

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	iceio "github.com/apache/iceberg-go/io"
	ices3 "github.com/apache/iceberg-go/io/gocloud/s3"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// answerTimeout bounds how long S3 may be silent, before or within its answer, so that one lost request does not stop trimming or
// compaction for ever. Tests shorten it.
var answerTimeout = time.Minute

// newFiles sets up what all operations on a lake share, such as connections.
func newFiles(ctx context.Context, root string) (files, error) {
	f := files{root: root, props: s3Properties()}
	if !strings.HasPrefix(root, "s3:") {
		return f, nil
	}
	switch style := os.Getenv("AWS_S3_ADDRESSING_STYLE"); style {
	case "", "auto":
	case "path", "virtual":
		f.props[iceio.S3ForceVirtualAddressing] = strconv.FormatBool(style == "virtual")
	default:
		return f, fmt.Errorf("AWS_S3_ADDRESSING_STYLE is %q: use path, virtual or auto", style)
	}
	config, err := ices3.ParseAWSConfig(ctx, f.props)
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
		limitUnsent(c)
		return impatient{c, silence}, nil
	}
	// Given a BuildableClient, each S3 client would open its own connections.
	config.HTTPClient = &http.Client{
		Transport:     reporting{shared},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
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

// s3Properties reads the environment variables that other S3 clients use too.
func s3Properties() map[string]string {
	props := make(map[string]string)
	for key, names := range map[string][]string{
		iceio.S3EndpointURL:     {"AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL", "AWS_S3_ENDPOINT"},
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

// pathStyle reports whether requests name the bucket in the path instead of the host.
func (f *files) pathStyle() bool {
	if virtual, set := f.props[iceio.S3ForceVirtualAddressing]; set {
		return virtual == "false"
	}
	return f.props[iceio.S3EndpointURL] != ""
}

func (f *files) bucket(ctx context.Context) bucketFS {
	name, _, _ := strings.Cut(strings.TrimPrefix(f.root, "s3://"), "/")
	return bucketFS{ctx: ctx, name: name, keys: f.keys, client: s3.NewFromConfig(*f.aws, func(o *s3.Options) {
		if endpoint := f.props[iceio.S3EndpointURL]; endpoint != "" {
			o.BaseEndpoint = &endpoint
		}
		o.UsePathStyle, o.DisableLogOutputChecksumValidationSkipped = f.pathStyle(), true
	})}
}
