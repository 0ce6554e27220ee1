package sidecar

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"crypto/tls"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

func TestPublishingAsJSON(t *testing.T) {
	r := newRig(t)
	first := `{"transactions": [` + numbered(1) + `], "durable": true}`
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	must(z.Write([]byte("\uFEFF" + first)))
	must(0, z.Close())
	reader := identity.Identity{Role: identity.Reader}
	for _, c := range []struct {
		as                 identity.Identity
		path, body, header string
		code               int
		answer             string
	}{
		{engine, PublishPath, first, "Origin: https://example.org", 403, "web page"},
		{engine, PublishPath, first, "Sec-Fetch-Site: same-site", 403, "web page"},
		{engine, PublishPath, first, "Sec-Fetch-Site: same-origin", 403, "may not publish"},
		{engine, ListPath, "{}", "Origin: https://" + r.httpOn.Addr().String(), 403, "may not publish"},
		{reader, StatusPath, "", "Sec-Fetch-Site: same-origin", 200, "sequence"},
		{reader, StatusPath, "", "Origin: https://" + r.httpOn.Addr().String(), 200, "sequence"},
		{reader, StatusPath, "", "Origin: https://127.0.0.1:1", 403, "another site"},
		{reader, "/v1/feed?untilNow=true", "", "Origin: https://behind-a-proxy.example", 200, "position"},
		{reader, StatusPath, "", "Origin: null", 403, "another site"},
		{reader, StatusPath, "", "Sec-Fetch-Site: cross-site", 403, "another site"},
		{engine, PublishPath, first, "Content-Type: text/plain", 400, "application/json"},
		{reader, PublishPath, first, "", 403, "role reader"},
		{engine, PublishPath, strings.Replace(first, "durable", "durabel", 1), "", 400, "durabel"},
		{engine, PublishPath, `{"transactions": [` + numbered(2) + `]}`, "", 400, "the last one is 0"},
		{reader, StatusPath, "", "", 200, `"sequence":"0"`},
		{engine, PublishPath, first, "", 200, `"sequence":"1"`},
		{engine, PublishPath, packed.String(), "Content-Encoding: gzip", 200, `"sequence":"1"`},
		{engine, PublishPath, strings.Replace(first, `"0"`, `"5"`, 1), "", 409, "sequence 1"},
		{engine, PublishPath, first + strings.Repeat(" ", requestBytesMax), "Expect: 100-continue", 400, "32 MiB"},
		{engine, PublishPath, strings.Replace(first, "true", "1", 1), "", 400, "field durable"},
		{engine, ListPath, `{"listings": [{"instrument": "XYZ", "tick": 1e-08}]}`, "", 200, `"sequence":"1"`},
		{engine, ListPath, `{"engine": "spot"}`, "", 200, `"sequence":"1"`},
		{engine, ListPath, `{"engine": "futures"}`, "", 403, "another engine"},
		{reader, StatusPath + "?engine=futures", "", "", 403, "another engine"},
		{reader, StatusPath, "", "", 200, `"engine":"spot"`},
	} {
		request := must(http.NewRequestWithContext(t.Context(), http.MethodPost, "https://"+r.httpOn.Addr().String()+c.path, strings.NewReader(c.body)))
		if request.Header.Set("Content-Type", "application/json; charset=utf-8"); c.body == "" {
			request.Method = http.MethodGet
		}
		if name, value, has := strings.Cut(c.header, ": "); has {
			request.Header.Set(name, value)
		}
		transport := &http.Transport{TLSClientConfig: r.certificate(c.as).ClientConfig(engine), ExpectContinueTimeout: bodyWait, DisableKeepAlives: true}
		answer, err := transport.RoundTrip(request)
		if err != nil {
			t.Fatal(err)
		}
		text := strings.ReplaceAll(string(must(io.ReadAll(answer.Body))), `": `, `":`)
		if answer.Body.Close(); answer.StatusCode != c.code || !strings.Contains(text, c.answer) {
			t.Errorf("%s %.60q with %q: %d %s", c.path, c.body, c.header, answer.StatusCode, text)
		}
	}
}

// Python's urllib sends all of a request before it reads the answer.
func TestATooLargeBodyIsAnswered(t *testing.T) {
	long.Scenario(t)
	r := newRig(t)
	conn := must(tls.Dial("tcp", r.httpOn.Addr().String(), r.certificate(engine).ClientConfig(engine)))
	defer conn.Close()
	request := must(http.NewRequestWithContext(t.Context(), http.MethodPost, "https://localhost"+PublishPath, bytes.NewReader(make([]byte, 2*requestBytesMax))))
	request.Header.Set("Content-Type", "application/json")
	if err := request.Write(conn); err != nil {
		t.Fatal(err)
	}
	answer, err := http.ReadResponse(bufio.NewReader(conn), request)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	if text := must(io.ReadAll(answer.Body)); answer.StatusCode != http.StatusBadRequest || !strings.Contains(string(text), "32 MiB") {
		t.Errorf("%d %s", answer.StatusCode, text)
	}
}
