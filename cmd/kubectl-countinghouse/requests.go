package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/record"
)

// request is a change of a shard that the operator carries out.
type request struct {
	change func(*v1.InstrumentShard)
	// todo describes what is still pending. It returns "" once the operator is done.
	todo func(*view) string
	done string // the message for success
	wait time.Duration
}

func (r *request) bind(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().DurationVar(&r.wait, "wait", 30*time.Minute, "how long to wait for the operator; 0: do not wait")
	return cmd
}

func newRestart(s *settings) *cobra.Command {
	var r request
	return r.bind(&cobra.Command{
		Use:   "restart SHARD",
		Short: "Replace all pods of a shard, one at a time, while it stays available",
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return s.request(cmd, args[0], func(sess *session, now *v1.InstrumentShard) (*request, error) {
				if now.Spec.Hibernated {
					return nil, fmt.Errorf("shard %s is hibernated and has no pods: wake it with hibernate --off", now.Name)
				}
				r.change = func(shard *v1.InstrumentShard) {
					annotate(shard, v1.AnnotationRestart, sess.now().UTC().Format(time.RFC3339))
				}
				r.todo, r.done = outdated, "all pods were replaced"
				return &r, nil
			})
		},
	})
}

func newHibernate(s *settings) *cobra.Command {
	var r request
	var off bool
	cmd := r.bind(&cobra.Command{
		Use:   "hibernate SHARD",
		Short: "Delete the pods of a shard and keep its volumes; --off wakes it up",
		Long: "Delete the pods of a shard and keep its volumes; --off wakes it up. Meanwhile the shard takes no records: an exchange\n" +
			"keeps them in its journal, until that is full. Without the shard of __ACCOUNT__, which has the journal, durable\n" +
			"answers and reports wait. The field is spec.hibernated.",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return s.request(cmd, args[0], func(_ *session, now *v1.InstrumentShard) (*request, error) {
				r.change = func(shard *v1.InstrumentShard) { shard.Spec.Hibernated = !off }
				r.todo, r.done = outdated, "the shard is awake"
				if !off {
					r.todo, r.done = hasPods, "the shard is hibernated"
					if slices.Contains(now.Status.Instruments, record.AccountStream) {
						s.printer(cmd).Note("%s has the journal: all durable answers and reports wait until you wake it with --off", now.Name)
					}
				}
				return &r, nil
			})
		},
	})
	cmd.Flags().BoolVar(&off, "off", false, "wake the shard up")
	return cmd
}

func newFence(s *settings) *cobra.Command {
	var r request
	var off bool
	cmd := r.bind(&cobra.Command{
		Use:   "fence SHARD MEMBER",
		Short: "Take a member out of service, to look at its volume; --off takes it back",
		Long: "Take a member out of service, to look at its volume; --off takes it back. Its pod stays and does nothing. The operator\n" +
			"does so only if the others are a quorum. The member catches up afterwards.",
		Example: "  kubectl countinghouse fence futures futures-2\n  kubectl exec futures-2 -- /countinghouse verify /data/member\n  kubectl countinghouse fence futures futures-2 --off",
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			return s.request(cmd, args[0], func(sess *session, shard *v1.InstrumentShard) (*request, error) {
				id := args[1]
				r.change = func(shard *v1.InstrumentShard) {
					members := slices.DeleteFunc(strings.Split(shard.Annotations[v1.AnnotationFence], ","), func(m string) bool { return m == "" || m == id })
					if !off {
						members = append(members, id)
					}
					annotate(shard, v1.AnnotationFence, strings.Join(members, ","))
				}
				r.todo, r.done = outdated, "member "+id+" is back"
				if !off {
					r.todo = func(v *view) string { return notFenced(v, id) }
					r.done = fmt.Sprintf("member %s is out of service: kubectl exec --namespace %s %s -- /countinghouse verify /data/member", id, shard.Namespace, id)
				}
				if off { // the annotation may still name a member that was removed
					return &r, nil
				}
				return &r, checkMember(shard, id)
			})
		},
	})
	cmd.Flags().BoolVar(&off, "off", false, "take the member back")
	return cmd
}

// annotate sets an annotation, or removes it if the value is empty.
func annotate(shard *v1.InstrumentShard, key, value string) {
	if shard.Annotations == nil {
		shard.Annotations = map[string]string{}
	}
	if shard.Annotations[key] = value; value == "" {
		delete(shard.Annotations, key)
	}
}

// outdated names the member whose pod is being replaced, or else those whose pods do not match the spec. It returns ""
// if there are none.
func outdated(v *view) string {
	hash, err := resource.SpecHash(v.shard)
	if err != nil {
		return err.Error()
	}
	var old []string
	for _, m := range v.shard.Status.Members {
		pod := v.pods[m.ID]
		if pod == nil || !pod.DeletionTimestamp.IsZero() || isReady(pod) == v.shard.Fenced(m.ID) {
			return "member " + m.ID + " is not ready with a new pod"
		}
		if pod.Annotations[resource.AnnotationSpecHash] != hash {
			old = append(old, m.ID)
		}
	}
	if len(old) > 0 {
		return "old pods are left: " + strings.Join(old, ", ")
	}
	return ""
}

func hasPods(v *view) string {
	for id := range v.pods {
		return "the pod of member " + id + " is there"
	}
	return ""
}

func notFenced(v *view, id string) string {
	if pod := v.pods[id]; isRunning(pod) && pod.Annotations[resource.AnnotationFenced] != "" {
		return ""
	}
	return "member " + id + " is in service"
}

// request patches a shard, and waits for the operator to carry out the change.
func (s *settings) request(cmd *cobra.Command, name string, prepare func(*session, *v1.InstrumentShard) (*request, error)) error {
	sess, err := s.connect(s)
	if err != nil {
		return err
	}
	ctx := cmd.Context()
	shard, err := sess.shard(ctx, name)
	if err != nil {
		return err
	}
	r, err := prepare(sess, shard)
	if err != nil {
		return err
	}
	before := shard.DeepCopy()
	r.change(shard)
	if err := sess.kube.Patch(ctx, shard, kube.MergeFrom(before)); err != nil {
		return apiError(err)
	}
	p := s.printer(cmd)
	if r.wait == 0 {
		p.Note("the operator was asked")
		return nil
	}
	return sess.await(ctx, p, shard, r)
}

// await waits until the request is done, and prints its progress.
func (s *session) await(ctx context.Context, p *output.Printer, shard *v1.InstrumentShard, r *request) error {
	deadline := s.now().Add(r.wait)
	for printed := ""; ; {
		v, err := s.look(ctx, shard)
		if err != nil {
			return err
		}
		left := r.todo(v)
		if left == "" {
			if p.Format == output.JSON {
				return p.JSON(map[string]any{"shard": shard.Name, "done": true})
			}
			p.Line("%s: %s", shard.Name, r.done)
			return nil
		}
		if text := left + "; the operator: " + s.next(v); text != printed {
			printed = text
			p.Note("%s", text)
		}
		if s.now().After(deadline) {
			return program.Exit(program.ExitFailed, fmt.Errorf("shard %s: not done after %s: %s; the operator is still working on it", shard.Name, r.wait, printed))
		}
		select {
		case <-time.After(s.poll):
		case <-ctx.Done():
			return ctx.Err()
		}
		if err := s.kube.Get(ctx, kube.ObjectKeyFromObject(shard), shard); err != nil {
			return apiError(err)
		}
	}
}
