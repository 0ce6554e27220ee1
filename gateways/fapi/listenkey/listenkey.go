// Package listenkey derives the listen keys with which clients subscribe to their account's events.
package listenkey

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"strings"
)

// Of returns the listen key of an API key: the API key plus an HMAC made with the secret. It is therefore valid as long
// as the API key, across restarts and on every gateway.
func Of(apiKey, secret string) string {
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write([]byte("listen key"))
	return apiKey + "." + hex.EncodeToString(mac.Sum(nil)[:16])
}

// Is reports whether text looks like a listen key rather than a stream name.
func Is(text string) bool {
	return strings.Contains(text, ".") && !strings.Contains(text, "@")
}
