package warehouse

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strings"
)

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
		token, err := os.ReadFile(t.tokenFile)
		if token = bytes.TrimSpace(token); err != nil || len(token) == 0 {
			return nil, fmt.Errorf("the catalog's token in %s: %w", t.tokenFile, cmp.Or(err, errors.New("the file is empty")))
		}
		r.Header.Set("Authorization", "Bearer "+string(token))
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
	// Open asks for the namespace only to create it, which fails behind a proxy that has lost its route.
	asksNamespace := strings.HasSuffix(r.URL.Path, "/namespaces/"+Namespace)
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
