package warehouse

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"sync/atomic"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/catalog/rest"

	"github.com/countinghouse/countinghouse/lake/internal/secret"
)

// session is a login to a REST catalog. The library renews an OAuth token when its time is up. But it keeps a token that
// the catalog has revoked, and a secret that was replaced. So a session logs in again after a refusal.
type session struct {
	options   Options
	transport http.RoundTripper
	client    atomic.Pointer[rest.Catalog]
}

func (s *session) logIn(ctx context.Context) error {
	o := s.options
	base, warehouse := cutWarehouse(o.CatalogURL)
	options := []rest.Option{
		rest.WithCustomTransport(s.transport), rest.WithWarehouseLocation(warehouse), rest.WithOAuthToken(o.Token),
	}
	if o.OAuthScope != "" { // only as a property does it precede the catalog's default
		options = append(options, rest.WithScope(o.OAuthScope), rest.WithAdditionalProps(iceberg.Properties{"scope": o.OAuthScope}))
	}
	if o.CredentialFile != "" {
		credential, err := secret.Read(o.CredentialFile)
		if err != nil {
			return err
		}
		options = append(options, rest.WithCredential(credential))
	}
	if o.OAuthURL != "" {
		endpoint, err := url.Parse(o.OAuthURL)
		if err != nil {
			return err
		}
		options = append(options, rest.WithAuthURI(endpoint))
	}
	client, err := rest.NewCatalog(ctx, "countinghouse", base, options...)
	if err != nil {
		return s.explain(err)
	}
	s.client.Store(client) // the old client owns nothing that must be closed
	return nil
}

// call makes a request. A refused request has had no effect, and is repeated once after a new login.
func (s *session) call(ctx context.Context, request func(*rest.Catalog) error) error {
	err := request(s.client.Load())
	if s.options.CredentialFile == "" || !isLoginRefused(err) {
		return s.explain(err)
	}
	if err := s.logIn(ctx); err != nil {
		return err
	}
	return s.explain(request(s.client.Load()))
}

func isLoginRefused(err error) bool {
	return errors.Is(err, rest.ErrUnauthorized) || errors.Is(err, rest.ErrAuthorizationExpired) || errors.Is(err, rest.ErrOAuthError)
}

// explain adds the remedy to a refused login.
func (s *session) explain(err error) error {
	switch {
	case !isLoginRefused(err):
		return err
	case s.options.CredentialFile != "":
		return fmt.Errorf("the OAuth login failed: check --catalog-credential-file, --catalog-oauth-url and --catalog-oauth-scope: %w", err)
	}
	return fmt.Errorf("the login was refused: give a valid --catalog-token-file or --catalog-credential-file: %w", err)
}
