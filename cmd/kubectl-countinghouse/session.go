package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/tools/clientcmd"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/internal/cli/program"
)

// reach opens a connection to a port of a pod.
type reach func(ctx context.Context, namespace, pod string, port int) (net.Conn, error)

// session is a command's access to the API server and to the members.
type session struct {
	kube      kube.Client
	namespace string
	reach     reach
	logs      logs
	timeout   time.Duration
	poll      time.Duration // polling interval while waiting for a shard
	now       func() time.Time
}

const pollDefault = time.Second

// connect creates a session from the kubeconfig.
func connect(s *settings) (*session, error) {
	config := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(s.rules, &s.overrides)
	namespace, _, err := config.Namespace()
	if err != nil {
		return nil, program.Exit(program.ExitUsage, err)
	}
	rest, err := config.ClientConfig()
	if err != nil {
		return nil, program.Exit(program.ExitUsage, err)
	}
	scheme, err := newScheme()
	if err != nil {
		return nil, err
	}
	k, err := kube.New(rest, kube.Options{Scheme: scheme, FieldOwner: v1.PluginFieldManager})
	if err != nil {
		return nil, apiError(err)
	}
	forward, err := forwarder(rest)
	if err != nil {
		return nil, err
	}
	read, err := logReader(rest)
	if err != nil {
		return nil, err
	}
	return &session{kube: k, namespace: namespace, reach: forward, logs: read, timeout: s.timeout, poll: pollDefault, now: time.Now}, nil
}

func newScheme() (*runtime.Scheme, error) {
	scheme := runtime.NewScheme()
	return scheme, errors.Join(clientgoscheme.AddToScheme(scheme), v1.AddToScheme(scheme))
}

// apiError adds an exit code to an error of the API server, depending on whether the server rejected the request or
// could not be reached.
func apiError(err error) error {
	switch {
	case err == nil:
		return nil
	case apierrors.IsForbidden(err), apierrors.IsUnauthorized(err):
		return program.Exit(program.ExitFailed, err)
	case apierrors.IsNotFound(err) && strings.Contains(err.Error(), "the server could not find the requested resource"):
		return program.Exit(program.ExitFailed, fmt.Errorf("the cluster has no InstrumentShards: install the CRD (%w)", err))
	case apierrors.IsNotFound(err), apierrors.IsInvalid(err), apierrors.IsBadRequest(err):
		return program.Exit(program.ExitUsage, err)
	}
	return program.Exit(program.ExitUnavailable, err)
}

// shards returns the shards of the namespace by name, or the one that is named.
func (s *session) shards(ctx context.Context, name string) ([]v1.InstrumentShard, error) {
	var list v1.InstrumentShardList
	if err := s.kube.List(ctx, &list, kube.InNamespace(s.namespace)); err != nil {
		return nil, apiError(err)
	}
	slices.SortFunc(list.Items, func(a, b v1.InstrumentShard) int { return strings.Compare(a.Name, b.Name) })
	if name == "" {
		return list.Items, nil
	}
	var names []string
	for i := range list.Items {
		if list.Items[i].Name == name {
			return list.Items[i : i+1], nil
		}
		names = append(names, list.Items[i].Name)
	}
	there := "it has none"
	if len(names) > 0 {
		there = "it has " + strings.Join(names, ", ")
	}
	return nil, program.Exit(program.ExitUsage, fmt.Errorf("no shard %q in namespace %s: %s; name another, or give --namespace", name, s.namespace, there))
}

// shard returns one shard.
func (s *session) shard(ctx context.Context, name string) (*v1.InstrumentShard, error) {
	found, err := s.shards(ctx, name)
	if err != nil {
		return nil, err
	}
	return &found[0], nil
}

// since formats the time since t, such as "5m".
func (s *session) since(t metav1.Time) string {
	if t.IsZero() {
		return "-"
	}
	switch d := s.now().Sub(t.Time); {
	case d < time.Minute:
		return fmt.Sprintf("%ds", int(d.Seconds()))
	case d < time.Hour:
		return fmt.Sprintf("%dm", int(d.Minutes()))
	case d < 48*time.Hour:
		return fmt.Sprintf("%dh", int(d.Hours()))
	default:
		return fmt.Sprintf("%dd", int(d.Hours()/24))
	}
}

func isRunning(pod *corev1.Pod) bool {
	return pod != nil && pod.Status.Phase == corev1.PodRunning && pod.DeletionTimestamp.IsZero()
}
