package web

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/feed"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/lab/testkit/identitytest"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

func TestTheFeedOfATradersGatewayHasOnlyThatParticipant(t *testing.T) {
	s := &Server{options: Options{Storage: new(client.Client), Access: Access{TLS: identitytest.Source(t, identitytest.Authority(t, "test"), alice)}}}
	for caller, admitted := range map[*identity.Identity]bool{&alice: true, &reader: true, &operator: true, &bob: false, &nobody: false, nil: false} {
		v, err := s.viewer(context.WithValue(t.Context(), callerKey{}, caller))
		if admitted != (err == nil) || admitted && v != (feed.Viewer{Participant: "alice"}) {
			t.Errorf("%v: %+v, %v", caller, v, err)
		}
	}
}

func TestTheFeedNeedsShards(t *testing.T) {
	if code, text := start(t, Limits{}).call("GET", "/v1/feed", ""); code != http.StatusNotImplemented || !strings.Contains(text, "--shards") {
		t.Error(code, text)
	}
}
