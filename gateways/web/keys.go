package web

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"strings"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/identity/keys"
)

// Keys authenticate people and bots without a certificate. The file has one line per key: a name, a role such as reader
// or trader/alice, and the key's hash. Empty lines and lines that begin with # are ignored. The file may change at any
// time.
//
// A signing key has two more fields: its account and a salt. The secret is derived from key and salt. So neither the
// file alone nor the key alone, which such clients send openly, is enough to sign.
//
// Keys are safe for concurrent use.
type Keys struct{ file *keys.File }

// holder is the owner of a key.
type holder keys.Holder

// secret derives the secret of a signing key.
func (h *holder) secret(key string) string {
	mac := hmac.New(sha256.New, []byte(key))
	mac.Write([]byte(h.Salt))
	return hex.EncodeToString(mac.Sum(nil))
}

// OpenKeys reads the keys of a cluster from a file. Errors name the line.
func OpenKeys(path, cluster string, log *slog.Logger) (*Keys, error) {
	file, err := keys.Open(path, rolesOf(cluster), log)
	return &Keys{file}, err
}

func rolesOf(cluster string) keys.Roles {
	return func(role string) (identity.Identity, error) { return roleOf(role, cluster) }
}

// roleOf returns the identity that a role such as trader/alice stands for.
func roleOf(role, cluster string) (identity.Identity, error) {
	id, err := identity.Parse(&url.URL{Scheme: "spiffe", Host: cluster, Path: "/" + role})
	if err != nil || id.Role != identity.Reader && id.Role != identity.Operator && id.Role != identity.Trader {
		return id, fmt.Errorf("role %q: use reader, operator, trader or trader/<participant>", role)
	}
	return id, nil
}

// find returns the owner of a key, or nil.
func (k *Keys) find(key string) *holder { return (*holder)(k.file.Find(key)) }

// NewKey returns a new key, and the line for it in the file of keys.
func NewKey(name, role string) (key, line string, err error) {
	if len(strings.Fields(name)) != 1 || strings.HasPrefix(name, "#") {
		return "", "", fmt.Errorf("name %q: use one word", name)
	}
	if _, err := roleOf(role, "any"); err != nil {
		return "", "", err
	}
	key = keys.New()
	return key, keys.Line(name, role, key), nil
}

// NewSigningKey returns a new key that signs requests for an account, its secret, and the line for it in the file
// of keys.
func NewSigningKey(name, role string, account uint64) (key, secret, line string, err error) {
	if account == 0 {
		return "", "", "", errors.New("account 0: use a number above 0")
	}
	key, line, err = NewKey(name, role)
	h := holder{Salt: rand.Text()}
	return key, h.secret(key), fmt.Sprintf("%s %d %s", line, account, h.Salt), err
}
