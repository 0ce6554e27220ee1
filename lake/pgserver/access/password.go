package access

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"strings"

	sasl "github.com/xdg-go/scram"

	"github.com/countinghouse/countinghouse/identity/scram"
)

// Verifier returns the verifier of a password for the password file, in PostgreSQL's
// format.
func Verifier(password string) (string, error) { return scram.Of(password) }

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
	factors := sasl.KeyFactors{Iters: scram.Iterations, Salt: string(scram.MAC(unknown, user)[:scram.SaltBytes])}
	return scram.Verifier{KeyFactors: factors, StoredKey: unknown, ServerKey: unknown}, nil
}

// Login checks a password that the client has sent in plain text.
func (r *Rules) Login(user, password string) error {
	v, err := r.lookup(user)
	if err != nil {
		return err
	}
	if !scram.Matches(v, password) {
		return errWrong
	}
	return nil
}

// Exchange checks by SCRAM-SHA-256 (RFC 5802, RFC 7677) that the client knows the
// password, without the client sending it.
type Exchange struct {
	verifier     scram.Verifier
	conversation *sasl.ServerConversation
}

// Begin answers the client's first message.
func (r *Rules) Begin(user string, first []byte) (*Exchange, []byte, error) {
	v, err := r.lookup(user)
	if err != nil {
		return nil, nil, err
	}
	// The name in the message does not count: PostgreSQL's clients have sent theirs before.
	server, err := sasl.SHA256.NewServer(func(string) (scram.Verifier, error) { return v, nil })
	if err != nil {
		return nil, nil, err
	}
	e := &Exchange{verifier: v, conversation: server.NewConversation()}
	answer, err := e.conversation.Step(string(first))
	if err != nil {
		return nil, nil, fmt.Errorf("the client's first message: %w", err)
	}
	return e, []byte(answer), nil
}

// Finish checks the client's last message and returns the server's.
func (e *Exchange) Finish(last []byte) ([]byte, error) {
	answer, err := e.conversation.Step(string(last))
	if answer == sasl.ErrInvalidProof {
		return nil, errWrong
	}
	if err != nil {
		return nil, fmt.Errorf("the client's last message: %w", err)
	}
	return []byte(answer), nil
}

// CheckUnchanged fails once the user has another password than at the beginning of the exchange, or none.
func (r *Rules) CheckUnchanged(user string, e *Exchange) error {
	now, err := r.lookup(user)
	if err == nil && !bytes.Equal(now.StoredKey, e.verifier.StoredKey) {
		return errors.New("its password was replaced")
	}
	return nil
}
