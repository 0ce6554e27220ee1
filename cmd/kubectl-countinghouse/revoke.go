package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/rand"
	"k8s.io/client-go/util/retry"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/identity/revocation"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

// annotationRevoked changes on a pod so that its kubelet refreshes its secrets now, not after a minute or more.
const annotationRevoked = "countinghouse.io/revocation"

func newRevoke(s *settings) *cobra.Command {
	var file string
	r := revoker{list: revocation.List{}}
	cmd := &cobra.Command{
		Use:   "revoke SECRET | --file CERTIFICATE",
		Short: "Revoke one certificate, also on its open connections",
		Long: "Revoke the certificate in a secret, with the earlier ones that the operator has issued there, or the one in a file.\n" +
			"Every certificate secret of its cluster in the namespace gets it in " + revocation.File + ", and their pods reload that at once.\n" +
			"The operator replaces a revoked certificate of its own. You need the rights to list and update secrets and to patch pods.",
		Example: "  kubectl countinghouse revoke countinghouse-trader-acme-tls\n  kubectl countinghouse revoke --file leaked.crt",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if (file == "") == (len(args) == 0) {
				return program.Exit(program.ExitUsage, errors.New("name either a secret, or a certificate with --file"))
			}
			if r.session, err = s.connect(s); err != nil {
				return err
			}
			if err := r.read(cmd.Context(), file, args); err != nil {
				return err
			}
			return r.run(cmd.Context(), s.printer(cmd))
		},
	}
	cmd.Flags().StringVar(&file, "file", "", "`path` of the certificate, in PEM")
	cmd.Flags().DurationVar(&r.wait, "wait", time.Minute, "how long to wait for the operator to replace the certificate")
	return cmd
}

// revoker writes to the secrets itself, so it also works for provided certificates, and while the operator is down.
type revoker struct {
	*session
	wait    time.Duration
	cluster string
	list    revocation.List
	secrets []string // those of the cluster
}

// holderOf returns the key and identity of the certificate in a secret. They are zero if it has none of a role.
func holderOf(s *corev1.Secret) (key revocation.Key, id identity.Identity) {
	if c, err := revocation.Leaf(s.Data[identity.CertFile]); err == nil {
		if id, err = identity.Of(c); err == nil {
			key = revocation.KeyOf(c)
		}
	}
	return key, id
}

func (r *revoker) secret(ctx context.Context, name string) (*corev1.Secret, error) {
	s := new(corev1.Secret)
	return s, r.kube.Get(ctx, kube.ObjectKey{Namespace: r.namespace, Name: name}, s)
}

// read finds out what to revoke: the certificate in a file, or those of the secret in args.
func (r *revoker) read(ctx context.Context, file string, args []string) (err error) {
	var text []byte
	name := file
	if file == "" {
		s, err := r.secret(ctx, args[0])
		if err != nil {
			return apiError(err)
		}
		name, text = "secret "+s.Name, s.Data[identity.CertFile]
		_ = r.list.Read([]byte(s.Annotations[revocation.AnnotationEarlier])) // a bad line names no certificate
	} else if text, err = os.ReadFile(file); err != nil {
		return program.Exit(program.ExitUsage, err)
	}
	var id identity.Identity
	c, err := revocation.Leaf(text)
	if err == nil {
		id, err = identity.Of(c)
	}
	if err != nil {
		return program.Exit(program.ExitUsage, fmt.Errorf("%s is not the certificate of a role: %w", name, err))
	}
	r.cluster = id.Cluster
	r.list.Add(c)
	return nil
}

