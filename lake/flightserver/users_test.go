package flightserver

import (
	"context"
	"net"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/flight/flightsql"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/internal/system/localuser"
	"github.com/countinghouse/countinghouse/lab/testkit/otheruser"
	"github.com/countinghouse/countinghouse/lake/pgserver/access"
	"github.com/countinghouse/countinghouse/lake/query"
)

func testOtherUsers(t *testing.T, e *query.Engine) {
	dialer := otheruser.Dialer(t)
	asOther := grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
		return dialer.DialContext(ctx, "tcp", address)
	})
	for want, rules := range map[codes.Code]access.Rules{codes.PermissionDenied: {}, codes.OK: {Users: localuser.Users{otheruser.ID}}} {
		client, err := flightsql.NewClient(serve(t, e, Config{Access: rules}), nil, nil, grpc.WithTransportCredentials(insecure.NewCredentials()), asOther)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := client.Execute(t.Context(), "select 1"); status.Code(err) != want {
			t.Errorf("%+v: %v", rules, err)
		}
		client.Close()
	}
}
