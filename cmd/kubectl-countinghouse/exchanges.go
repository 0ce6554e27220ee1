package main

import (
	"context"
	"net"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	corev1 "k8s.io/api/core/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/cmd/countinghouse/roles"
	"github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/identity/connlimit"
	"github.com/countinghouse/countinghouse/internal/cli/output"
)

// exchangePort is where the chart's exchanges listen.
const exchangePort = 7070

// exchangeLabels are the labels that the chart puts on exchange pods.
var exchangeLabels = kube.MatchingLabels{"app.kubernetes.io/name": "countinghouse", "app.kubernetes.io/component": "exchange"}

// exchangeReport is what status shows of an exchange.
type exchangeReport struct {
	Pod   string                   `json:"pod"`
	Node  string                   `json:"node,omitempty"`
	Error string                   `json:"error,omitempty"`
	Role  *exchangepb.RoleResponse `json:"role,omitempty"`
	// UnsafeToStop is why the operator holds up evictions and rollouts.
	UnsafeToStop string `json:"unsafe_to_stop,omitempty"`
}

// exchanges asks the exchanges of the namespace for their roles. An exchange that mounts no cluster's shard map
// counts as part of the first shard's cluster.
func (s *session) exchanges(ctx context.Context, shards []v1.InstrumentShard) ([]exchangeReport, error) {
	var pods corev1.PodList
	if err := s.kube.List(ctx, &pods, kube.InNamespace(s.namespace), exchangeLabels); err != nil {
		return nil, apiError(err)
	}
	slices.SortFunc(pods.Items, func(a, b corev1.Pod) int { return strings.Compare(a.Name, b.Name) })
	all := make([]exchangeReport, len(pods.Items))
	for i := range pods.Items {
		pod := &pods.Items[i]
		all[i] = exchangeReport{Pod: pod.Name, Node: pod.Spec.NodeName, UnsafeToStop: pod.Annotations[resource.UnsafeToStop]}
		if !isRunning(pod) {
			all[i].Error = "its pod does not run"
			continue
		}
		own := slices.IndexFunc(shards, func(shard v1.InstrumentShard) bool { return mountsMap(pod, shard.Spec.Cluster) })
		role, err := s.role(ctx, &shards[max(own, 0)], pod.Name)
		if err != nil {
			all[i].Error = reason(err)
		}
		all[i].Role = role
	}
	return all, nil
}

func mountsMap(pod *corev1.Pod, cluster string) bool {
	return slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool {
		return v.ConfigMap != nil && v.ConfigMap.Name == resource.ShardMap(cluster)
	})
}

func (s *session) role(ctx context.Context, shard *v1.InstrumentShard, pod string) (*exchangepb.RoleResponse, error) {
	certificate, err := s.certificate(ctx, shard)
	if err != nil {
		return nil, err
	}
	conn, err := s.dialExchange(pod, certificate)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	return exchangepb.NewControlClient(conn).Role(ctx, &exchangepb.RoleRequest{})
}

// dialExchange connects to an exchange's pod. certificate is nil without TLS.
func (s *session) dialExchange(pod string, certificate *identity.Source) (*grpc.ClientConn, error) {
	transport := insecure.NewCredentials()
	if certificate != nil {
		transport = certificate.Client(identity.Identity{Cluster: certificate.Self().Cluster, Role: identity.Exchange})
	}
	return grpc.NewClient("passthrough:///"+pod, grpc.WithTransportCredentials(transport), connlimit.Reserved(),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
			return s.reach(ctx, s.namespace, pod, exchangePort)
		}))
}

func printExchanges(p *output.Printer, all []exchangeReport) {
	rows := make([][]string, len(all))
	for i, x := range all {
		rows[i] = append([]string{x.Pod, orDash(x.Node)}, roles.Row(p, x.Role)...)
	}
	p.Table(append([]string{"exchange", "node"}, roles.Header...), rows)
	for i, x := range all {
		if x.UnsafeToStop != "" {
			printWrapped(p, x.Pod, "holds up drains and rollouts: "+x.UnsafeToStop)
		}
		if x.Node != "" && slices.ContainsFunc(all[:i], func(y exchangeReport) bool { return y.Node == x.Node && y.pair() == x.pair() }) {
			printWrapped(p, x.Pod, "shares its node with its partner, so both would fail together")
		}
		if x.Error != "" {
			printWrapped(p, x.Pod, "does not answer: "+x.Error)
		} else if why := x.Role.GetRefusal(); why != "" {
			printWrapped(p, x.Pod, why)
		} else if !slices.ContainsFunc(all, func(y exchangeReport) bool { return y.Role.GetActive() && y.pair() == x.pair() }) {
			printWrapped(p, x.Pod, "has no active partner; if that lasts, its log says why")
		}
	}
}

// pair returns the pod's name without its ordinal.
func (x exchangeReport) pair() string { return strings.TrimRight(x.Pod, "0123456789") }
