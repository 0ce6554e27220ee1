package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	kube "sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/version"
)

// logs returns the last lines of a container's log. If previous is set, it reads the log of the previous run.
type logs func(ctx context.Context, pod *corev1.Pod, container string, previous bool) ([]byte, error)

// linesMax bounds the lines of each log in a report.
const linesMax = 20_000

func logReader(config *rest.Config) (logs, error) {
	set, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, pod *corev1.Pod, container string, previous bool) ([]byte, error) {
		lines := int64(linesMax)
		return set.CoreV1().Pods(pod.Namespace).GetLogs(pod.Name, &corev1.PodLogOptions{
			Container: container, Previous: previous, TailLines: &lines, Timestamps: true,
		}).DoRaw(ctx)
	}, nil
}

func newReport(s *settings) *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use:   "report",
		Short: "Write a support bundle: states, events and logs, but no secrets",
		Long: "Write a support bundle, an archive with shards, pods, volume claims, events, the members' status\n" +
			"and logs, of the namespace and of the operator. Secrets are not read, and values that look like one are left out.\n" +
			"Logs name instruments and members, and hold no records.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			sess, err := s.connect(s)
			if err != nil {
				return err
			}
			if file == "" {
				file = fmt.Sprintf("countinghouse-%s-%s.tar.gz", sess.namespace, sess.now().UTC().Format("20060102T150405"))
			}
			out, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
			if err != nil {
				return err
			}
			a := newArchive(out, sess.now())
			collected := sess.collect(cmd.Context(), a)
			if err := errors.Join(collected, a.close(), out.Close()); err != nil {
				return errors.Join(err, os.Remove(file))
			}
			p := s.printer(cmd)
			for _, missing := range a.missing {
				p.Note("left out: %s", missing)
			}
			p.Line("%s: %d files", file, a.files)
			return nil
		},
	}
	cmd.Flags().StringVarP(&file, "file", "f", "", "the archive, which must not exist (default: countinghouse-NAMESPACE-TIME.tar.gz)")
	return cmd
}

// archive is a compressed tar file that is being written.
type archive struct {
	zip     *gzip.Writer
	tar     *tar.Writer
	at      time.Time
	files   int
	missing []string // what could not be read, and why
}

func newArchive(w io.Writer, at time.Time) *archive {
	zip := gzip.NewWriter(w)
	return &archive{zip: zip, tar: tar.NewWriter(zip), at: at}
}

// secretPattern matches the values of flags and variables whose names suggest a secret.
var secretPattern = regexp.MustCompile(`(?i)([\w-]*(?:password|passwd|secret|token|credential|access[-_]?key)[\w-]*["']?[ \t]*[=:][ \t]*["']?)[^\s"',}]+`)

func (a *archive) add(name string, text []byte) error {
	text = secretPattern.ReplaceAll(text, []byte("${1}(left out)"))
	a.files++
	if err := a.tar.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(text)), ModTime: a.at}); err != nil {
		return err
	}
	_, err := a.tar.Write(text)
	return err
}

func (a *archive) close() error {
	err := a.add("missing.txt", []byte(strings.Join(a.missing, "\n")+"\n"))
	return errors.Join(err, a.tar.Close(), a.zip.Close())
}

// collect writes everything to the archive. It leaves out what the user may not read.
func (s *session) collect(ctx context.Context, a *archive) error {
	found, err := s.shards(ctx, "")
	if err != nil {
		return err
	}
	if err := a.add("version.txt", []byte(version.String()+"\n")); err != nil {
		return err
	}
	reports, namespaces := []report{}, s.operatorNamespaces(ctx)
	for i := range found {
		v, err := s.look(ctx, &found[i])
		if err != nil {
			return err
		}
		reports = append(reports, s.report(v))
		if operator, _, _ := strings.Cut(found[i].Status.Operator, "/"); operator != "" {
			namespaces[operator] = true
		}
	}
	namespaces[s.namespace] = true
	text, err := json.MarshalIndent(reports, "", "  ")
	if err != nil {
		return err
	}
	if err := a.add("status.json", text); err != nil {
		return err
	}
	for _, namespace := range slices.Sorted(maps.Keys(namespaces)) {
		if err := s.collectFrom(ctx, a, namespace); err != nil {
			return err
		}
	}
	return nil
}

// operatorNamespaces returns the namespaces with an operator's pod. An operator that fails to start appears in no
// shard's status.
func (s *session) operatorNamespaces(ctx context.Context) map[string]bool {
	out := map[string]bool{}
	var pods corev1.PodList
	of := kube.MatchingLabels{resource.LabelName: "countinghouse", "app.kubernetes.io/component": "operator"}
	if err := s.kube.List(ctx, &pods, of); err != nil {
		return out // the user may see one namespace only
	}
	for i := range pods.Items {
		out[pods.Items[i].Namespace] = true
	}
	return out
}

// withoutValues removes the values of variables, which may be secret under any name.
func withoutValues(pods *corev1.PodList) {
	for i := range pods.Items {
		s := &pods.Items[i].Spec
		for _, containers := range [][]corev1.Container{s.InitContainers, s.Containers} {
			for j := range containers {
				for k := range containers[j].Env {
					if v := &containers[j].Env[k]; v.Value != "" {
						v.Value = "(left out)"
					}
				}
			}
		}
	}
}

func (s *session) collectFrom(ctx context.Context, a *archive, namespace string) error {
	var pods corev1.PodList
	ours := kube.MatchingLabels{resource.LabelName: "countinghouse"}
	for name, list := range map[string]struct {
		into kube.ObjectList
		opts []kube.ListOption
	}{
		"pods":   {&pods, []kube.ListOption{ours}},
		"claims": {new(corev1.PersistentVolumeClaimList), []kube.ListOption{ours}},
		"events": {new(corev1.EventList), nil},
		"shards": {new(v1.InstrumentShardList), nil},
	} {
		if err := s.kube.List(ctx, list.into, append(list.opts, kube.InNamespace(namespace))...); err != nil {
			a.missing = append(a.missing, fmt.Sprintf("%s of namespace %s: %v", name, namespace, err))
			continue
		}
		withoutValues(&pods)
		text, err := yaml.Marshal(list.into)
		if err != nil {
			return err
		}
		if err := a.add(namespace+"/"+name+".yaml", text); err != nil {
			return err
		}
	}
	for i := range pods.Items {
		if err := s.collectLogs(ctx, a, &pods.Items[i]); err != nil {
			return err
		}
	}
	return nil
}

func (s *session) collectLogs(ctx context.Context, a *archive, pod *corev1.Pod) error {
	for _, c := range append(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses...) {
		for _, previous := range []bool{false, true} {
			if previous && c.RestartCount == 0 {
				continue
			}
			name := fmt.Sprintf("%s/logs/%s.%s", pod.Namespace, pod.Name, c.Name)
			if previous {
				name += ".previous"
			}
			text, err := s.logs(ctx, pod, c.Name, previous)
			if err != nil {
				a.missing = append(a.missing, fmt.Sprintf("%s: %v", name, err))
				continue
			}
			if err := a.add(name+".log", bytes.ToValidUTF8(text, []byte("?"))); err != nil {
				return err
			}
		}
	}
	return nil
}
