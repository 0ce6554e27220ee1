// Package scram makes and reads what the SQL server keeps of a password.
package scram

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"

	"github.com/xdg-go/scram"
)

// The parameters of a new verifier.
const (
	Scheme     = "SCRAM-SHA-256"
	Iterations = 4096
	SaltBytes  = 16
)

// Verifier is what the server stores for a password. It suffices to check the password,
// but not to log in. See RFC 5802.
type Verifier = scram.StoredCredentials

// Of returns the verifier of a password for the password file, in PostgreSQL's
// format.
func Of(password string) (string, error) {
	salt := make([]byte, SaltBytes)
	if _, err := rand.Read(salt); err != nil {
		return "", err
	}
	v, err := derive(password, scram.KeyFactors{Salt: string(salt), Iters: Iterations})
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("%s$%d:%s$%s:%s", Scheme, v.Iters, encode([]byte(v.Salt)), encode(v.StoredKey), encode(v.ServerKey)), nil
}

// derive takes the password's bytes as they are. With SASLprep, some passwords would no longer fit their stored verifiers.
func derive(password string, factors scram.KeyFactors) (Verifier, error) {
	client, err := scram.SHA256.NewClientUnprepped("", password, "")
	if err != nil {
		return Verifier{}, err
	}
	return client.GetStoredCredentialsWithError(factors)
}

// Matches reports whether v is a verifier of a password.
func Matches(v Verifier, password string) bool {
	derived, err := derive(password, v.KeyFactors)
	return err == nil && hmac.Equal(derived.StoredKey, v.StoredKey)
}

// Fits reports whether a text is a verifier of a password.
func Fits(text, password string) bool {
	v, err := Parse(text)
	return err == nil && Matches(v, password)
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
	v.Iters, err = strconv.Atoi(count)
	if err != nil || v.Iters < 1 {
		return v, bad
	}
	var saltBytes []byte
	for _, field := range []struct {
		text string
		to   *[]byte
	}{{salt, &saltBytes}, {stored, &v.StoredKey}, {server, &v.ServerKey}} {
		if *field.to, err = base64.StdEncoding.DecodeString(field.text); err != nil || len(*field.to) == 0 {
			return v, bad
		}
	}
	v.Salt = string(saltBytes)
	return v, nil
}
