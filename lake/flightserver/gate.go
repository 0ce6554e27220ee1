package flightserver

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/internal/system/localuser"
	"github.com/countinghouse/countinghouse/lake/pgserver/access"
)

// tokenLife is how long a token is valid after the login by password.
const tokenLife = 12 * time.Hour

// gate admits calls of clients that have a certificate, or a token that they got for
// their password.
type gate struct {
	rules access.Rules
	key   []byte // signs tokens
	token flight.ServerMiddleware
}

func newGate(rules access.Rules) *gate {
	g := &gate{rules: rules, key: make([]byte, sha256.Size)}
	_, _ = rand.Read(g.key) // never fails
	g.token = flight.CreateServerBasicAuthMiddleware(g)
	return g
}

// needsToken reports whether a client has no certificate and must present a token. The
// error says why it may not connect.
func (g *gate) needsToken(ctx context.Context) (bool, error) {
	p, _ := peer.FromContext(ctx)
	if g.rules.TLS == nil {
		needs, err := g.rules.NeedsPassword(func() error { return localuser.Refusal(p.Addr) })
		if err != nil {
			return false, status.Error(codes.PermissionDenied, err.Error())
		}
		return needs, nil
	}
	info, ok := p.AuthInfo.(credentials.TLSInfo)
	if !ok {
		return false, status.Error(codes.Unauthenticated, "the connection is not encrypted")
	}
	switch err := g.rules.Admits(info.State); {
	case errors.Is(err, access.ErrNoCertificate) && g.rules.Passwords != "":
		return true, nil
	case err != nil:
		return false, status.Error(codes.PermissionDenied, err.Error())
	}
	// The certificate may have expired since the handshake.
	if err := g.rules.TLS.ServerConfig().VerifyConnection(info.State); err != nil {
		return false, status.Error(codes.Unauthenticated, err.Error())
	}
	return false, nil
}

func (g *gate) unary(ctx context.Context, request any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	switch token, err := g.needsToken(ctx); {
	case err != nil:
		return nil, err
	case token:
		return g.token.Unary(ctx, request, info, next)
	}
	return next(ctx, request)
}

func (g *gate) stream(server any, stream grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	switch token, err := g.needsToken(stream.Context()); {
	case err != nil:
		return err
	case token:
		return g.token.Stream(server, stream, info, next)
	}
	return next(server, stream)
}

// Validate implements flight.BasicAuthValidator. It returns a token for a correct
// password.
func (g *gate) Validate(user, password string) (string, error) {
	if err := g.rules.Login(user, password); err != nil {
		return "", status.Error(codes.Unauthenticated, err.Error())
	}
	until := strconv.FormatInt(time.Now().Add(tokenLife).Unix(), 10)
	return until + "." + g.sign(until), nil
}

// IsValid implements flight.BasicAuthValidator.
func (g *gate) IsValid(token string) (any, error) {
	until, signature, _ := strings.Cut(token, ".")
	if !hmac.Equal([]byte(signature), []byte(g.sign(until))) {
		return nil, status.Error(codes.Unauthenticated, "the token is not one of this server: log in again")
	}
	if seconds, err := strconv.ParseInt(until, 10, 64); err != nil || time.Now().Unix() > seconds {
		return nil, status.Error(codes.Unauthenticated, "the token has expired: log in again")
	}
	return nil, nil
}

func (g *gate) sign(text string) string {
	h := hmac.New(sha256.New, g.key)
	h.Write([]byte(text))
	return hex.EncodeToString(h.Sum(nil))
}
