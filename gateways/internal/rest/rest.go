// Package rest says which REST route calls which gRPC method. The routes are not options in the .proto files, because
// clients could then not load those without Google's annotations.
package rest

import (
	"net/http"
	"strings"

	"google.golang.org/genproto/googleapis/api/annotations"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
)

// routes has the route of each method that has one. POST and PATCH take the request as their body.
var routes = map[string]string{
	"OrderEntry.Submit":            "POST /v1/orders",
	"OrderEntry.Cancel":            "DELETE /v1/orders/{order_id}",
	"OrderEntry.Amend":             "PATCH /v1/orders/{order_id}",
	"OrderEntry.CancelAll":         "DELETE /v1/accounts/{account}/orders",
	"OrderEntry.LiveOrders":        "GET /v1/accounts/{account}/orders",
	"OrderEntry.OrderStatus":       "GET /v1/accounts/{account}/orders/{client_order_id}",
	"Countdowns.CancelAfter":       "POST /v1/accounts/{account}/countdown",
	"Operations.Bust":              "POST /v1/busts",
	"Operations.AdjustCash":        "POST /v1/accounts/{account}/adjustments",
	"Operations.PreviewSettlement": "POST /v1/settlement-previews",
	"MarketData.Instruments":       "GET /v1/instruments",
	"MarketData.Book":              "GET /v1/instruments/{instrument}/book",
	"MarketData.Books":             "GET /v1/instruments/{instrument}/book/updates",
	"MarketData.Executions":        "GET /v1/executions",
	"Accounts.OpenAccount":         "POST /v1/accounts",
	"Accounts.Deposit":             "POST /v1/accounts/{account}/deposits",
	"Accounts.Withdraw":            "POST /v1/accounts/{account}/withdrawals",
	"Accounts.Account":             "GET /v1/accounts/{account}",
	"Accounts.CloseOuts":           "GET /v1/close-outs",
	"Participants.SetTrading":      "POST /v1/participants/trading",
	"Participants.SetLimits":       "POST /v1/participants/{participant}/limits",
	"Participants.Restrictions":    "GET /v1/participants",
	"Control.Halt":                 "POST /v1/instruments/{instrument}/halt",
	"Control.Settle":               "POST /v1/settlements",
	"Control.State":                "GET /v1/state",
	"Control.Role":                 "GET /v1/role",
	"Feed.Follow":                  "GET /v1/feed",
	"Lookups.Fills":                "GET /v1/fills",
	"Lookups.Trades":               "GET /v1/trades",
	"Lookups.OrderEvents":          "GET /v1/order-events",
	"Lookups.Transfers":            "GET /v1/transfers",
	"Lookups.OrderStates":          "GET /v1/order-states",
	"Lookups.Holdings":             "GET /v1/holdings",
	"Lookups.Depth":                "GET /v1/depth",
	"Lookups.Present":              "GET /v1/present",
	"Sidecar.Publish":              "POST /v1/publish",
	"Sidecar.List":                 "POST /v1/list",
	"Sidecar.GetStatus":            "GET /v1/status",
}

// Annotate gives the methods of a file their routes, as google.api.http options.
func Annotate(file *descriptorpb.FileDescriptorProto) {
	for _, service := range file.Service {
		for _, method := range service.Method {
			if route, has := routes[service.GetName()+"."+method.GetName()]; has {
				method.Options = new(descriptorpb.MethodOptions)
				proto.SetExtension(method.Options, annotations.E_Http, ruleOf(route))
			}
		}
	}
}

func ruleOf(route string) *annotations.HttpRule {
	switch verb, path, _ := strings.Cut(route, " "); verb {
	case http.MethodPost:
		return &annotations.HttpRule{Pattern: &annotations.HttpRule_Post{Post: path}, Body: "*"}
	case http.MethodPatch:
		return &annotations.HttpRule{Pattern: &annotations.HttpRule_Patch{Patch: path}, Body: "*"}
	case http.MethodDelete:
		return &annotations.HttpRule{Pattern: &annotations.HttpRule_Delete{Delete: path}}
	default:
		return &annotations.HttpRule{Pattern: &annotations.HttpRule_Get{Get: path}}
	}
}

// Services returns annotated copies of a linked file's services, which still refer to its messages. vanguard.WithRules
// would not do: it matches names by prefix, and would give the route of Cancel to CancelAll too.
func Services(linked protoreflect.FileDescriptor) (protoreflect.ServiceDescriptors, error) {
	whole := protodesc.ToFileDescriptorProto(linked)
	Annotate(whole)
	file, err := protodesc.NewFile(&descriptorpb.FileDescriptorProto{
		Name: new("rest/" + linked.Path()), Syntax: whole.Syntax, Package: whole.Package, Dependency: []string{linked.Path()}, Service: whole.Service,
	}, protoregistry.GlobalFiles)
	if err != nil {
		return nil, err
	}
	return file.Services(), nil
}
