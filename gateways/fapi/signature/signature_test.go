package signature

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"strings"
	"testing"
	"time"
)

// A correctly signed request is accepted, whatever its parameters. A modified one never is.
func FuzzSignedRequest(f *testing.F) {
	f.Add("symbol=IF2501&side=BUY", "quantity=1&timestamp=1700000000000", "signature=00")
	f.Add("", "timestamp=1700000000000&recvWindow=5000", "")
	f.Add("a=1&a=2", "%zz", "x")
	now := time.UnixMilli(1_700_000_000_100)
	f.Fuzz(func(t *testing.T, query, body, more string) {
		send := func(query, body string) (values map[string]string, text string, err error) {
			r, err := http.NewRequest(http.MethodPost, "http://localhost/", strings.NewReader(body))
			if err != nil {
				t.Fatal(err)
			}
			r.URL.RawQuery = query
			return Read(r)
		}
		values, text, err := send(query, body)
		if err != nil || values["signature"] != "" {
			return
		}
		mac := hmac.New(sha256.New, []byte("secret"))
		mac.Write([]byte(text))
		signed := strings.Trim(query+"&signature="+hex.EncodeToString(mac.Sum(nil)), "&")
		values, text, err = send(signed, body)
		if err != nil {
			t.Fatalf("%q, %q: %v", signed, body, err)
		}
		_, err = Verify(values, text, "secret", now)
		if timely := values["timestamp"] == "1700000000000" && values["recvWindow"] == ""; timely && err != nil {
			t.Errorf("%q, %q: %v", signed, body, err)
		}
		if _, text, err := send(signed+"&"+more, body); err == nil && text != "" && more != "" && !strings.HasPrefix(more, "signature=") {
			if _, err := Verify(values, text, "secret", now); err == nil {
				t.Errorf("%q was added to %q, and the signature is still good", more, signed)
			}
		}
	})
}
