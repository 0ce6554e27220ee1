package web

import (
	"net/http"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/countinghouse/countinghouse/controllers/certificates"
	"github.com/countinghouse/countinghouse/exchange/access"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/lab/testkit/identitytest"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

var (
	exchangeID = identity.Identity{Cluster: "test", Role: identity.Exchange}
	reader     = identity.Identity{Cluster: "test", Role: identity.Reader}
	operator   = identity.Identity{Cluster: "test", Role: identity.Operator}
	alice      = identity.Identity{Cluster: "test", Role: identity.Trader, Participant: "alice"}
	bob        = identity.Identity{Cluster: "test", Role: identity.Trader, Participant: "bob"}
	nobody     = identity.Identity{Cluster: "test", Role: identity.Trader}
)

// secured is an exchange and its gateways, all with certificates.
type secured struct {
	t        *testing.T
	ca       *certificates.Authority
	exchange string
}

func secure(t *testing.T) *secured {
	t.Helper()
	s := &secured{t: t, ca: identitytest.Authority(t, "test")}
	s.exchange = startExchange(t, identitytest.Source(t, s.ca, exchangeID))
	return s
}

func (s *secured) gateway(source *identity.Source) *gateway {
	s.t.Helper()
	return startWith(s.t, Options{Exchange: dial(s.t, s.exchange, source.Client(exchangeID)), Access: Access{TLS: source}})
}

// A gateway gives a client no extra rights, whatever the gateway's own role.
func TestAGatewayGivesNoRights(t *testing.T) {
	long.Scenario(t)
	s := secure(t)
	allowed := func(caller, server identity.Identity, address, method string) bool {
		conn := dial(t, address, identitytest.Source(t, s.ca, caller).Client(server))
		err := conn.Invoke(t.Context(), method, &emptypb.Empty{}, &emptypb.Empty{})
		return status.Code(err) != codes.PermissionDenied && status.Code(err) != codes.Unauthenticated
	}
	callers, passed := []identity.Identity{exchangeID, reader, operator, alice, bob, nobody}, 0
	for _, own := range []identity.Identity{reader, operator, alice} {
		g := s.gateway(identitytest.Source(t, s.ca, own))
		for _, caller := range callers {
			for _, method := range []string{
				pb.OrderEntry_Submit_FullMethodName, pb.OrderEntry_CancelAll_FullMethodName, pb.Accounts_Account_FullMethodName, pb.Accounts_Deposit_FullMethodName,
				pb.MarketData_Book_FullMethodName, pb.Control_Halt_FullMethodName, pb.Control_Role_FullMethodName,
			} {
				through := allowed(caller, own, g.address, method)
				if through {
					passed++
				}
				if through && !allowed(caller, exchangeID, s.exchange, method) {
					t.Errorf("%s may call %s through a gateway of %s, and not at the exchange", caller, method, own)
				}
			}
		}
	}
	if passed < 20 {
		t.Errorf("only %d calls were allowed", passed)
	}
}

// A reader's gateway sees all participants. A trader must not see their data through it.
func TestTradersSeeTheirOwnThroughTheirOwnGateway(t *testing.T) {
	s := secure(t)
	boss := dial(t, s.exchange, identitytest.Source(t, s.ca, operator).Client(exchangeID))
	if _, err := pb.NewAccountsClient(boss).OpenAccount(t.Context(), &pb.OpenAccountRequest{Account: 7, Participant: "alice"}); err != nil {
		t.Fatal(err)
	}
	own, readers := s.gateway(identitytest.Source(t, s.ca, alice)), s.gateway(identitytest.Source(t, s.ca, reader))
	for _, c := range []struct {
		caller identity.Identity
		at     *gateway
		is     identity.Identity
		want   codes.Code
	}{
		{alice, own, alice, codes.OK}, {bob, own, alice, codes.PermissionDenied}, {nobody, own, alice, codes.PermissionDenied},
		{alice, readers, reader, codes.PermissionDenied}, {bob, readers, reader, codes.PermissionDenied}, {reader, readers, reader, codes.OK},
	} {
		conn := dial(t, c.at.address, identitytest.Source(t, s.ca, c.caller).Client(c.is))
		_, err := pb.NewAccountsClient(conn).Account(t.Context(), &pb.AccountRequest{Account: 7})
		if status.Code(err) != c.want {
			t.Errorf("%s asks a gateway of %s for alice's account: %v, want %s", c.caller, c.is, err, c.want)
		}
		if _, err := pb.NewMarketDataClient(conn).Book(t.Context(), &pb.BookRequest{Instrument: "IF2501"}); err != nil {
			t.Errorf("%s asks a gateway of %s for a book: %v", c.caller, c.is, err)
		}
		if _, err := grpc_health_v1.NewHealthClient(conn).Check(t.Context(), &grpc_health_v1.HealthCheckRequest{}); err != nil {
			t.Errorf("%s asks a gateway of %s how it is: %v", c.caller, c.is, err)
		}
	}
}

// A connection that is open stops working when its certificate is not trusted any more.
func TestDistrustEndsOpenConnections(t *testing.T) {
	s := secure(t)
	dir := identitytest.NewDir(t)
	dir.Put(identitytest.Pair(t, s.ca, reader), identitytest.Bundle(s.ca))
	source, err := identity.Open(dir.Path, identity.Options{})
	if err != nil {
		t.Fatal(err)
	}
	g := s.gateway(source)
	g.url = "https://" + g.address
	config := identitytest.Source(t, s.ca, reader).ClientConfig(reader)
	g.client = &http.Client{Transport: &http.Transport{TLSClientConfig: config}}
	if code, text := g.call("GET", "/v1/role", ""); code != http.StatusOK {
		t.Fatal(code, text)
	}
	dir.Put(identitytest.Pair(t, s.ca, reader), identitytest.Bundle(identitytest.Authority(t, "test")))
	eventually(t, "the caller is refused", func() bool {
		code, text := g.call("GET", "/v1/instruments", "")
		return code == http.StatusUnauthorized && strings.Contains(text, `"code":16`)
	})
}

// Every method that a gateway offers is in the exchange's access table.
func TestAccessKnowsAllMethods(t *testing.T) {
	for _, name := range services {
		methods := pb.File_exchange_exchangepb_exchange_proto.Services().ByName(protoreflect.FullName(name).Name()).Methods()
		for i := range methods.Len() {
			method := "/" + name + "/" + string(methods.Get(i).Name())
			if len(access.Methods[method]) == 0 {
				t.Errorf("nobody may call %s", method)
			}
		}
	}
}
