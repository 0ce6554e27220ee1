package warehouse

// A REST catalog may hand out a key for each table's files, in its answer about that table.

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"path"
	"strconv"
	"strings"
	"sync"
	"time"

	iceio "github.com/apache/iceberg-go/io"
	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// vendedKey is what a catalog has said about the storage of one table.
type vendedKey struct {
	table  string // its name
	config map[string]string
	renew  time.Time
}

// keyLife is how long a key that states no end is used before the catalog is asked again.
const keyLife = 10 * time.Minute

// vendedKeys is safe for concurrent use. A nil one has no keys.
type vendedKeys struct {
	load func(ctx context.Context, table string) error // asks the catalog, whose answer comes to note

	mu         sync.Mutex
	byLocation map[string]vendedKey
	last       string // the location of the newest
}

// note takes the key out of a catalog's answer, which is the protocol's LoadTableResult if it has one.
func (k *vendedKeys) note(answer []byte) {
	var result struct {
		Metadata    struct{ Location string }
		Config      map[string]string
		Credentials []struct {
			Prefix string
			Config map[string]string
		} `json:"storage-credentials"`
	}
	if !bytes.Contains(answer, []byte(iceio.S3AccessKeyID)) || json.Unmarshal(answer, &result) != nil || result.Metadata.Location == "" {
		return
	}
	location, config, longest := strings.TrimSuffix(result.Metadata.Location, "/")+"/", map[string]string{}, -1
	var best map[string]string
	for _, c := range result.Credentials {
		if strings.HasPrefix(location, c.Prefix) && len(c.Prefix) > longest {
			best, longest = c.Config, len(c.Prefix)
		}
	}
	maps.Copy(config, result.Config)
	if maps.Copy(config, best); config[iceio.S3AccessKeyID] == "" {
		return
	}
	life := keyLife
	if ends, err := strconv.ParseInt(cmp.Or(config["s3.session-token-expires-at-ms"], config["expiration-time"]), 10, 64); err == nil {
		life = min(life, time.Until(time.UnixMilli(ends))/2)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.byLocation[location], k.last = vendedKey{path.Base(location), config, time.Now().Add(life)}, location
}

// find returns the key of the table that a file belongs to. For another file it returns the newest, which may cover it.
func (k *vendedKeys) find(name string) (key vendedKey, found bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for location, key := range k.byLocation {
		if strings.HasPrefix(name, location) {
			return key, true
		}
	}
	key, found = k.byLocation[k.last]
	return key, found
}

// with calls S3 about a file with the catalog's key. If there is none, or S3 refuses it, it calls with the process's own.
func with[T any](ctx context.Context, k *vendedKeys, name string, call func(...s3Option) (T, error)) (out T, err error) {
	if k == nil {
		return call()
	}
	key, found := k.find(name)
	if !found {
		return call()
	}
	if time.Now().After(key.renew) && k.load(ctx, key.table) == nil { // else the old key may still do
		key, _ = k.find(name)
	}
	if out, err = call(key.apply); !isForbidden(err) {
		return out, err
	}
	if own, ownErr := call(); ownErr == nil || statusOf(ownErr) != 0 { // without a status, the process has no key
		return own, ownErr
	}
	return out, err
}

func (key vendedKey) apply(o *s3.Options) {
	c := key.config
	o.Credentials = aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
		return aws.Credentials{AccessKeyID: c[iceio.S3AccessKeyID], SecretAccessKey: c[iceio.S3SecretAccessKey], SessionToken: c[iceio.S3SessionToken]}, nil
	})
	o.Region = cmp.Or(o.Region, c[iceio.S3Region], c[iceio.S3ClientRegion])
	if endpoint := c[iceio.S3EndpointURL]; o.BaseEndpoint == nil && endpoint != "" {
		o.BaseEndpoint, o.UsePathStyle = &endpoint, c["s3.path-style-access"] != "false"
	}
}
