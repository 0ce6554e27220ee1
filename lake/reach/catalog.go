package reach

import (
	"fmt"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

// BindCatalog adds the flags that say how to reach an Iceberg REST catalog. It sets the command's PreRunE, which checks them.
func BindCatalog(cmd *cobra.Command, o *warehouse.Options) {
	fs := cmd.Flags()
	fs.StringVar(&o.CatalogURL, "catalog-url", "", "`URL` of the Iceberg REST catalog that manages the tables, with ?warehouse=NAME if it needs one (default: the lake is its own catalog)")
	fs.StringVar(&o.Namespace, "catalog-namespace", warehouse.Namespace, "`name` of the tables' namespace in an Iceberg REST catalog; clusters that share a catalog need one each")
	fs.StringVar(&o.TokenFile, "catalog-token-file", "", "`file` with the bearer token for --catalog-url")
	fs.StringVar(&o.CredentialFile, "catalog-credential-file", "", "`file` with CLIENT_ID:SECRET, to log in to --catalog-url with OAuth")
	fs.StringVar(&o.OAuthURL, "catalog-oauth-url", "", "`URL` of the OAuth token endpoint (default: the catalog's own)")
	fs.StringVar(&o.OAuthScope, "catalog-oauth-scope", "", "OAuth `scope`, such as PRINCIPAL_ROLE:ALL (default: catalog)")
	cmd.PreRunE = func(*cobra.Command, []string) error { return checkCatalog(o) }
}

func checkCatalog(o *warehouse.Options) error {
	if fault := catalogFault(o); fault != "" {
		return fmt.Errorf("%w: %s", program.ErrUsage, fault)
	}
	if err := warehouse.CheckNamespace(o.Namespace); err != nil {
		return fmt.Errorf("%w: --catalog-namespace: %w", program.ErrUsage, err)
	}
	if _, err := ReadToken("catalog-token-file", o.TokenFile); err != nil {
		return err
	}
	_, err := ReadToken("catalog-credential-file", o.CredentialFile)
	return err
}

func catalogFault(o *warehouse.Options) string {
	switch {
	case o.TokenFile != "" && o.CatalogURL == "":
		return "--catalog-token-file: needs --catalog-url"
	case o.CredentialFile != "" && o.CatalogURL == "":
		return "--catalog-credential-file: needs --catalog-url"
	case o.CredentialFile != "" && o.TokenFile != "":
		return "--catalog-credential-file: cannot be combined with --catalog-token-file"
	case o.OAuthURL != "" && o.CredentialFile == "":
		return "--catalog-oauth-url: needs --catalog-credential-file"
	case o.OAuthScope != "" && o.CredentialFile == "":
		return "--catalog-oauth-scope: needs --catalog-credential-file"
	case o.CatalogURL != "" && !isHTTP(o.CatalogURL):
		return "--catalog-url: use a URL such as https://catalog.example.com/api"
	case o.OAuthURL != "" && !isHTTP(o.OAuthURL):
		return "--catalog-oauth-url: use a URL such as https://login.example.com/token"
	}
	return ""
}

func isHTTP(text string) bool {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" {
		return false
	}
	return u.Scheme == "http" || u.Scheme == "https"
}
