// Package signature reads requests that carry a signature, and checks it.
package signature

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/gateways/fapi/errcode"
)

const (
	// windowDefault and windowMax bound the age of a signed request. aheadMax is how far the client's clock may be
	// ahead.
	windowDefault = 5 * time.Second
	windowMax     = time.Minute
	aheadMax      = time.Second
)

// Parameters are the parameters that every signed call accepts.
var Parameters = []string{"timestamp", "recvWindow", "signature"}

// Read returns a request's parameters, from its URL and its body. text is what the signature covers.
func Read(r *http.Request) (values map[string]string, text string, err error) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, "", errcode.Fail(errcode.Invalid, "the body: %v", err)
	}
	values = map[string]string{}
	for _, part := range []string{r.URL.RawQuery, string(body)} {
		fields, err := url.ParseQuery(part)
		if err != nil {
			return nil, "", errcode.Fail(errcode.Invalid, "the parameters are not encoded like a=1&b=2: %v", err)
		}
		for name, all := range fields {
			if _, has := values[name]; has || len(all) > 1 {
				return nil, "", errcode.Fail(errcode.Twice, "%s: is sent more than once", name)
			}
			values[name] = all[0]
		}
		text += unsigned(part)
	}
	return values, text, nil
}

// unsigned returns parameters without the signature.
func unsigned(part string) string {
	all := strings.Split(part, "&")
	return strings.Join(slices.DeleteFunc(all, func(p string) bool { return strings.HasPrefix(p, "signature=") }), "&")
}

// Verify checks a request's signature and timestamp. It returns when the request expires.
func Verify(values map[string]string, text, secret string, now time.Time) (until time.Time, err error) {
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write([]byte(text))
	if given, err := hex.DecodeString(values["signature"]); err != nil || !hmac.Equal(given, mac.Sum(nil)) {
		return until, errcode.FailWith(http.StatusUnauthorized, errcode.Signature, "Signature for this request is not valid: sign all parameters, as they are sent, with HMAC-SHA256 and the secret")
	}
	at, err := strconv.ParseInt(values["timestamp"], 10, 64)
	if err != nil {
		return until, errcode.Fail(errcode.Missing, "timestamp: %q: send the time in milliseconds", values["timestamp"])
	}
	window := windowDefault
	if text := values["recvWindow"]; text != "" {
		ms, err := strconv.ParseInt(text, 10, 64)
		if err != nil || ms <= 0 || ms > windowMax.Milliseconds() {
			return until, errcode.Fail(errcode.Window, "recvWindow: %q: use 1 to %d milliseconds", text, windowMax.Milliseconds())
		}
		window = time.Duration(ms) * time.Millisecond
	}
	switch age := now.UnixMilli() - at; {
	case age < -aheadMax.Milliseconds():
		return until, errcode.Fail(errcode.Timestamp, "Timestamp for this request was %d ms ahead of the server's time: set the clock", -age)
	case age > window.Milliseconds():
		return until, errcode.Fail(errcode.Timestamp, "Timestamp for this request is outside of the recvWindow: it is %d ms old, set the clock or a longer recvWindow", age)
	}
	return time.UnixMilli(at).Add(window), nil
}
