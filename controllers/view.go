package controllers

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/source"
	"sigs.k8s.io/yaml"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/controllers/retry"
	"github.com/countinghouse/countinghouse/controllers/survey"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

// A view is an SQL server and a feed that read several clusters. Their Services ask the operator for two things:
//
//   - Certificates, as if the view were a cluster without shards. Its own authority keeps the readers of one
//     cluster out of the others.
//   - One secret with each cluster's shard map and reader's certificate. A running pod cannot mount another volume,
//     but it sees new keys in a secret. The secret also has the list of clusters as the roster completes it. The pods
//     mount it over the chart's list.
const (
	// annotationClusters on those Services lists the view's live clusters. No watch reports the ConfigMap, but one reports this.
	annotationClusters = "countinghouse.io/clusters"

	// viewRecheck is how often a view is reconciled without an event. No watch reports a provided certificate.
	viewRecheck = 30 * time.Second
	// plainMapBytesMax is the size above which a shard map is compressed. All clusters share the secret's 1 MiB.
	plainMapBytesMax = 8 << 10
)

// viewRoles are the roles for which a view has a secret. The SQL server presents the exporter's certificate.
var viewRoles = []identity.Role{identity.Reader, identity.Exporter}

func (r *Reconciler) setupViews(m ctrl.Manager) error {
	ofNamespace := handler.EnqueueRequestsFromMapFunc(r.viewsBeside)
	b := ctrl.NewControllerManagedBy(m).Named("view").
		Watches(&corev1.Service{}, handler.EnqueueRequestsFromMapFunc(viewOf)).
		Watches(&corev1.Secret{}, ofNamespace).
		WithOptions(controller.Options{RateLimiter: retry.Delays()})
	if r.MapChanges != nil {
		b = b.WatchesRawSource(source.Channel(r.MapChanges, ofNamespace))
	}
	return b.Complete(viewReconciler{r})
}

func viewOf(_ context.Context, service client.Object) []ctrl.Request {
	name := service.GetLabels()[survey.LabelView]
	if name == "" {
		return nil
	}
	return []ctrl.Request{{NamespacedName: client.ObjectKey{Namespace: service.GetNamespace(), Name: name}}}
}

// viewsBeside returns the views in an object's namespace.
func (r *Reconciler) viewsBeside(ctx context.Context, o client.Object) (out []ctrl.Request) {
	var services corev1.ServiceList
	if err := r.List(ctx, &services, client.InNamespace(o.GetNamespace()), client.HasLabels{survey.LabelView}); err != nil {
		return nil // they are reconciled within viewRecheck anyway
	}
	for i := range services.Items {
		out = append(out, viewOf(ctx, &services.Items[i])...)
	}
	return out
}

// viewReconciler keeps the secrets of views. A request names the view.
type viewReconciler struct{ *Reconciler }

func (r viewReconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	var services corev1.ServiceList
	if err := r.List(ctx, &services, client.InNamespace(req.Namespace), client.MatchingLabels{survey.LabelView: req.Name}); err != nil {
		return ctrl.Result{}, err
	}
	services.Items = slices.DeleteFunc(services.Items, func(s corev1.Service) bool { return !metav1.HasAnnotation(s.ObjectMeta, annotationClusters) })
	if len(services.Items) == 0 {
		return ctrl.Result{}, r.leaveNamespace(ctx, req.Namespace)
	}
	works, err := r.worksIn(ctx, req.Namespace)
	if err != nil || !works {
		return ctrl.Result{RequeueAfter: requeueLater}, err
	}
	service := slices.MinFunc(services.Items, func(a, b corev1.Service) int { return strings.Compare(a.Name, b.Name) })
	p := &pass{r: r.Reconciler, view: &service, shard: &v1.InstrumentShard{
		ObjectMeta: metav1.ObjectMeta{Namespace: req.Namespace, Name: req.Name, Annotations: service.Annotations},
		Spec:       v1.InstrumentShardSpec{Cluster: req.Name},
	}}
	err = p.keepView(ctx)
	if p.stalled != "" {
		err = errors.Join(err, errors.New(p.stalled))
	}
	if err != nil {
		p.event(corev1.EventTypeWarning, "ViewOutdated", "%v", err)
		return ctrl.Result{}, fmt.Errorf("view %s: %w", req.NamespacedName, err)
	}
	return ctrl.Result{RequeueAfter: viewRecheck}, nil
}

func (p *pass) keepView(ctx context.Context) error {
	var shards v1.InstrumentShardList
	if err := p.r.List(ctx, &shards, client.InNamespace(p.shard.Namespace), client.UnsafeDisableDeepCopy); err != nil {
		return err
	}
	name := p.shard.Spec.Cluster
	if slices.ContainsFunc(shards.Items, func(s v1.InstrumentShard) bool { return s.Spec.Cluster == name }) {
		return fmt.Errorf("cluster %s has the view's name, so its readers could read all clusters: rename the release", name)
	}
	return errors.Join(p.certificates(ctx), p.gatherClusters(ctx))
}

