package shardmap

import (
	"context"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/resource"
	storage "github.com/countinghouse/countinghouse/storagenode/client"
)

func shard(name string, instruments []string, roles ...v1.MemberRole) *v1.InstrumentShard {
	s := &v1.InstrumentShard{ObjectMeta: metav1.ObjectMeta{Namespace: "trading", Name: name}}
	s.Spec.Cluster = "demo"
	s.Status.Instruments, s.Status.Bootstrapped = instruments, true
	for i, role := range roles {
		s.Status.Members = append(s.Status.Members, v1.MemberStatus{ID: resource.MemberName(name, int32(i)), Role: role})
	}
	return s
}

func changed(s *v1.InstrumentShard, how func(*v1.InstrumentShard)) v1.InstrumentShard {
	how(s)
	return *s
}

// The map lists the voters of all formed shards, in a stable order.
func TestOf(t *testing.T) {
	one := []string{"IF2501"}
	m := Of("demo", []v1.InstrumentShard{
		*shard("s3", []string{"IC2501"}, v1.RoleLost, v1.RoleJoining),
		*shard("s1", []string{"b", "a"}, v1.RoleFollower, v1.RoleLeader, v1.RoleLearner, v1.RoleLost, v1.RoleLeaving),
		changed(shard("foreign", one, v1.RoleLeader), func(s *v1.InstrumentShard) { s.Spec.Cluster = "other" }),
		changed(shard("forming", one, v1.RoleJoining), func(s *v1.InstrumentShard) { s.Status.Bootstrapped = false }),
		*shard("idle", nil, v1.RoleLeader),
	})
	text, err := m.YAML()
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, s := range m.Shards {
		names := make([]string, len(s.Members))
		for i := range s.Members {
			names[i] = s.Members[i].Address
		}
		got = append(got, s.Name+" "+strings.Join(s.Instruments, "+")+" "+strings.Join(names, " "))
	}
	want := "s1 a+b s1-0.s1-peers.trading.svc:7100 s1-1.s1-peers.trading.svc:7100\ns3 IC2501 s3-0.s3-peers.trading.svc:7100 s3-1.s3-peers.trading.svc:7100"
	if strings.Join(got, "\n") != want {
		t.Errorf("got %s", text)
	}
}

type fixture struct {
	t *testing.T
	client.Client
}

func newFixture(t *testing.T, objects ...client.Object) fixture {
	scheme := runtime.NewScheme()
	if err := v1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	if err := corev1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	return fixture{t, fake.NewClientBuilder().WithScheme(scheme).WithObjects(objects...).Build()}
}

var demo = ctrl.Request{NamespacedName: types.NamespacedName{Namespace: "trading", Name: "demo"}}

func (f fixture) reconcile() error {
	r := &Reconciler{Client: f, Uncached: f}
	_, err := r.Reconcile(f.t.Context(), demo)
	return err
}

// published reconciles, and returns the members of s1 in the ConfigMap, nil without one.
func (f fixture) published() (members []storage.Member, version string) {
	f.t.Helper()
	if err := f.reconcile(); err != nil {
		f.t.Fatal(err)
	}
	var c corev1.ConfigMap
	err := f.Get(f.t.Context(), types.NamespacedName{Namespace: "trading", Name: "demo-shards"}, &c)
	if apierrors.IsNotFound(err) {
		return nil, ""
	}
	if err != nil {
		f.t.Fatal(err)
	}
	m, err := storage.ParseMap([]byte(c.Data["shards.yaml"]))
	if err != nil {
		f.t.Fatalf("%v in %s", err, c.Data)
	}
	return m.Shard("s1").Members, c.ResourceVersion
}

func reader(name, configMap string) *corev1.Pod {
	p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "trading", Name: name, Labels: map[string]string{resource.LabelAccess: resource.AccessAllowed}}}
	p.Spec.Volumes = []corev1.Volume{{VolumeSource: corev1.VolumeSource{ConfigMap: &corev1.ConfigMapVolumeSource{LocalObjectReference: corev1.LocalObjectReference{Name: configMap}}}}}
	return p
}

// The ConfigMap is created with the first formed shard, follows membership changes, and is deleted with the last shard. Only the
// pods that mount it are notified of changes.
func TestReconcile(t *testing.T) {
	s := shard("s1", []string{"IF2501"}, v1.RoleLeader)
	s.Status.Bootstrapped = false
	f := newFixture(t, s, reader("exchange", "demo-shards"), reader("other", "other-shards"))
	if got, _ := f.published(); got != nil {
		t.Errorf("published %v before the shard is formed", got)
	}
	update := func(how func(*v1.InstrumentShard)) {
		t.Helper()
		how(s)
		if err := f.Update(t.Context(), s); err != nil {
			t.Fatal(err)
		}
	}
	update(func(s *v1.InstrumentShard) { s.Status.Bootstrapped = true })
	got, first := f.published()
	if len(got) != 1 {
		t.Fatalf("published %v", got)
	}
	if _, again := f.published(); again != first {
		t.Error("the ConfigMap is written without a change")
	}
	update(func(s *v1.InstrumentShard) {
		s.Status.Members = append(s.Status.Members, v1.MemberStatus{ID: "s1-1", Role: v1.RoleFollower})
	})
	got, second := f.published()
	if len(got) != 2 {
		t.Errorf("published %v", got)
	}
	for name, want := range map[string]string{"exchange": second, "other": ""} {
		var p corev1.Pod
		if err := f.Get(t.Context(), types.NamespacedName{Namespace: "trading", Name: name}, &p); err != nil || p.Annotations[resource.AnnotationShardMap] != want {
			t.Errorf("pod %s has the annotations %v, %v", name, p.Annotations, err)
		}
	}
	if err := f.Delete(t.Context(), s); err != nil {
		t.Fatal(err)
	}
	if got, _ := f.published(); got != nil {
		t.Errorf("published %v after the last shard", got)
	}
}

