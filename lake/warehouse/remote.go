package warehouse

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"strings"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/catalog"
	"github.com/apache/iceberg-go/catalog/rest"
	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lake/internal/secret"
)

// remoteCatalog gives a REST catalog's tables the lake's own file system, which syncs what it writes.
type remoteCatalog struct {
	*session
	fs table.FSysF
}

// open logs in, and checks that the catalog accepts the login. It writes nothing, so a reader can start before the exporter.
func (c remoteCatalog) open(ctx context.Context) error {
	if err := c.logIn(ctx); err != nil {
		return err
	}
	return c.call(ctx, func(client *rest.Catalog) error {
		_, err := client.CheckNamespaceExists(ctx, table.Identifier{c.options.Namespace})
		return err
	})
}

// makeNamespace creates the namespace if it is missing. It asks first, because a writer may lack the right to create one.
func (c remoteCatalog) makeNamespace(ctx context.Context, client *rest.Catalog) error {
	there, err := client.CheckNamespaceExists(ctx, table.Identifier{c.options.Namespace})
	if there || err != nil {
		return err
	}
	err = client.CreateNamespace(ctx, table.Identifier{c.options.Namespace}, nil)
	if err == nil || errors.Is(err, catalog.ErrNamespaceAlreadyExists) {
		return nil
	}
	return fmt.Errorf("create the catalog's namespace %s: %w", c.options.Namespace, err)
}

// outside returns what the catalog calls a table. Within the lake, an identifier names the table's directory.
func (c remoteCatalog) outside(id table.Identifier) table.Identifier {
	return table.Identifier{c.options.Namespace, catalog.TableNameFromIdent(id)}
}

func (c remoteCatalog) own(t *table.Table, err error) (*table.Table, error) {
	if err != nil {
		return nil, err
	}
	id := table.Identifier{Namespace, catalog.TableNameFromIdent(t.Identifier())}
	return table.New(id, t.Metadata(), t.MetadataLocation(), c.fs, c), nil
}

func (c remoteCatalog) LoadTable(ctx context.Context, id table.Identifier) (t *table.Table, err error) {
	err = c.call(ctx, func(client *rest.Catalog) (err error) {
		t, err = client.LoadTable(ctx, c.outside(id))
		return err
	})
	return c.own(t, err)
}

func (c remoteCatalog) CreateTable(ctx context.Context, id table.Identifier, schema *iceberg.Schema, options ...catalog.CreateTableOpt) (t *table.Table, err error) {
	err = c.call(ctx, func(client *rest.Catalog) (err error) {
		if err := c.makeNamespace(ctx, client); err != nil {
			return err
		}
		t, err = client.CreateTable(ctx, c.outside(id), schema, options...)
		return err
	})
	return c.own(t, err)
}

func (c remoteCatalog) CommitTable(ctx context.Context, id table.Identifier, requirements []table.Requirement, updates []table.Update) (next table.Metadata, location string, err error) {
	err = c.call(ctx, func(client *rest.Catalog) (err error) {
		next, location, err = client.CommitTable(ctx, c.outside(id), requirements, updates)
		return err
	})
	return next, location, err
}

// catalogAnswerBytesMax bounds an answer of a REST catalog. The largest is a table's metadata.
const catalogAnswerBytesMax = 256 << 20

// catalogTransport bounds each call of a REST catalog, and lets only the catalog itself say that something is absent. The
// library takes any 404 for that, also one of a proxy that has lost its route.
type catalogTransport struct {
	http.RoundTripper
	tokenFile string
	keys      *vendedKeys
}

func newCatalogTransport(tokenFile string, keys *vendedKeys) catalogTransport {
	return catalogTransport{http.DefaultTransport.(*http.Transport).Clone(), tokenFile, keys}
}

// RoundTrip implements http.RoundTripper.
func (t catalogTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithTimeout(r.Context(), answerTimeout)
	defer cancel()
	r = r.Clone(ctx)
	if t.tokenFile != "" {
		token, err := secret.Read(t.tokenFile)
		if err != nil {
			return nil, fmt.Errorf("the catalog's token: %w", err)
		}
		r.Header.Set("Authorization", "Bearer "+token)
	}
	answer, err := t.RoundTripper.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(http.MaxBytesReader(nil, answer.Body, catalogAnswerBytesMax))
	if err != nil {
		return nil, err
	}
	isLogin := r.Header.Get("Content-Type") == "application/x-www-form-urlencoded"
	if isLogin && answer.StatusCode >= http.StatusBadRequest { // the library drops the status, and a body that is not OAuth's
		return nil, fmt.Errorf("the login server answers %s: %.200q", answer.Status, body)
	}
	if answer.StatusCode == http.StatusUnauthorized { // the library overlooks this status if a proxy has written the body
		return nil, fmt.Errorf("%w: %.200q", rest.ErrUnauthorized, body)
	}
	// A missing namespace only leads to its creation, which fails behind a proxy that has lost its route.
	asksNamespace := strings.HasSuffix(path.Dir(r.URL.Path), "/namespaces")
	if answer.StatusCode == http.StatusNotFound && !asksNamespace && !saysAbsent(body) {
		return nil, fmt.Errorf("%w: 404 Not Found without its word for a missing table: check the URL, and any proxy before it: %.200q", ErrCatalog, body)
	}
	t.keys.note(body)
	answer.Body = io.NopCloser(bytes.NewReader(body))
	return answer, nil
}

// cutWarehouse takes the parameter warehouse out of a catalog's URL. The protocol has it only in the request for the configuration.
func cutWarehouse(catalogURL string) (base, warehouse string) {
	u, err := url.Parse(catalogURL)
	if err != nil || !u.Query().Has("warehouse") { // the library reports a bad URL
		return catalogURL, ""
	}
	query := u.Query()
	warehouse = query.Get("warehouse")
	query.Del("warehouse")
	u.RawQuery = query.Encode()
	return u.String(), warehouse
}

// absentType matches the protocol's NoSuchTableException and NoSuchNamespaceException, and other spellings of the two.
var absentType = regexp.MustCompile(`NoSuch\w*(Table|Namespace)|(Table|Namespace)\w*NotFound`)

func saysAbsent(body []byte) bool {
	var answer struct {
		Type  string
		Error struct{ Type string }
	}
	return json.Unmarshal(body, &answer) == nil && absentType.MatchString(answer.Error.Type+" "+answer.Type)
}

// isForbidden reports whether a bucket has refused this process's key. A catalog may be the only one with rights to it.
func isForbidden(err error) bool {
	status := statusOf(err)
	return status == http.StatusUnauthorized || status == http.StatusForbidden
}