// viewFiles returns the list of the view's clusters and their files, by name.
func (p *pass) viewFiles(ctx context.Context) (map[string][]byte, error) {
	seen, err := survey.Take(ctx, p.r.Client, p.r.Uncached, p.shard.Namespace)
	if err != nil {
		return nil, err
	}
	if !seen.Now.Views[p.shard.Name].Runs {
		return nil, fmt.Errorf("ConfigMap %s is missing, or lists no cluster: apply the release again", p.shard.Name)
	}
	all := make(map[string][]byte)
	list := seen.Roster.List(p.shard.Name, seen.Now)
	var begun []clusters.Cluster
	for _, entry := range list {
		var files map[string][]byte
		if !entry.HasEnded() {
			files, err = p.filesOf(ctx, entry.Name)
		}
		if err != nil {
			return nil, err
		}
		for name, content := range files {
			all[entry.Name+"."+name] = content
		}
		// No writer can start without a shard map. Readers would fail on such a cluster, so they do not learn of it yet.
		if entry.HasEnded() || files != nil || seen.Roster.IsMissed(entry.Name, seen.Now) {
			begun = append(begun, entry)
		}
	}
	if len(begun) > 0 { // readers refuse an empty list
		list = begun
	}
	all[survey.KeyClusters], err = yaml.Marshal(survey.ClustersFile{Clusters: list})
	return all, err
}

// gatherClusters writes the secret with the files of the view's clusters.
func (p *pass) gatherClusters(ctx context.Context) error {
	files, err := p.viewFiles(ctx)
	if err != nil {
		return err
	}
	want := resource.CertificateObject(p.shard, p.shard.Name+"-clusters")
	want.Type, want.Data = corev1.SecretTypeOpaque, files
	have, err := p.secret(ctx, want.Name)
	switch {
	case err != nil:
		return err
	case have == nil:
		have, err = p.unlessOthers(ctx, want, p.r.Create(ctx, want))
	case p.foreign(have):
		return nil
	case !maps.EqualFunc(have.Data, want.Data, bytes.Equal):
		have.Data = want.Data
		have, err = p.unlessOthers(ctx, have, p.r.Update(ctx, have))
	}
	if have == nil {
		return err
	}
	return p.touchView(ctx, have.ResourceVersion)
}

// filesOf returns a cluster's shard map and reader's certificate, by file name. A cluster that is not formed yet has none.
func (p *pass) filesOf(ctx context.Context, cluster string) (map[string][]byte, error) {
	var shardMap corev1.ConfigMap
	if err := p.r.Uncached.Get(ctx, client.ObjectKey{Namespace: p.shard.Namespace, Name: resource.ShardMap(cluster)}, &shardMap); err != nil {
		return nil, client.IgnoreNotFound(err)
	}
	files := map[string][]byte{resource.ShardMapKey: mapFile(&shardMap)}
	var shards v1.InstrumentShardList
	if err := p.r.List(ctx, &shards, client.InNamespace(p.shard.Namespace), client.UnsafeDisableDeepCopy); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(shards.Items, func(s v1.InstrumentShard) bool { return s.Spec.Cluster == cluster && s.Spec.TLS.Mode == v1.TLSOff }) {
		return files, nil // a secret may be left from an earlier cluster of this name
	}
	var reader corev1.Secret
	key := client.ObjectKey{Namespace: p.shard.Namespace, Name: resource.RoleSecret(cluster, string(identity.Reader))}
	err := p.r.Get(ctx, key, &reader)
	if apierrors.IsNotFound(err) {
		err = p.r.Uncached.Get(ctx, key, &reader) // the cache lacks a provided certificate
	}
	if client.IgnoreNotFound(err) != nil {
		return nil, err
	}
	maps.Copy(files, reader.Data)
	return files, nil
}

func mapFile(m *corev1.ConfigMap) []byte {
	text, isPlain := m.Data[resource.ShardMapKey]
	if !isPlain {
		return m.BinaryData[resource.ShardMapKey]
	}
	if len(text) <= plainMapBytesMax {
		return []byte(text)
	}
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, _ = w.Write([]byte(text)) // a Buffer cannot fail
	_ = w.Close()
	return packed.Bytes()
}

// touchView notes the secret's version on the view's pods. Their kubelets then refresh it at once, not after a minute or more.
func (p *pass) touchView(ctx context.Context, version string) (failed error) {
	var pods corev1.PodList
	if err := p.r.Uncached.List(ctx, &pods, client.InNamespace(p.shard.Namespace), client.MatchingLabels{survey.LabelView: p.shard.Name}); err != nil {
		return err
	}
	for i := range pods.Items {
		pod := &pods.Items[i]
		if pod.Annotations[resource.AnnotationShardMap] == version {
			continue
		}
		before := pod.DeepCopy()
		metav1.SetMetaDataAnnotation(&pod.ObjectMeta, resource.AnnotationShardMap, version)
		failed = errors.Join(failed, client.IgnoreNotFound(p.r.Patch(ctx, pod, client.MergeFrom(before))))
	}
	return failed
}
