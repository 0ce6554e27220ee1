// Package revocation reads and writes the list of revoked certificates.
//
// The list names a certificate by its public key. A fingerprint would not do: an ECDSA signature has two valid forms,
// so the holder of a certificate can change its fingerprint. The list is not signed, because it lies beside ca.crt:
// whoever can write there decides who is trusted anyway.
package revocation

import (
	"cmp"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/internal/cli/bom"
)

const (
	// File is the name of the list in a certificate directory or secret.
	File = "revoked.txt"
	// AnnotationEarlier on a secret lists the certificates that the operator has replaced there. They stay valid until
	// they expire.
	AnnotationEarlier = "countinghouse.io/earlier-certificates"

	// keysMax bounds what Extend writes, so that the list fits into a secret.
	keysMax = 4096
	prefix  = "key:"
)

// Key is the SHA-256 of a certificate's SubjectPublicKeyInfo.
type Key [sha256.Size]byte

// KeyOf returns the key of a certificate.
func KeyOf(c *x509.Certificate) Key { return sha256.Sum256(c.RawSubjectPublicKeyInfo) }

// String returns the key as the list has it.
func (k Key) String() string { return prefix + hex.EncodeToString(k[:]) }

// List has the rest of each key's line: the certificate's expiry and identity, or any other note.
type List map[Key]string

// Leaf returns the first certificate of a PEM file.
func Leaf(text []byte) (*x509.Certificate, error) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			return x509.ParseCertificate(block.Bytes)
		}
	}
	return nil, errors.New("there is no certificate in PEM: give the holder's tls.crt")
}

// Add adds a certificate.
func (l List) Add(c *x509.Certificate) {
	note := c.NotAfter.UTC().Format(time.RFC3339)
	if len(c.URIs) > 0 {
		note += " " + c.URIs[0].String()
	}
	l[KeyOf(c)] = note
}

// Has reports whether a key is in the list.
func (l List) Has(k Key) bool {
	_, has := l[k]
	return has
}

// Read adds the keys of a file. It reports the first bad line, and adds the good ones all the same.
func (l List) Read(text []byte) (failed error) {
	for i, line := range strings.Split(string(bom.Strip(text)), "\n") {
		words := strings.Fields(line)
		if len(words) == 0 || words[0][0] == '#' {
			continue
		}
		digits, named := strings.CutPrefix(words[0], prefix)
		if key, err := hex.DecodeString(digits); named && err == nil && len(key) == sha256.Size {
			l[Key(key)] = strings.Join(words[1:], " ")
		} else {
			failed = cmp.Or(failed, fmt.Errorf("%s, line %d: %.80q is not %s and 64 hexadecimal digits: delete the line, and use the command revoke", File, i+1, words[0], prefix))
		}
	}
	return failed
}

// DropExpired removes the certificates that expired before a time.
func (l List) DropExpired(before time.Time) {
	maps.DeleteFunc(l, func(_ Key, note string) bool {
		first, _, _ := strings.Cut(note, " ")
		expiry, err := time.Parse(time.RFC3339, first)
		return err == nil && expiry.Before(before)
	})
}

// Lines returns the lines of the list, sorted.
func (l List) Lines() []string {
	lines := make([]string, 0, len(l))
	for key, note := range l {
		lines = append(lines, strings.TrimSpace(key.String()+" "+note))
	}
	slices.Sort(lines)
	return lines
}

// Text returns the list as a file.
func (l List) Text() (text []byte) {
	for _, line := range l.Lines() {
		text = fmt.Appendln(text, line)
	}
	return text
}

// Extend returns a file with the list's keys appended, unless it has them. The file's own lines stay as they are.
func (l List) Extend(text []byte) ([]byte, error) {
	have, lacked := List{}, maps.Clone(l)
	if err := have.Read(text); err != nil {
		return nil, err
	}
	maps.DeleteFunc(lacked, func(k Key, _ string) bool { return have.Has(k) })
	if len(lacked) == 0 {
		return text, nil
	}
	if len(have)+len(lacked) > keysMax {
		return nil, fmt.Errorf("%s would have more than %d keys: delete the lines of expired certificates, or replace the authority", File, keysMax)
	}
	if text = slices.Clone(text); len(text) > 0 && text[len(text)-1] != '\n' {
		text = append(text, '\n')
	}
	return append(text, lacked.Text()...), nil
}
