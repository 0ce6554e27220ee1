package web

import (
	"bufio"
	"bytes"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
)

// Keys authenticate people and bots without a certificate. The file has one line per key: a name, a role such as reader
// or trader/alice, and the key's hash. Empty lines and lines that begin with # are ignored. The file may change at any
// time.
//
// A signing key has two more fields: its account and a salt. The secret is derived from key and salt. So neither the
// file alone nor the key alone, which such clients send openly, is enough to sign.
//
// Keys are safe for concurrent use.
type Keys struct {
	followed
	path, cluster string
	byHash        map[string]*holder // guarded by mu, like what follows
	seen          os.FileInfo
}

// holder is the owner of a key.
type holder struct {
	name string
	id   identity.Identity
	// Set for a signing key only.
	account uint64
	salt    string
}

// secret derives the secret of a signing key.
func (h *holder) secret(key string) string {
	mac := hmac.New(sha256.New, []byte(key))
	mac.Write([]byte(h.salt))
	return hex.EncodeToString(mac.Sum(nil))
}

// OpenKeys reads the keys of a cluster from a file. Errors name the line.
func OpenKeys(path, cluster string, log *slog.Logger) (*Keys, error) {
	k := &Keys{path: path, cluster: cluster}
	k.followed = followed{what: "the file of keys", log: log, load: k.read}
	return k, k.load()
}

func (k *Keys) read() error {
	info, err := os.Stat(k.path)
	if err != nil || atomicfile.Unchanged(info, k.seen) {
		return err
	}
	text, err := os.ReadFile(k.path)
	if err != nil {
		return err
	}
	found := map[string]*holder{}
	lines := bufio.NewScanner(bytes.NewReader(text))
	for n := 1; lines.Scan(); n++ {
		line := strings.TrimSpace(lines.Text())
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		hash, h, err := parseKey(line, k.cluster)
		if err != nil {
			return fmt.Errorf("%s, line %d: %w", k.path, n, err)
		}
		found[hash] = h
	}
	if err := lines.Err(); err != nil {
		return fmt.Errorf("%s: %w", k.path, err)
	}
	k.byHash, k.seen = found, info
	return nil
}

func parseKey(line, cluster string) (hash string, h *holder, err error) {
	fields := strings.Fields(line)
	if len(fields) != 3 && len(fields) != 5 {
		return "", nil, errors.New("write a name, a role and a hash, and for a key that signs an account and a salt, as the command new-key prints them")
	}
	id, err := roleOf(fields[1], cluster)
	if err != nil {
		return "", nil, err
	}
	if b, err := hex.DecodeString(fields[2]); err != nil || len(b) != sha256.Size {
		return "", nil, errors.New("the last word is no hash: make the line with the command new-key")
	}
	h = &holder{name: fields[0], id: id}
	if len(fields) == 5 {
		if h.account, err = strconv.ParseUint(fields[3], 10, 64); err != nil || h.account == 0 {
			return "", nil, fmt.Errorf("account %q: use a number above 0", fields[3])
		}
		h.salt = fields[4]
	}
	return strings.ToLower(fields[2]), h, nil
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
func (k *Keys) find(key string) *holder {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.refresh()
	return k.byHash[hashOf(key)]
}

func hashOf(key string) string {
	sum := sha256.Sum256([]byte(key))
	return hex.EncodeToString(sum[:])
}

// NewKey returns a new key, and the line for it in the file of keys.
func NewKey(name, role string) (key, line string, err error) {
	if len(strings.Fields(name)) != 1 || strings.HasPrefix(name, "#") {
		return "", "", fmt.Errorf("name %q: use one word", name)
	}
	if _, err := roleOf(role, "any"); err != nil {
		return "", "", err
	}
	key = rand.Text() + rand.Text()
	return key, fmt.Sprintf("%s %s %s", name, role, hashOf(key)), nil
}

// NewSigningKey returns a new key that signs requests for an account, its secret, and the line for it in the file
// of keys.
func NewSigningKey(name, role string, account uint64) (key, secret, line string, err error) {
	if account == 0 {
		return "", "", "", errors.New("account 0: use a number above 0")
	}
	key, line, err = NewKey(name, role)
	h := holder{salt: rand.Text()}
	return key, h.secret(key), fmt.Sprintf("%s %d %s", line, account, h.salt), err
}

// keyOf returns a request's key: a bot's bearer token, or the basic-auth password from a browser.
func keyOf(r *http.Request) string {
	if _, password, ok := r.BasicAuth(); ok {
		return password
	}
	key, _ := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	return key
}
