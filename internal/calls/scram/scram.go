// Package scram makes and reads what the SQL server keeps of a password.
package scram

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"
)

// The parameters of a new verifier.
const (
	Scheme     = "SCRAM-SHA-256"
	Iterations = 4096
	SaltBytes  = 16
)

// Verifier is what the server stores for a password. It suffices to check the password,
// but not to log in. See RFC 5802.
type Verifier struct {
	Iterations           int
	Salt                 []byte
	StoredKey, ServerKey []byte
}

// Of returns the verifier of a password for the password file, in PostgreSQL's
// format.
func Of(password string) (string, error) {
	salt := make([]byte, SaltBytes)
	if _, err := rand.Read(salt); err != nil {
		return "", err
	}
	v, err := Derive(password, salt, Iterations)
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("%s$%d:%s$%s:%s", Scheme, v.Iterations, encode(v.Salt), encode(v.StoredKey), encode(v.ServerKey)), nil
}

// Derive returns the verifier of a password with a given salt.
func Derive(password string, salt []byte, iterations int) (Verifier, error) {
	salted, err := pbkdf2.Key(sha256.New, password, salt, iterations, sha256.Size)
	if err != nil {
		return Verifier{}, err
	}
	stored := sha256.Sum256(MAC(salted, "Client Key"))
	return Verifier{Iterations: iterations, Salt: salt, StoredKey: stored[:], ServerKey: MAC(salted, "Server Key")}, nil
}

// Fits reports whether a text is a verifier of a password.
func Fits(text, password string) bool {
	v, err := Parse(text)
	if err != nil {
		return false
	}
	derived, err := Derive(password, v.Salt, v.Iterations)
	return err == nil && hmac.Equal(derived.StoredKey, v.StoredKey)
}

// MAC is HMAC-SHA-256.
func MAC(key []byte, text string) []byte {
	h := hmac.New(sha256.New, key)
	h.Write([]byte(text))
	return h.Sum(nil)
}

func encode(b []byte) string { return base64.StdEncoding.EncodeToString(b) }

// Parse reads what Of returns.
func Parse(s string) (v Verifier, err error) {
	parts := strings.Split(s, "$")
	bad := fmt.Errorf("it is not of the form %s$iterations:salt$key:key", Scheme)
	if len(parts) != 3 || parts[0] != Scheme {
		return v, bad
	}
	count, salt, _ := strings.Cut(parts[1], ":")
	stored, server, _ := strings.Cut(parts[2], ":")
	if v.Iterations, err = strconv.Atoi(count); err != nil || v.Iterations < 1 {
		return v, bad
	}
	for _, field := range []struct {
		text string
		to   *[]byte
	}{{salt, &v.Salt}, {stored, &v.StoredKey}, {server, &v.ServerKey}} {
		if *field.to, err = base64.StdEncoding.DecodeString(field.text); err != nil || len(*field.to) == 0 {
			return v, bad
		}
	}
	return v, nil
}
