// Package access keeps what lets other machines and users into up: its certificates, and the hashes of its two keys.
//
// The keys are in a file like a gateway's. The reader's key is also in a file of the SQL server's passwords.
package access

import (
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/identity/keys"
	"github.com/countinghouse/countinghouse/identity/scram"
	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
	"github.com/countinghouse/countinghouse/recorder/outbox/files"
)

// The names of the keys.
const (
	Engine = "engine"
	Reader = "reader" // also a user of SQL
)

// nextEngine is a new key for the engine until its first use. Until then the old one is valid too, so a running engine can
// still deliver what it holds.
const nextEngine = "next-engine"

// OwnUser is the user by which up itself asks its SQL server.
const OwnUser = "up"

// Dir is the subdirectory of up for these files. No engine can have its name.
type Dir struct {
	Path string
	// OwnPassword is that of OwnUser. It is derived from the certificate's private key.
	OwnPassword string

	trusted tls.Certificate // those of CertificateFile, with the private key
}

func pathIn(root string) string { return filepath.Join(root, "up.access") }

// CertificateFile has what clients may trust.
func (d *Dir) CertificateFile() string { return filepath.Join(d.Path, "tls.crt") }

// PasswordFile is for the SQL server.
func (d *Dir) PasswordFile() string { return filepath.Join(d.Path, "passwords") }

func (d *Dir) privateFile() string { return filepath.Join(d.Path, "tls.key") }

func (d *Dir) keyFile() string { return filepath.Join(d.Path, "keys") }

// lock keeps other processes from changing the files until the result is closed.
func (d *Dir) lock() (*os.File, error) { return files.Lock(filepath.Join(d.Path, "lock")) }

// Open reads the files in a directory of up. Its error wraps fs.ErrNotExist if there are none.
func Open(root string) (*Dir, error) {
	d := &Dir{Path: pathIn(root)}
	certificate, err := os.ReadFile(d.CertificateFile())
	if err != nil {
		return nil, err
	}
	private, err := os.ReadFile(d.privateFile())
	if err == nil {
		d.trusted, err = tls.X509KeyPair(certificate, private)
	}
	if err != nil { // not wrapped: it must not pass for a first start
		return nil, fmt.Errorf("%s: %s: restore that directory, or remove it to get a new certificate and new keys", d.Path, err.Error())
	}
	d.OwnPassword = hex.EncodeToString(scram.MAC(private, "the password of "+OwnUser))
	return d, nil
}

// Prepare is Open, but first makes an authority if there is none. The caller must have up's lock.
func Prepare(root string) (*Dir, error) {
	d, err := Open(root)
	if errors.Is(err, fs.ErrNotExist) {
		if err = (&Dir{Path: pathIn(root)}).create(); err == nil {
			d, err = Open(root)
		}
	}
	if err != nil {
		return nil, err
	}
	lock, err := d.lock()
	if err != nil {
		return nil, err
	}
	defer lock.Close()
	return d, errors.Join(d.setPassword(OwnUser, d.OwnPassword), d.editKeys(func(lines []string) []string { return lines }))
}

// create writes the certificate last, so an interrupted call is made again. Earlier keys would name another server.
func (d *Dir) create() error {
	certificate, private, err := newAuthority()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(d.Path, 0o700); err != nil {
		return err
	}
	if err := errors.Join(os.Chmod(d.Path, 0o700), atomicfile.SyncDir(filepath.Dir(d.Path))); err != nil {
		return err
	}
	if err := errors.Join(atomicfile.Write(d.keyFile(), nil), atomicfile.Write(d.PasswordFile(), nil)); err != nil {
		return err
	}
	if err := atomicfile.Write(d.privateFile(), private); err != nil {
		return err
	}
	if err := os.Chmod(d.privateFile(), 0o600); err != nil {
		return err
	}
	return atomicfile.Write(d.CertificateFile(), certificate)
}

