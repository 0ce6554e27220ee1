// Package keys has the keys by which people and programs call a gateway or up without a certificate of their own.
package keys

import (
	"bufio"
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"strconv"
	"strings"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
	"github.com/countinghouse/countinghouse/internal/system/followed"
)

// File has one line per key: a name, a role such as reader or trader/alice, and the key's hash. A signing key has two more
// fields: its account and a salt. Empty lines and lines that begin with # are ignored. The file may change at any time.
//
// Any goroutine may use it.
type File struct {
	files  followed.Files
	path   string
	roleOf Roles
	byHash map[string]*Holder // guarded by files.Mu, like what follows
	seen   os.FileInfo
}

// Roles returns the identity that a role in the file stands for. It refuses those that the server does not have.
type Roles func(role string) (identity.Identity, error)

// Holder is the owner of a key.
type Holder struct {
	Name string
	ID   identity.Identity
	// Set for a signing key only.
	Account uint64
	Salt    string
}

// Open reads a file of keys. Errors name the line.
func Open(path string, roleOf Roles, log *slog.Logger) (*File, error) {
	f := &File{path: path, roleOf: roleOf}
	f.files = followed.Files{What: "the file of keys", Log: log, Load: f.read}
	return f, f.read()
}

func (f *File) read() error {
	info, err := os.Stat(f.path)
	if err != nil || atomicfile.Unchanged(info, f.seen) {
		return err
	}
	text, err := os.ReadFile(f.path)
	if err != nil {
		return err
	}
	found := map[string]*Holder{}
	lines := bufio.NewScanner(bytes.NewReader(text))
	for n := 1; lines.Scan(); n++ {
		line := strings.TrimSpace(lines.Text())
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		hash, h, err := ParseLine(line, f.roleOf)
		if err != nil {
			return fmt.Errorf("%s, line %d: %w", f.path, n, err)
		}
		found[hash] = h
	}
	if err := lines.Err(); err != nil {
		return fmt.Errorf("%s: %w", f.path, err)
	}
	f.byHash, f.seen = found, info
	return nil
}

// ParseLine reads the line of one key.
func ParseLine(line string, roleOf Roles) (hash string, h *Holder, err error) {
	fields := strings.Fields(line)
	if len(fields) != 3 && len(fields) != 5 {
		return "", nil, errors.New("write a name, a role and a hash, and for a key that signs an account and a salt, as the command new-key prints them")
	}
	id, err := roleOf(fields[1])
	if err != nil {
		return "", nil, err
	}
	if b, err := hex.DecodeString(fields[2]); err != nil || len(b) != sha256.Size {
		return "", nil, errors.New("the last word is no hash: make the line with the command new-key")
	}
	h = &Holder{Name: fields[0], ID: id}
	if len(fields) == 5 {
		if h.Account, err = strconv.ParseUint(fields[3], 10, 64); err != nil || h.Account == 0 {
			return "", nil, fmt.Errorf("account %q: use a number above 0", fields[3])
		}
		h.Salt = fields[4]
	}
	return strings.ToLower(fields[2]), h, nil
}

// Find returns the owner of a key, or nil. It notices a change of the file within about a second.
func (f *File) Find(key string) *Holder {
	f.files.Mu.Lock()
	defer f.files.Mu.Unlock()
	f.files.Refresh()
	return f.byHash[Hash(key)]
}

// Reread notices a change of the file at once. If the file is invalid, its last good content stays in force.
func (f *File) Reread() {
	f.files.Mu.Lock()
	defer f.files.Mu.Unlock()
	_ = f.read() // Find logs the error
}

// Hash returns what a file has of a key.
func Hash(key string) string {
	sum := sha256.Sum256([]byte(key))
	return hex.EncodeToString(sum[:])
}

// New returns a random key.
func New() string { return rand.Text() + rand.Text() }

// Line returns a key's line in the file.
func Line(name, role, key string) string { return fmt.Sprintf("%s %s %s", name, role, Hash(key)) }

// Of returns a request's key: a program's bearer token, or the basic-auth password from a browser.
func Of(r *http.Request) string {
	if _, password, ok := r.BasicAuth(); ok {
		return password
	}
	return OfHeader(r.Header.Get("Authorization"))
}

// OfHeader returns the key in the value of the header Authorization.
func OfHeader(authorization string) string {
	if scheme, key, _ := strings.Cut(authorization, " "); strings.EqualFold(scheme, "Bearer") {
		return key
	}
	return authorization
}