// run goes on after a failure, so that one bad secret does not leave the other servers open.
func (r *revoker) run(ctx context.Context, p *output.Printer) (failed error) {
	shards, err := r.shards(ctx, "")
	if err != nil {
		return err
	}
	var all corev1.SecretList
	if err := r.kube.List(ctx, &all, kube.InNamespace(r.namespace)); err != nil {
		return apiError(err)
	}
	isView := !slices.ContainsFunc(shards, func(s v1.InstrumentShard) bool { return s.Spec.Cluster == r.cluster })
	var renewed []string
	for i := range all.Items {
		name := all.Items[i].Name
		key, id := holderOf(&all.Items[i])
		if id.Cluster != r.cluster {
			continue
		}
		r.secrets = append(r.secrets, name)
		if err := retry.RetryOnConflict(retry.DefaultRetry, func() error { return r.extend(ctx, name) }); err != nil {
			failed = errors.Join(failed, fmt.Errorf("not revoked for the pods of secret %s: %w", name, err))
		}
		switch {
		case !r.list.Has(key):
		case isView && all.Items[i].Labels[resource.LabelComponent] == resource.ComponentCertificates:
			renewed = append(renewed, name)
		case slices.ContainsFunc(shards, func(s v1.InstrumentShard) bool { return issues(&s, name, id) }):
			renewed = append(renewed, name)
		default:
			p.Note("secret %s holds the revoked certificate: give it one with a new key, or delete it", name)
		}
	}
	if len(r.secrets) == 0 {
		return program.Exit(program.ExitUsage, fmt.Errorf("namespace %s has no certificate of cluster %s: give --namespace", r.namespace, r.cluster))
	}
	_ = r.touchPods(ctx) // the second call reports a failure
	if err := errors.Join(failed, r.awaitRenewal(ctx, renewed), r.touchPods(ctx)); err != nil {
		return err
	}
	if p.Format == output.JSON {
		return p.JSON(map[string]any{"revoked": r.list.Lines(), "secrets": r.secrets})
	}
	for _, line := range r.list.Lines() {
		p.Line("revoked in %d secrets: %s", len(r.secrets), line)
	}
	for _, name := range renewed {
		p.Line("secret %s has a new certificate", name)
	}
	return nil
}

// issues reports whether the operator keeps a secret for a shard.
func issues(s *v1.InstrumentShard, secret string, id identity.Identity) bool {
	switch tls := &s.Spec.TLS; {
	case s.Spec.Cluster != id.Cluster || tls.Mode == v1.TLSOff || tls.Mode == v1.TLSProvided:
		return false
	case id.Participant != "":
		return secret == resource.ParticipantSecret(id.Cluster, id.Participant) && slices.Contains(tls.Participants, id.Participant)
	}
	return secret == resource.NodeSecret(s) || secret == resource.RoleSecret(id.Cluster, string(id.Role))
}

func (r *revoker) extend(ctx context.Context, name string) error {
	s, err := r.secret(ctx, name)
	if err != nil || s.Data == nil {
		return kube.IgnoreNotFound(err)
	}
	if s.Data[revocation.File], err = r.list.Extend(s.Data[revocation.File]); err != nil {
		return err
	}
	return r.kube.Update(ctx, s)
}

// awaitRenewal waits until no secret among names holds a revoked certificate. It pauses at least once, so that the
// kubelets' caches have the last write when the pods are touched next.
func (r *revoker) awaitRenewal(ctx context.Context, names []string) error {
	for end := time.Now().Add(r.wait); len(names) > 0; {
		s, err := r.secret(ctx, names[0])
		if err != nil {
			return apiError(err)
		}
		if key, _ := holderOf(s); !r.list.Has(key) {
			names = names[1:]
		} else if time.Now().After(end) || !sleep.For(ctx, r.poll) {
			return fmt.Errorf("the certificate is revoked, but secret %s has no new one yet: check that the operator runs", s.Name)
		}
	}
	sleep.For(ctx, r.poll)
	return ctx.Err()
}

// touchPods has the pods that mount the cluster's secrets reload them. That also wakes the operator.
func (r *revoker) touchPods(ctx context.Context) (failed error) {
	var pods corev1.PodList
	if err := r.kube.List(ctx, &pods, kube.InNamespace(r.namespace)); err != nil {
		return apiError(err)
	}
	for i := range pods.Items {
		pod := &pods.Items[i]
		if !slices.ContainsFunc(pod.Spec.Volumes, r.mounts) {
			continue
		}
		before := pod.DeepCopy()
		metav1.SetMetaDataAnnotation(&pod.ObjectMeta, annotationRevoked, rand.String(8))
		if err := kube.IgnoreNotFound(r.kube.Patch(ctx, pod, kube.MergeFrom(before))); err != nil {
			failed = errors.Join(failed, fmt.Errorf("pod %s may accept the certificate for a few more minutes: %w", pod.Name, err))
		}
	}
	return failed
}

func (r *revoker) mounts(v corev1.Volume) bool {
	if v.Projected != nil {
		return slices.ContainsFunc(v.Projected.Sources, func(p corev1.VolumeProjection) bool {
			return p.Secret != nil && slices.Contains(r.secrets, p.Secret.Name)
		})
	}
	return v.Secret != nil && slices.Contains(r.secrets, v.Secret.SecretName)
}
