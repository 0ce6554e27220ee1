package web

import (
	"crypto/hmac"
	"crypto/tls"
	"errors"

	"github.com/countinghouse/countinghouse/gateways/fix"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/record"
)

// fixClients implements fix.Access. Clients present a certificate, or a key in their Logon.
type fixClients struct{ *Access }

// FIX returns the access rules for package fix.
func (a *Access) FIX() fix.Access { return fixClients{a} }

// TLS returns the configuration of connections, nil for none.
func (f fixClients) TLS() *tls.Config {
	if f.Access.TLS == nil {
		return nil
	}
	c := f.serverConfig()
	c.NextProtos = nil // no ALPN: the protocols are HTTP's
	return c
}

// Login authenticates a client. For a signing key, the username is the key and the password its secret. For other keys,
// the password is the key.
func (f fixClients) Login(state *tls.ConnectionState, username, password string) (*fix.Holder, error) {
	if state != nil && len(state.PeerCertificates) > 0 {
		id, err := new(connection).verify(f.Access.TLS.ServerConfig().VerifyConnection, state)
		if err != nil {
			return nil, err
		}
		if f.Keys == nil || password == "" {
			return f.holder(id.String(), id, 0, authorOf(id, state)), nil
		}
	} // a key takes precedence over the certificate
	if state == nil && username == "" && password == "" {
		return f.holder("", nil, 0, record.Act{}), nil // anybody may do anything
	}
	if f.Keys == nil {
		return nil, errors.New("Username (553), Password (554): this gateway has no file of keys")
	}
	if h := f.Keys.find(username); h != nil && h.Account != 0 && hmac.Equal([]byte(h.secret(username)), []byte(password)) {
		return f.holder(h.Name+" as "+h.ID.String(), &h.ID, h.Account, h.author(username)), nil
	}
	if h := f.Keys.find(password); h != nil && h.Account == 0 {
		return f.holder(h.Name+" as "+h.ID.String(), &h.ID, 0, h.author(password)), nil
	}
	return nil, errors.New("Username (553), Password (554): log on with an API key and its secret, or with a key as the password")
}

func (f fixClients) holder(name string, id *identity.Identity, account uint64, operator record.Act) *fix.Holder {
	return &fix.Holder{Name: name, Account: account, Operator: operator, May: func(method string) error { return f.Check(id, method) }}
}