// A ConfigMap of that name that somebody else made is left alone.
func TestForeignConfigMap(t *testing.T) {
	f := newFixture(t, shard("s1", []string{"IF2501"}, v1.RoleLeader), &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Namespace: "trading", Name: "demo-shards"}, Data: map[string]string{"mine": "yes"},
	})
	r := &Reconciler{Client: f, Uncached: f}
	if _, err := r.Reconcile(t.Context(), demo); err == nil || !strings.Contains(r.Obstacle("trading", "demo"), "demo-shards already exists") {
		t.Errorf("got %v and the obstacle %q", err, r.Obstacle("trading", "demo"))
	}
	var c corev1.ConfigMap
	if err := f.Get(t.Context(), types.NamespacedName{Namespace: "trading", Name: "demo-shards"}, &c); err != nil || c.Data["mine"] != "yes" {
		t.Errorf("it has become %v, %v", c.Data, err)
	}
}

func TestARefusedMapIsReported(t *testing.T) {
	f, recorder := newFixture(t, shard("s1", []string{"IF2501"}, v1.RoleLeader)), events.NewFakeRecorder(1)
	full := interceptor.NewClient(f.Client.(client.WithWatch), interceptor.Funcs{
		Create: func(context.Context, client.WithWatch, client.Object, ...client.CreateOption) error {
			return apierrors.NewBadRequest("exceeded quota")
		},
	})
	r := &Reconciler{Client: full, Uncached: f, Events: recorder}
	_, err := r.Reconcile(t.Context(), demo)
	if err == nil || len(recorder.Events) != 1 || !strings.Contains(<-recorder.Events, "demo-shards: exceeded quota") {
		t.Errorf("no event names the ConfigMap and the reason; error: %v", err)
	}
	if own, other := r.Obstacle("trading", "demo"), r.Obstacle("testing", "demo"); !strings.Contains(own, "exceeded quota") || other != "" {
		t.Errorf("obstacles: %q, and in another namespace %q", own, other)
	}
	r.Client = f
	if _, err := r.Reconcile(t.Context(), demo); err != nil || r.Obstacle("trading", "demo") != "" {
		t.Errorf("without the quota: %v, and the obstacle %q", err, r.Obstacle("trading", "demo"))
	}
}

// A pod that cannot be notified gets the map a little later. That is no obstacle, and does not delay the other pods.
func TestARefusedNotificationIsNoObstacle(t *testing.T) {
	f := newFixture(t, shard("s1", []string{"IF2501"}, v1.RoleLeader), reader("a", "demo-shards"), reader("b", "demo-shards"))
	guarded := interceptor.NewClient(f.Client.(client.WithWatch), interceptor.Funcs{
		Patch: func(ctx context.Context, c client.WithWatch, o client.Object, p client.Patch, options ...client.PatchOption) error {
			if o.GetName() == "a" {
				return apierrors.NewBadRequest("denied by a webhook")
			}
			return c.Patch(ctx, o, p, options...)
		},
	})
	r := &Reconciler{Client: guarded, Uncached: f, Events: events.NewFakeRecorder(1)}
	if _, err := r.Reconcile(t.Context(), demo); err != nil || r.Obstacle("trading", "demo") != "" {
		t.Errorf("%v, and the obstacle %q", err, r.Obstacle("trading", "demo"))
	}
	var b corev1.Pod
	if err := f.Get(t.Context(), types.NamespacedName{Namespace: "trading", Name: "b"}, &b); err != nil || b.Annotations[resource.AnnotationShardMap] == "" {
		t.Errorf("the other pod has the annotations %v, %v", b.Annotations, err)
	}
}

func TestALargeMapIsCompressed(t *testing.T) {
	text, err := Of("demo", []v1.InstrumentShard{*shard("s1", []string{"IF2501"}, v1.RoleLeader)}).YAML()
	if err != nil {
		t.Fatal(err)
	}
	c := resource.ShardMapObject("trading", "demo", string(text)+strings.Repeat("#", corev1.MaxSecretSize))
	packed := c.BinaryData[resource.ShardMapKey]
	if m, err := storage.ParseMap(packed); err != nil || m.ShardOf("IF2501") == nil || len(c.Data) > 0 || len(packed) > corev1.MaxSecretSize {
		t.Errorf("%d bytes: %v, %v", len(packed), m, err)
	}
	if _, err := storage.ParseMap(packed[:len(packed)-1]); err == nil {
		t.Error("a truncated map was read")
	}
}