// editLines replaces a file, which may be missing. The caller must have the lock.
func editLines(path string, edit func(lines []string) []string) error {
	text, err := os.ReadFile(path)
	isMissing := errors.Is(err, fs.ErrNotExist)
	if err != nil && !isMissing {
		return err
	}
	lines := strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' })
	edited := strings.Join(append(edit(lines), ""), "\n")
	if edited == string(text) && !isMissing {
		return nil
	}
	return atomicfile.Write(path, []byte(edited))
}

func (d *Dir) editKeys(edit func(lines []string) []string) error { return editLines(d.keyFile(), edit) }

// setPassword changes nothing if the user has that password, so that up can start on a full disk.
func (d *Dir) setPassword(user, password string) error {
	verifier, err := scram.Of(password)
	if err != nil {
		return err
	}
	return editLines(d.PasswordFile(), func(lines []string) []string {
		isUsers := func(line string) bool { return strings.HasPrefix(line, user+":") }
		if i := slices.IndexFunc(lines, isUsers); i >= 0 && scram.Fits(strings.TrimPrefix(lines[i], user+":"), password) {
			return lines
		}
		return append(slices.DeleteFunc(lines, isUsers), user+":"+verifier)
	})
}

func isNamed(name string) func(line string) bool {
	return func(line string) bool {
		words := strings.Fields(line)
		return len(words) > 0 && words[0] == name
	}
}

// Has reports whether there is a key for Engine or Reader.
func (d *Dir) Has(name string) (bool, error) {
	text, err := os.ReadFile(d.keyFile())
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	lines := strings.Split(string(text), "\n")
	hasNext := name == Engine && slices.ContainsFunc(lines, isNamed(nextEngine))
	return hasNext || slices.ContainsFunc(lines, isNamed(name)), err
}

// NewKey makes the key of Engine or Reader. It replaces the reader's at once, and the engine's when it is first used.
func (d *Dir) NewKey(name string) (key string, err error) {
	lock, err := d.lock()
	if err != nil {
		return "", err
	}
	defer lock.Close()
	key = keys.NewPinned(d.pinned())
	if name == Reader {
		if err := d.setPassword(Reader, key); err != nil {
			return "", err
		}
	}
	return key, d.editKeys(func(lines []string) []string {
		role := name
		if name == Engine && slices.ContainsFunc(lines, isNamed(Engine)) {
			name = nextEngine
		}
		return append(slices.DeleteFunc(lines, isNamed(name)), keys.Line(name, role, key))
	})
}

// takeOver makes the next key the engine's only one, unless it has been replaced meanwhile.
func (d *Dir) takeOver(key string) error {
	lock, err := d.lock()
	if err != nil {
		return err
	}
	defer lock.Close()
	return d.editKeys(func(lines []string) []string {
		isThisKey := func(line string) bool { return isNamed(nextEngine)(line) && strings.Contains(line, keys.Hash(key)) }
		if !slices.ContainsFunc(lines, isThisKey) {
			return lines
		}
		lines = slices.DeleteFunc(slices.DeleteFunc(lines, isThisKey), isNamed(Engine))
		return append(lines, keys.Line(Engine, Engine, key))
	})
}

func roleOf(role string) (identity.Identity, error) {
	switch role {
	case Engine:
		return identity.Identity{Role: identity.Exchange}, nil
	case Reader:
		return identity.Identity{Role: identity.Reader}, nil
	}
	return identity.Identity{}, fmt.Errorf("role %q: use %s or %s", role, Engine, Reader)
}

// Finder returns a function that finds a key's holder, or nil. It follows the changes of the file.
func (d *Dir) Finder(log *slog.Logger) (func(key string) *keys.Holder, error) {
	file, err := keys.Open(d.keyFile(), roleOf, log)
	if err != nil {
		return nil, err
	}
	var warning sync.Once
	return func(key string) *keys.Holder {
		holder := file.Find(key)
		if holder == nil && key != "" { // it may just have been made
			file.Reread()
			holder = file.Find(key)
		}
		if holder == nil || holder.Name != nextEngine {
			return holder
		}
		if err := d.takeOver(key); err != nil {
			warning.Do(func() { log.Error("the engine's old key is still valid", "error", err) })
		}
		file.Reread()
		return holder
	}, nil
}
