package access

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
)

const (
	scheme     = "SCRAM-SHA-256"
	iterations = 4096
	saltBytes  = 16
)

// verifier is what the server stores for a password. It suffices to check the password,
// but not to log in. See RFC 5802.
type verifier struct {
	iterations           int
	salt                 []byte
	storedKey, serverKey []byte
}

// Verifier returns the verifier of a password for the password file, in PostgreSQL's
// format.
func Verifier(password string) (string, error) {
	salt := make([]byte, saltBytes)
	if _, err := rand.Read(salt); err != nil {
		return "", err
	}
	v, err := newVerifier(password, salt, iterations)
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("%s$%d:%s$%s:%s", scheme, v.iterations, encode(v.salt), encode(v.storedKey), encode(v.serverKey)), nil
}

func newVerifier(password string, salt []byte, iterations int) (verifier, error) {
	salted, err := pbkdf2.Key(sha256.New, password, salt, iterations, sha256.Size)
	if err != nil {
		return verifier{}, err
	}
	stored := sha256.Sum256(mac(salted, "Client Key"))
	return verifier{iterations: iterations, salt: salt, storedKey: stored[:], serverKey: mac(salted, "Server Key")}, nil
}

func mac(key []byte, text string) []byte {
	h := hmac.New(sha256.New, key)
	h.Write([]byte(text))
	return h.Sum(nil)
}

func encode(b []byte) string { return base64.StdEncoding.EncodeToString(b) }

func parseVerifier(s string) (v verifier, err error) {
	parts := strings.Split(s, "$")
	bad := fmt.Errorf("it is not of the form %s$iterations:salt$key:key", scheme)
	if len(parts) != 3 || parts[0] != scheme {
		return v, bad
	}
	count, salt, _ := strings.Cut(parts[1], ":")
	stored, server, _ := strings.Cut(parts[2], ":")
	if v.iterations, err = strconv.Atoi(count); err != nil || v.iterations < 1 {
		return v, bad
	}
	for _, field := range []struct {
		text string
		to   *[]byte
	}{{salt, &v.salt}, {stored, &v.storedKey}, {server, &v.serverKey}} {
		if *field.to, err = base64.StdEncoding.DecodeString(field.text); err != nil || len(*field.to) == 0 {
			return v, bad
		}
	}
	return v, nil
}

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
		if _, err := parseVerifier(rest); err != nil || name == "" {
			return fmt.Errorf("%s, line %d: it is not of the form NAME:%s$…: make such lines with \"countinghouse-sql password NAME\"", file, n, scheme)
		}
	}
	return nil
}

var errUnreadable = errors.New("the server can not read its passwords at the moment")

// lookup returns the verifier of a user. For an unknown user or an invalid line, it returns one that matches no
// password. Its errors go to clients, so they reveal nothing.
func (r *Rules) lookup(user string) (verifier, error) {
	b, err := os.ReadFile(r.Passwords)
	if err != nil {
		return verifier{}, errUnreadable
	}
	for line := range strings.Lines(string(b)) {
		name, rest, ok := strings.Cut(strings.TrimSpace(line), ":")
		if !ok || name != user || strings.HasPrefix(name, "#") {
			continue
		}
		if v, err := parseVerifier(rest); err == nil {
			return v, nil
		}
		break
	}
	return verifier{iterations: iterations, salt: mac(unknown, user)[:saltBytes], storedKey: unknown, serverKey: unknown}, nil
}

// Login checks a password that the client has sent in plain text.
func (r *Rules) Login(user, password string) error {
	v, err := r.lookup(user)
	if err != nil {
		return err
	}
	got, err := newVerifier(password, v.salt, v.iterations)
	if err != nil {
		return err
	}
	if subtle.ConstantTimeCompare(got.storedKey, v.storedKey) != 1 {
		return errWrong
	}
	return nil
}

// Exchange checks by SCRAM-SHA-256 (RFC 5802, RFC 7677) that the client knows the
// password, without the client sending it.
type Exchange struct {
	verifier verifier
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
	answer := fmt.Sprintf("r=%s,s=%s,i=%d", e.nonce, encode(v.salt), v.iterations)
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
	signature := mac(e.verifier.storedKey, e.message+rest)
	key := make([]byte, sha256.Size)
	subtle.XORBytes(key, got, signature)
	if stored := sha256.Sum256(key); subtle.ConstantTimeCompare(stored[:], e.verifier.storedKey) != 1 {
		return nil, errWrong
	}
	return []byte("v=" + encode(mac(e.verifier.serverKey, e.message+rest))), nil
}
