package access

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/countinghouse/countinghouse/internal/calls/scram"
)

// Verifier returns the verifier of a password for the password file, in PostgreSQL's
// format.
func Verifier(password string) (string, error) { return scram.Of(password) }

func encode(b []byte) string { return base64.StdEncoding.EncodeToString(b) }

var errWrong = errors.New("the name or the password is wrong")

// unknown is a secret. lookup derives the salts of unknown users from it, so that an
// attacker cannot find out which names exist.
var unknown = func() []byte {
	b := make([]byte, sha256.Size)
	_, _ = rand.Read(b) // never fails
	return b
}()

// CheckPasswords returns an error that names the first line of a password file that cannot be used.
func CheckPasswords(file string) error {
	b, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	n := 0
	for line := range strings.Lines(string(b)) {
		n++
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		name, rest, _ := strings.Cut(line, ":")
		if _, err := scram.Parse(rest); err != nil || name == "" {
			return fmt.Errorf("%s, line %d: it is not of the form NAME:%s$…: make such lines with \"countinghouse-sql password NAME\"", file, n, scram.Scheme)
		}
	}
	return nil
}

var errUnreadable = errors.New("the server can not read its passwords at the moment")

// lookup returns the verifier of a user. For an unknown user or an invalid line, it returns one that matches no
// password. Its errors go to clients, so they reveal nothing.
func (r *Rules) lookup(user string) (scram.Verifier, error) {
	b, err := os.ReadFile(r.Passwords)
	if err != nil {
		return scram.Verifier{}, errUnreadable
	}
	for line := range strings.Lines(string(b)) {
		name, rest, ok := strings.Cut(strings.TrimSpace(line), ":")
		if !ok || name != user || strings.HasPrefix(name, "#") {
			continue
		}
		if v, err := scram.Parse(rest); err == nil {
			return v, nil
		}
		break
	}
	return scram.Verifier{Iterations: scram.Iterations, Salt: scram.MAC(unknown, user)[:scram.SaltBytes], StoredKey: unknown, ServerKey: unknown}, nil
}

// Login checks a password that the client has sent in plain text.
func (r *Rules) Login(user, password string) error {
	v, err := r.lookup(user)
	if err != nil {
		return err
	}
	got, err := scram.Derive(password, v.Salt, v.Iterations)
	if err != nil {
		return err
	}
	if subtle.ConstantTimeCompare(got.StoredKey, v.StoredKey) != 1 {
		return errWrong
	}
	return nil
}

// Exchange checks by SCRAM-SHA-256 (RFC 5802, RFC 7677) that the client knows the
// password, without the client sending it.
type Exchange struct {
	verifier scram.Verifier
	header   string // GS2 header of the client's first message, which says whether it supports channel binding
	nonce    string
	message  string // the messages so far, which the client's proof must cover
}

// Begin answers the client's first message.
func (r *Rules) Begin(user string, first []byte) (*Exchange, []byte, error) {
	v, err := r.lookup(user)
	if err != nil {
		return nil, nil, err
	}
	// The message is "n,,n=name,r=nonce". PostgreSQL's clients leave the name empty: they
	// have sent it before.
	parts := strings.SplitN(string(first), ",", 3)
	if len(parts) != 3 || parts[0] != "n" && parts[0] != "y" {
		return nil, nil, errors.New("the client wants to bind the channel, which this server does not offer")
	}
	_, nonce, ok := strings.Cut(parts[2], ",r=")
	if !ok {
		return nil, nil, errors.New("the first message has no nonce")
	}
	nonce, _, _ = strings.Cut(nonce, ",")
	e := &Exchange{verifier: v, header: parts[0] + "," + parts[1] + ",", nonce: nonce + rand.Text()}
	answer := fmt.Sprintf("r=%s,s=%s,i=%d", e.nonce, encode(v.Salt), v.Iterations)
	e.message = parts[2] + "," + answer + ","
	return e, []byte(answer), nil
}

// Finish checks the client's last message and returns the server's.
func (e *Exchange) Finish(last []byte) ([]byte, error) {
	rest, proof, ok := strings.Cut(string(last), ",p=")
	if !ok || rest != "c="+encode([]byte(e.header))+",r="+e.nonce {
		return nil, errors.New("the last message does not fit the first")
	}
	got, err := base64.StdEncoding.DecodeString(proof)
	if err != nil || len(got) != sha256.Size {
		return nil, errors.New("the proof can not be read")
	}
	signature := scram.MAC(e.verifier.StoredKey, e.message+rest)
	key := make([]byte, sha256.Size)
	subtle.XORBytes(key, got, signature)
	if stored := sha256.Sum256(key); subtle.ConstantTimeCompare(stored[:], e.verifier.StoredKey) != 1 {
		return nil, errWrong
	}
	return []byte("v=" + encode(scram.MAC(e.verifier.ServerKey, e.message+rest))), nil
}

// CheckUnchanged fails once the user has another password than at the beginning of the exchange, or none.
func (r *Rules) CheckUnchanged(user string, e *Exchange) error {
	now, err := r.lookup(user)
	if err == nil && !bytes.Equal(now.StoredKey, e.verifier.StoredKey) {
		return errors.New("its password was replaced")
	}
	return nil
}
